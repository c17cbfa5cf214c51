from typing import Any, NamedTuple

from django import forms
from django.db import transaction

from apps.accounts import teams
from apps.status.models import StatusPage
from apps.targets.models import Target

MAX_SERVICES = 100  # more are nothing to look at
SHOWN_NAME = forms.CharField(required=False, max_length=100)


class Row(NamedTuple):
    """A service that can be shown, under a name of its own."""

    pk: int
    target: str
    shown: bool
    name: str


class PageForm(forms.ModelForm):
    """With a check box and a name for each service."""

    replaces_link = forms.BooleanField(label="Replace the link", required=False)

    class Meta:
        model = StatusPage
        fields = ("title", "team", "public", "hides_experiments")
        labels = {"public": "Public"}
        help_texts = {
            "team": "The team's owners can change the page.",
            "public": "The page gets a readable URL, and search engines can list it.",
            "hides_experiments": "Otherwise, visitors see the times of scheduled runs in the next 7 days.",
        }

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, label_suffix="", **kwargs)
        teams.offer(self.fields)
        names = dict(self.instance.services.values_list("target", "name")) if self.instance.pk else {}
        self._stored_names = names
        targets = [(target.pk, target.label) for target in Target.objects.only("name")]
        if self.is_bound:
            self.services = [
                Row(pk, target, f"show-{pk}" in self.data, self.data.get(f"name-{pk}", "").strip())
                for pk, target in targets
            ]
        else:
            self.services = [Row(pk, target, pk in names, names.get(pk, "")) for pk, target in targets]

    def clean(self) -> dict[str, Any]:
        cleaned = super().clean() or self.cleaned_data
        if self.changes_link and not cleaned.get("replaces_link"):
            self.add_error("replaces_link", "The current link stops working. Select this, and save again.")
        chosen = self._chosen()
        if not chosen:
            raise forms.ValidationError("Select at least one service.")
        if len(chosen) > MAX_SERVICES:
            raise forms.ValidationError(
                f"Select at most {MAX_SERVICES} services. {len(chosen)} are selected."
            )
        for row in self.services:
            if not row.shown and row.name not in ("", self._stored_names.get(row.pk)):
                raise forms.ValidationError(f"Select {row.target}, or remove its shown name.")
        for row in chosen:
            try:
                SHOWN_NAME.clean(row.name)
            except forms.ValidationError as error:
                raise forms.ValidationError(f"Shown name of {row.target}: {error.messages[0]}") from None
        return cleaned

    @property
    def changes_link(self) -> bool:
        return bool(self.is_bound and self.instance.key and "public" in self.changed_data)

    def _chosen(self) -> list[Row]:
        return [row for row in self.services if row.shown]

    @transaction.atomic
    def save(self, commit: bool = True) -> StatusPage:
        page: StatusPage = self.instance
        if not page.key or self.changes_link:
            page.renew_key()
        page.save()
        chosen = {row.pk: row.name or row.target for row in self._chosen()}
        page.targets.set(chosen, through_defaults={"name": ""})
        for service in page.services.select_related("target"):
            if service.name != chosen[service.target_id]:
                service.name = chosen[service.target_id]
                service.save(update_fields=["name"])
        return page
