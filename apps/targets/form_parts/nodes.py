"""The rows of a service's form: one for each node, with the fields of its driver."""

from typing import Any, cast

from django import forms

from apps.parameters import collect, form_fields, texts
from apps.targets.models import Node
from engine.drivers import REGISTRY as DRIVERS
from engine.drivers.shared.host_nodes import local_port
from engine.formats.json_object import Json
from engine.target import MAX_NODES, NodeDocument, urls
from engine.target import Node as EngineNode

EMPTY_ROWS = 3  # with JavaScript, the page shows one and adds others on request
NO_DRIVER = "None (monitor only)"
TEXTS = ("name", "address", "upstream", "zone", "host")  # fields that a node's document has as they are


class UrlInput(forms.TextInput):
    """Seals the password of a URL when the form is shown again, so that the page never contains it."""

    def format_value(self, value: object) -> str | None:
        text: str | None = super().format_value(urls.seal_secrets(value) if isinstance(value, str) else value)
        return text


class NodeForm(forms.Form):
    name = forms.CharField(required=False, label="Name", help_text="For example n1.")
    address = forms.CharField(
        required=False,
        label="Address",
        help_text="Host and port. Leave empty for a worker.",
        widget=UrlInput(attrs={"placeholder": "127.0.0.1:2379", "autocomplete": "off"}),
    )
    control = forms.ChoiceField(required=False, label="Driver", help_text="How chaosboard injects faults.")
    upstream = forms.CharField(
        required=False,
        label="Upstream",
        help_text=(
            "The node's real address. "
            "A proxy listens at Address and forwards here, which allows network faults without root."
        ),
        widget=forms.TextInput(attrs={"placeholder": "127.0.0.1:12379", "autocomplete": "off"}),
    )

    tags = forms.CharField(
        required=False,
        label="Tags",
        help_text="Faults can select nodes by these tags, for example canary.",
        widget=forms.TextInput(attrs={"placeholder": "canary", "autocomplete": "off"}),
    )
    zone = forms.CharField(
        required=False, label="Zone", help_text="Default: from its labels or settings, if it has one there."
    )
    host = forms.CharField(required=False, label="Host", help_text="Default: its SSH host or its agent.")

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self._drivers = [
            (name, cls) for name, cls in DRIVERS if cls.chosen or name == self.initial.get("control")
        ]
        control = cast(forms.ChoiceField, self.fields["control"])
        control.choices = [("", NO_DRIVER), *((name, name) for name, _ in self._drivers)]
        self.parameters: dict[str, list[str]] = {}
        for driver, cls in self._drivers:
            fields = form_fields(cls, driver)
            for field in fields.values():
                field.required = False
            self.fields.update(fields)
            self.parameters[driver] = list(fields)
        self.fields["process-port"].help_text = "Default: the port of the node's address."

    def clean(self) -> dict[str, object]:
        """Drops the errors in the fields of drivers that were not chosen."""
        for driver, names in self.parameters.items():
            if driver != self.cleaned_data.get("control"):
                for name in names:
                    self.errors.pop(name, None)
        return self.cleaned_data

    @property
    def groups(self) -> list[tuple[str, str, list[forms.BoundField]]]:
        """Returns each driver's name, summary and fields. A known node shows only those of its own driver.

        The page copies the fields of another driver from the blank row.
        """
        own = self["control"].value()
        shown = {d: names for d, names in self.parameters.items() if d == own or not (own or self.initial)}
        about = {name: (cls.__doc__ or "").strip().split("\n")[0] for name, cls in self._drivers}
        return [(d, about[d], [self[name] for name in names]) for d, names in shown.items()]

    @property
    def has_folded_errors(self) -> bool:
        return bool(self.errors.keys() - {"name", "address"})

    @property
    def filled(self) -> bool:
        """Whether the row was filled in. The fields of drivers do not count: they have defaults."""
        return any(self.cleaned_data.get(name) for name in (*TEXTS, "control", "tags"))

    def to_node(self) -> NodeDocument:
        data = self.cleaned_data
        node = {key: data[key] for key in TEXTS if data.get(key)}
        if tags := data.get("tags", "").replace(",", " ").split():
            node["tags"] = tags
        if aliases := self.initial.get("aliases"):  # the form does not show them
            node["aliases"] = aliases
        if driver := data.get("control"):
            node["driver"] = {driver: collect(DRIVERS.get(driver), driver, data)}
        return cast(NodeDocument, node)  # `save_target` reports a missing name or address

    def blame(self, place: list[str], message: str) -> None:
        """Shows `message` at the field for `place`, such as ["driver", "process", "pid"]."""
        name = place[0] if place else ""
        if name in ("driver", "control", "control_params"):
            parameter = "-".join(place[1:])
            name = parameter if parameter in self.fields else "control"
        self.add_error(name if name in self.fields else None, message)


NodeForms = forms.formset_factory(
    NodeForm,
    extra=EMPTY_ROWS,
    can_delete=True,
    max_num=MAX_NODES + EMPTY_ROWS,
    absolute_max=2 * MAX_NODES,
    validate_max=True,
)


def initial_row(node: Node | EngineNode) -> Json:
    """Returns the texts that the form shows for an existing node, by field name."""
    row: Json = {
        "name": node.name,
        "address": node.address,
        "upstream": node.upstream,
        "control": node.control,
    }
    row |= {"tags": " ".join(node.tags), "aliases": list(node.aliases)}
    row |= {"zone": node.zone, "host": node.host if isinstance(node, Node) else node.machine}
    if node.control in DRIVERS:
        row |= texts(DRIVERS.get(node.control), node.control, node.control_params)
    if row.get("process-port") == str(local_port(node.upstream or node.address)):
        del row["process-port"]  # so that it follows a new address
    return row
