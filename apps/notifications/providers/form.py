"""The name and address of a destination. Stored secrets never reach the page."""

from itertools import chain, count
from typing import Any

from django import forms
from django.conf import settings
from django.core.validators import EmailValidator

from apps.notifications import sender, services
from apps.notifications.mail import Mailbox, mailboxes, make_tls_context
from apps.notifications.models import Route
from apps.notifications.providers import urls
from apps.notifications.providers.urls import Provider
from engine.errors import BadInput

CODE = {"class": "mono", "autocomplete": "off", "spellcheck": "false"}
SECRETS = ("url", "key", "password")
FIELDS: dict[str, tuple[str, ...]] = {  # the first one is required; other providers have only `url`
    Provider.EMAIL: ("recipients", "server", "security", "ca", "sender", "username", "password"),
    Provider.PAGERDUTY: ("key", "region"),
}
MISSING = {"url": "Enter a URL.", "key": "Enter the integration key.", "recipients": "Enter a recipient."}
WRONG_URL: dict[str, str] = {
    Provider.SLACK: "This is not a Slack webhook. Paste the URL that begins with https://hooks.slack.com/.",
    Provider.TEAMS: "This is not the URL of a Teams workflow. Paste the whole URL, with its sig= part.",
    Provider.DISCORD: "This is not a Discord webhook. Paste the URL that begins with https://discord.com/api/.",
}


