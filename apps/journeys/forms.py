"""The forms of a journey. They only split its document into fields and join it again: the engine checks it."""

import shlex
from collections.abc import Mapping
from typing import Any

import orjson
from django import forms

from apps.targets.documents import deleted
from engine import secrets
from engine.errors import BadInput
from engine.exchange.journeys import MAX_BYTES
from engine.exchange.journeys.calls import fields_of
from engine.experiment.journey_reader import BODIES
from engine.formats import document
from engine.formats.json_object import Json
from engine.journeys import METHODS, store_labels, templates

PARTS = {"setup": "Login", "steps": "Step", "effects": "Data check"}
SOURCES = {
    **{method: method.upper() for method in METHODS},
    "grpc": "gRPC",
    "command": "Command",
}
TIMES = {"once": "Exactly once", "at-least-once": "At least once", "at-most-once": "At most once"}
OF_EFFECTS = ("name", "find", "times", "within", "requires", "next", "database", "by")
KINDS = {
    "json": "JSON",
    "form": "Form fields, written as JSON",
    "multipart": "Fields and files, written as JSON",
    "body": "Text",
    "base64": "Bytes, written as Base64",
}
AS_TEXT = ("body", "base64")
CODE = {"class": "mono", "spellcheck": "false", "autocapitalize": "off", "autocomplete": "off"}


class _Textarea(forms.Textarea):
    """Shows the passwords that were typed into it sealed, and reads them back."""

    def format_value(self, value: object) -> str | None:
        sealed = secrets.seal_typed_text(value) if isinstance(value, str) else value
        text: str | None = super().format_value(sealed)
        return text

    def value_from_datadict(self, data: Mapping[str, Any], files: object, name: str) -> str | None:
        text = data.get(name)
        return None if text is None else secrets.reveal_typed_text(text)


def _text_field(
    label: str, help: str = "", example: str = "", rows: int = 0, **options: Any
) -> forms.CharField:
    attributes = CODE | ({"placeholder": example} if example else {})
    widget = _Textarea(attributes | {"rows": rows}) if rows else forms.TextInput(attributes)
    return forms.CharField(label=label, help_text=help, required=False, widget=widget, **options)


def _choice_field(label: str, choices: dict[str, str]) -> forms.CharField:
    return forms.CharField(label=label, required=False, widget=forms.Select(choices=list(choices.items())))


def _other_keys_field() -> forms.JSONField:
    """Returns a hidden field for the keys that have no field of their own, which only YAML shows."""
    return forms.JSONField(required=False, widget=forms.HiddenInput)


class PasteForm(forms.Form):
    text = _text_field(
        "curl commands",
        "In your browser's network tab, use “Copy as cURL”. You can also paste grpcurl commands or a file's contents.",
        'curl https://shop.example.com/login --json \'{"user": "anna", "password": "…"}\'\n'
        'curl https://shop.example.com/orders -H \'Authorization: Bearer …\' --json \'{"item": 7, "ref": "a1"}\'\n'
        "curl https://pay.example.com/charges",
        rows=10,
    )
    text.widget.attrs["autofocus"] = True
    file = forms.FileField(
        label="File", help_text="A HAR file, a Postman collection or an OpenAPI document.", required=False
    )

    def clean(self) -> Json:
        """Adds `source`, the text or the content of the file."""
        data = self.cleaned_data
        if data.get("text") and data.get("file"):
            raise forms.ValidationError("Use the text or the file, not both.")
        if not (data.get("text") or data.get("file") or self.errors):
            raise forms.ValidationError("Paste curl commands, or choose a file.")
        return data | {"source": data["file"].read(MAX_BYTES + 1) if data.get("file") else data.get("text")}


class YamlForm(forms.Form):
    text = _text_field("Journey as YAML", "Comments are saved, so write no secret into them.", rows=26)


class JourneyForm(forms.Form):
    name = forms.CharField(
        label="Name", help_text="What the journey creates, for example “order”.", required=False
    )
    rate = _text_field("Rate", "How often a run sends the journey.", "5/s")
    timeout = _text_field("Timeout", "Applies to each request.", "5s")
    monitor = _text_field(
        "Monitoring interval", "From 5s to 24h. Leave empty to send it only during runs.", "Off"
    )
    rest = _other_keys_field()

    @classmethod
    def values(cls, journey: Json) -> Json:
        """Returns the form's initial values for a journey's document."""
        own = {key: value for key, value in journey.items() if key in cls.base_fields}
        return own | {"rest": {key: value for key, value in journey.items() if key not in (*own, *PARTS)}}

    def document(self) -> Json:
        return _join_with_other_keys(self.cleaned_data)


