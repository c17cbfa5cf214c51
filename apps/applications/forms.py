"""The settings of an application."""

from django import forms
from django.http import QueryDict

from apps.targets.forms import ObjectivesForm
from engine.assessment.lists.file import SETTINGS
from engine.assessment.plan_parts import DEFECTS, FINDINGS
from engine.experiment import objectives
from engine.formats.json_object import Json
from engine.formats.text import limit


class SettingsForm(ObjectivesForm):
    field_order = ("name",)
    name = forms.CharField(
        max_length=100, required=False, help_text="If empty, it is named after its services."
    )
    fail_on = forms.ChoiceField(
        label="A test fails on",
        choices=[(DEFECTS, "Defects"), (FINDINGS, "Defects and risks")],
        help_text="A risk follows from the set-up, such as a service with a single node.",
    )
    restart = forms.BooleanField(
        label="Restart a service that stays broken",
        required=False,
        help_text="Otherwise the remaining tests wait until you restart it.",
    )
    allow_data_loss = forms.BooleanField(
        label="Allow data loss",
        required=False,
        help_text="Also propose and run the tests that existing data may not survive.",
    )
    tipping_point = forms.BooleanField(
        label="Find the tipping point",
        required=False,
        help_text="Also propose tests that raise the load until the application no longer recovers.",
    )
    locks = forms.BooleanField(
        label="Test locks",
        required=False,
        help_text="For a store: check whether a lock can have two holders.",
    )
    like = forms.CharField(
        label="Settings of",
        max_length=255,
        required=False,
        help_text="For a store: an existing topic, stream, queue or index whose settings the test data gets.",
    )

    def __init__(self, data: QueryDict | None, *, initial: Json, is_store: bool) -> None:
        super().__init__(data, initial=initial, label_suffix="")
        for name in () if is_store else ("locks", "like"):
            del self.fields[name]
        for key in objectives.KINDS:  # the service's own form can change them while this page is open
            self.fields[key].show_hidden_initial = True

    def mention_stricter(self, own: objectives.Objectives, in_force: objectives.Objectives) -> None:
        """Says at each field if another service of the application holds a stricter objective."""
        for key, value in vars(in_force).items():
            if value != getattr(own, key):
                shown = f"{value:,}" if key == "max_lost_writes" else limit(value, "duration")
                self.fields[
                    key
                ].help_text += f" Another of its services sets {shown}, and the stricter one applies."

    @property
    def changed_objectives(self) -> Json:
        return {key: self.cleaned_data[key] for key in objectives.KINDS if key in self.changed_data}

    @property
    def options(self) -> Json:
        return {key: value for key, value in self.cleaned_data.items() if key in SETTINGS}
