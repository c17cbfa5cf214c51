"""The sections of a service's form that say how to connect to it, such as Login and TLS."""

from django import forms

from apps.parameters import collect, field_name, form_fields, texts
from apps.targets.documents import url_settings
from engine.formats.json_object import Json
from engine.parameters import dump, parameters
from engine.target import urls
from engine.target.connection import Connection
from engine.target.http import DataRequests, LeaderRequest

_OF_URL = "Application's URL"
_CONNECTION_GROUPS = {
    "Login": "user password database token host_login",
    _OF_URL: "url_hosts url_options",
    "HTTP check": "path port status contains json host headers http2 redirects",
    "TLS": "tls verify verify_name ca certificate certificate_key server_name",
}
# Each of these mappings is a section, with a field for each of its parameters.
_NESTED = {"leader": ("HTTP leader", LeaderRequest), "requests": ("HTTP data requests", DataRequests)}
_NESTED_LABELS = {
    "id": "Leader's ID",
    "own_id": "Own ID",
    "when": "Leader when",
    "status": "Leader's status",
    "cas": "Compare-and-set",
    "cas_header": "Compare-and-set header",
}


class ConnectionSections(forms.Form):
    """Reads and groups the `connection-` fields of `TargetForm`, which also has the field `kind`."""

    def _add_nested_fields(self, connection: Json) -> None:
        """Adds the fields of nested sections. Defaults are placeholders, so an untouched section stays empty."""
        for name, (_, cls) in _NESTED.items():
            prefix, given = field_name("connection", name), connection.get(name, {})
            del self.fields[prefix]
            self.fields.update(form_fields(cls, prefix, given))
            for parameter in parameters(cls):
                field = self.fields[field_name(prefix, parameter.name)]
                field.required = False
                field.label = _NESTED_LABELS.get(parameter.name, field.label)
                if parameter.name not in given and field.initial:
                    field.widget.attrs["placeholder"], field.initial = field.initial, ""

    def _entered_connection(self, nodes: object) -> Json | None:
        """Returns the connection from its fields, or None if the request had none, as a script's may."""
        if not any(name.startswith("connection-") for name in self.data):
            return None
        connection = collect(Connection, "connection", self.cleaned_data)
        for name, (_, cls) in _NESTED.items():
            if given := collect(cls, field_name("connection", name), self.cleaned_data):
                connection[name] = given
        typed = {
            key: value
            for key, value in connection.items()
            if field_name("connection", key) in self.changed_data
        }
        return url_settings.changed_connection(connection, typed, nodes)

    @property
    def connection_fields(self) -> list[forms.BoundField]:
        return [self[name] for name in self.fields if name.startswith("connection-")]

    @property
    def connection_groups(self) -> list[tuple[str, list[forms.BoundField], bool]]:
        """Returns the title and fields of each section of the connection, and whether it is shown open."""
        rest = {field.name.removeprefix("connection-"): field for field in self.connection_fields}
        groups = {
            title: [rest.pop(name) for name in names.split()] for title, names in _CONNECTION_GROUPS.items()
        }
        for name, (title, cls) in _NESTED.items():
            groups[title] = [rest.pop(field_name(name, parameter.name)) for parameter in parameters(cls)]
        groups["Advanced"] = list(rest.values())
        if not (urls.is_store(self["kind"].value() or "") or self._is_set(groups[_OF_URL])):
            del groups[_OF_URL]
        usual = "HTTP check" if self["kind"].value() == "http" else "Login"
        return [(title, fields, title == usual or self._is_set(fields)) for title, fields in groups.items()]

    @staticmethod
    def _is_set(fields: list[forms.BoundField]) -> bool:
        usual = texts(Connection, "connection", dump(Connection(), defaults=True))
        return any(field.errors or str(field.value() or "") != usual.get(field.name, "") for field in fields)