class RequestForm(forms.Form):
    """A request of the setup, a step or an effect."""

    part = _choice_field("Role", PARTS | {"": "Remove"})
    source = _choice_field("Method", {})
    address = _text_field("Path, query or command", example="/orders")
    service = _choice_field("Service", {})
    status = _text_field("Good status", example="2xx")
    headers = _text_field("Headers", "One per line, for example Authorization: Bearer {token}.", rows=3)
    keep = _text_field("Keep from the response", "One per line, for example token: data.token.", rows=3)
    kind = _choice_field("Body format", KINDS)
    body = _text_field(
        "Body", "{mark} inserts the test ID. {uuid} and {hex32} insert a new random ID.", rows=5, strip=False
    )
    redirects_to = _text_field("Redirects to", "A path such as /orders/*.")
    poll = _text_field(
        "Poll for", "Repeats the request until it succeeds, for at most this long. Example: 30s."
    )
    by = _text_field(
        "Kept id",
        "Name of a value that a step keeps, such as id. The check looks for this value instead of the test ID.",
    )
    name = _text_field("Name of the check", "Name the outcome that is checked, for example “charged”.")
    times = _choice_field("Each test ID arrives", TIMES)
    find = _text_field("Entries in the response", "JMESPath, for example items[].ref.", "The whole list")
    within = _text_field("Arrives within", example="10s")
    requires = _text_field(
        "Requires check",
        "Name of another data check, such as “stored”. It must find every test ID that this check finds.",
    )
    rest = _other_keys_field()

    def __init__(self, *args: Any, services: dict[str, str], **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.fields["source"].widget.choices = [*SOURCES.items(), ("Database", list(store_labels().items()))]
        chosen = self["service"].value() or ""
        self.fields["service"].widget.choices = list(
            ({chosen: deleted.find_problem(chosen) or chosen} | services).items()
        )
        if "\n" in (self["address"].value() or ""):
            self.fields["address"].widget = _Textarea(CODE | {"rows": 3})
        self.facts = _summarize_request(self.initial.get("document", {}))

    @classmethod
    def values(cls, part: str, request: Json) -> Json:
        """Splits a request's document into the form's initial values."""
        rest = dict(request)
        source = next((key for key in (*SOURCES, *store_labels()) if key in rest), "get")
        kind = next((key for key in BODIES if key in rest), "json")
        address, body, status = rest.pop(source, ""), rest.pop(kind, None), rest.pop("status", "")
        if body is not None and kind not in AS_TEXT:
            body = orjson.dumps(body, option=orjson.OPT_INDENT_2).decode()
        lines = {
            key: "\n".join(f"{n}: {v}" for n, v in rest.pop(key, {}).items()) for key in ("headers", "keep")
        }
        plain = {key: rest.pop(key) for key in cls.base_fields if key in rest}
        return plain | lines | {
            "part": part,
            "source": source,
            "address": shlex.join(address) if isinstance(address, list) else address,
            "status": ", ".join(map(str, status)) if isinstance(status, list) else status,
            "kind": kind,
            "body": body,
            "rest": rest,
            "document": request,
        }  # fmt: skip

    def clean(self) -> Json:
        data = self.cleaned_data
        data["address"] = data.get("address", "").replace("\r\n", "\n")
        for key in ("headers", "keep"):
            lines = [line.partition(":") for line in data.get(key, "").splitlines() if line.strip()]
            data[key] = {name.strip(): value.strip() for name, _, value in lines}
            if data.get("part") and (len(data[key]) < len(lines) or not all(colon for _, colon, _ in lines)):
                self.add_error(key, "Write each name once, as in “name: value”.")
        body = data.get("body", "")
        if not body.strip() or not data.get("part"):
            data["body"] = None
        elif data.get("kind") == "base64":
            data["body"] = "".join(body.split())
        elif data.get("kind") == "body":  # browsers send each line break as CR LF, which only multipart needs
            data["body"] = body if "multipart/" in str(data.get("headers")) else body.replace("\r\n", "\n")
        else:
            try:
                data["body"] = document.load_json(body)
            except BadInput as error:
                self.add_error("body", f"{error}. Put placeholders in quotes, or choose Text.")
        return data

    def document(self) -> Json:
        """Returns the request's document, without the fields that are hidden for its role and source."""
        data = dict(self.cleaned_data)
        part, source, address, kind, body = map(data.pop, ("part", "source", "address", "kind", "body"))
        hidden = ["keep", "poll"] if part == "effects" else [*OF_EFFECTS]
        hidden += (
            ["headers", "status", "redirects_to", *(["service"] if source == "command" else ["find"])]
            if source not in METHODS
            else []
        )
        request = (
            {source: address}
            | _join_with_other_keys(data)
            | ({} if body is None or source not in METHODS else {kind: body})
        )
        return {key: value for key, value in request.items() if key not in hidden}


RequestForms = forms.formset_factory(RequestForm, extra=0, max_num=200, absolute_max=200, validate_max=True)


def _join_with_other_keys(data: Json) -> Json:
    rest = data["rest"] if isinstance(data["rest"], dict) else {}
    return {key: value for key, value in data.items() if value and key != "rest"} | rest


def _summarize_request(request: Json) -> list[str]:
    """Returns short phrases for a folded request, such as which values it sends and keeps."""
    sent = {key: value for key, value in request.items() if key in (*METHODS, "headers", *BODIES)}
    fields = fields_of(request.get("json") or request.get("form") or request.get("multipart"))
    carrier = next((f" in {path}" for path, text in fields.items() if "{mark}" in text), "")
    used = dict.fromkeys(templates.names(sent))
    facts = [f"Sends {{{name}}}{carrier if name == 'mark' else ''}" for name in used]
    facts += [f"Keeps {{{name}}}" for name in request.get("keep", ())]
    facts += [f"Polls for {request['poll']}"] if request.get("poll") else []
    if request.get("name"):
        facts.append(
            f"Each request is {request['name']} {TIMES.get(request.get('times', 'once'), '').lower()}"
        )
    return facts + ([f"On {request['service']}"] if request.get("service") else [])