class AddressForm(forms.Form):
    """Leaves the whole URL in `cleaned_data["url"]`, whichever fields the provider has."""

    name = forms.CharField(required=False, max_length=100, help_text="Shown in lists, for example #on-call.")
    provider = forms.ChoiceField(
        label="Send to", choices=Provider, initial=Provider.SLACK, required=False, widget=forms.RadioSelect
    )
    url = forms.CharField(label="URL", required=False, max_length=2000, widget=forms.TextInput(CODE))
    key = forms.RegexField(
        r"^[A-Za-z0-9]{32}$",
        label="Integration key",
        required=False,
        strip=True,
        help_text="In PagerDuty, add the integration Events API v2 to a service.",
        error_messages={"invalid": "An integration key has 32 letters and digits. An API key won't work."},
        widget=forms.TextInput(CODE),
    )
    region = forms.ChoiceField(choices=[("us", "US"), ("eu", "EU")], required=False)
    recipients = forms.CharField(required=False, max_length=2000, help_text="Separate addresses with commas.")
    server = forms.RegexField(
        r"^[A-Za-z0-9][\w.-]*(:[1-9]\d{0,4})?$",
        label="Mail server",
        required=False,
        strip=True,
        error_messages={"invalid": "Enter a host and a port, for example smtp.example.com:587."},
        widget=forms.TextInput({**CODE, "placeholder": "smtp.example.com:587"}),
    )
    security = forms.ChoiceField(
        label="Encryption",
        choices=[("starttls", "STARTTLS"), ("ssl", "TLS"), ("insecure", "None")],
        required=False,
    )
    ca = forms.CharField(
        label="CA certificate",
        required=False,
        max_length=20_000,
        help_text="For a private CA or a self-signed certificate, paste it in PEM format.",
        widget=forms.Textarea({**CODE, "rows": 3, "placeholder": "-----BEGIN CERTIFICATE-----"}),
    )
    sender = forms.CharField(label="Sender address", required=False, max_length=320)
    username = forms.CharField(required=False, widget=forms.TextInput({"autocomplete": "off"}))
    password = forms.CharField(
        required=False,
        strip=False,
        widget=forms.PasswordInput({"autocomplete": "new-password"}, render_value=True),
    )

    def __init__(self, *args: Any, route: Route | None = None, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.has_mail_server: bool = settings.CHAOSBOARD_SENDS_MAIL  # type: ignore[misc]  # unknown to the stubs
        self._others = Route._base_manager.all()
        self._stored: dict[str, str] = {}
        if route and route.pk:
            self._others = self._others.exclude(pk=route.pk)
            self._stored = urls.split_url(urls.provider_of(route.shown_url), route.revealed_url())
        self.initial = {**self.initial, **self._stored, **dict.fromkeys(SECRETS, "")}
        for name in FIELDS.get(self._stored.get("provider", ""), ("url",)):
            if name in SECRETS and self._stored.get(name):
                self.fields[name].widget.attrs["placeholder"] = "Saved. Leave empty to keep it."

    @property
    def is_filled_in(self) -> bool:
        return any(self[name].data for name in ("name", *MISSING))

    def send_test(self) -> dict[str, object]:
        """Sends a test message to the entered address, and returns the context of `_test_result.html`."""
        errors = [said[0] for name, said in self.errors.items() if name in AddressForm.base_fields]
        sent, answer = (False, errors[0]) if errors else services.try_url(self.cleaned_data["url"])
        return {"sent": sent, "answer": answer}

    def clean_name(self) -> str:
        name: str = self.cleaned_data["name"]
        if self._others.filter(name=name).exists():
            raise forms.ValidationError("This name is in use. Choose another one.")
        return name

    def clean_recipients(self) -> str:
        return ", ".join(map(str, _valid_mailboxes(self.cleaned_data["recipients"])))

    def clean_ca(self) -> str:
        if ca := "\n".join(self.cleaned_data["ca"].splitlines()):
            try:
                make_tls_context(ca)
            except BadInput as error:
                raise forms.ValidationError(error.problems[0].message) from None
        return ca

    def clean_sender(self) -> str:
        senders = _valid_mailboxes(self.cleaned_data["sender"])
        if len(senders) > 1:
            raise forms.ValidationError("Enter one address.")
        return str(senders[0]) if senders else ""

    def clean(self) -> dict[str, Any]:
        data = self.cleaned_data
        provider = data.get("provider") or Provider.OTHER
        own = FIELDS.get(provider, ("url",))
        for hidden in unused_fields(provider):
            self.errors.pop(hidden, None)
        if not self.errors.keys() & {"provider", *own}:
            data["url"] = self._build_url(provider, {name: data[name] for name in own})
        if data.get("name") == "":
            label = Provider(provider).label
            names = chain([label], (f"{label} {number}" for number in count(2)))
            data["name"] = next(name for name in names if not self._others.filter(name=name).exists())
        return data

    def _build_url(self, provider: str, fields: dict[str, str]) -> str:
        """Builds and validates the provider's URL from its fields.

        A stored password is kept only for the same server, so that editing can't send it elsewhere.
        """
        main, stored = next(iter(fields)), self._stored
        if stored and provider in (stored["provider"], Provider.OTHER):
            if fields.get("url") == "":
                return stored["url"]
            if all(fields.get(name) == stored.get(name) for name in ("server", "security", "ca")):
                fields |= {name: stored[name] for name in SECRETS if fields.get(name) == ""}
        if not fields[main]:
            raise forms.ValidationError({main: MISSING[main]})
        if provider == Provider.EMAIL:
            self._check_server(fields)
        url = urls.build_url(provider, fields)
        if provider == Provider.WEBHOOK and not url.startswith(("http://", "https://")):
            raise forms.ValidationError({main: "Enter a URL that begins with https:// or http://."})
        try:
            found = urls.provider_of(sender.check(url))
        except BadInput as error:
            where = "server" if fields.get("server") else main
            raise forms.ValidationError({where: WRONG_URL.get(provider, error.problems[0].message)}) from None
        if provider in WRONG_URL and found != provider:
            raise forms.ValidationError({main: WRONG_URL[provider]})
        return url

    def _check_server(self, fields: dict[str, str]) -> None:
        if not fields["server"]:
            if fields["ca"] or not self.has_mail_server:
                raise forms.ValidationError({"server": "Enter a mail server."})
        elif not fields["sender"]:
            raise forms.ValidationError({"sender": "Enter the address that the messages come from."})
        elif fields["ca"] and fields["security"] == "insecure":
            raise forms.ValidationError(
                {"security": "A CA certificate needs encryption. Select STARTTLS or TLS."}
            )
        elif fields["username"] and not fields["password"]:
            raise forms.ValidationError({"password": "Enter the password for this server."})


def unused_fields(provider: str) -> set[str]:
    """Returns the fields that only other providers have."""
    return {"url", *chain(*FIELDS.values())} - {*FIELDS.get(provider, ("url",))}


def _valid_mailboxes(text: str) -> list[Mailbox]:
    try:
        typed = mailboxes(text)
        for mailbox in typed:
            EmailValidator("“%(value)s” is not an e-mail address.")(mailbox.in_ascii().address)
    except BadInput as error:
        raise forms.ValidationError(error.problems[0].message) from None
    return typed
