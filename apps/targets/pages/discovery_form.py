"""The table of discovered services: which rows to add, under which names, and which of them to merge."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from django import forms
from django.core import signing
from django.http import QueryDict
from django.utils.text import slugify

from apps.targets import discovery, team_choice
from apps.targets.documents.reading import name_taken
from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.inspection.discovery import free_name
from engine.target import WORKER

MAX_NAME = 100  # characters
MAX_MERGE_CHOICES = 20  # in a row


class Row(NamedTuple):
    """A registered service has no fields."""

    found: Json
    add: forms.BoundField | None
    name: forms.BoundField | None
    merge: forms.BoundField | None


class DiscoveryForm(forms.Form):
    """The page carries the signed result of discovery, so an error shows the same rows again."""

    def __init__(self, found: Sequence[Json], data: QueryDict | None = None) -> None:
        super().__init__(data, use_required_attribute=False)
        self.found = found
        team_choice.add_field(self)
        self.new = {i: one["service"] for i, one in enumerate(found) if not one["registered"]}
        for i, service in self.new.items():
            name = service["name"]
            is_ready = "port" not in found[i]["missing"] or len(self.new) == 1
            self._add(f"add-{i}", f"Add {name}", forms.BooleanField(required=False, initial=is_ready))
            self._add(f"name-{i}", f"Name of {name}", forms.CharField(required=False, initial=name))
            if choices := self._merge_choices(i):
                field = forms.TypedChoiceField(
                    required=False, coerce=int, empty_value=None, choices=[("", "Keep separate"), *choices]
                )
                self._add(f"merge-{i}", f"Merge {name}", field)

    @classmethod
    def from_offers(cls, offers: Sequence[discovery.Offer]) -> "DiscoveryForm":
        """Builds the table, the largest application first. Callers stand above dependencies, and workers last."""
        position = {offer.name: (_is_auxiliary(offer), -i) for i, offer in enumerate(offers)}
        return cls(
            [
                {**offer.discovered.to_dict(), "registered": offer.registered and offer.registered.pk}
                for system in discovery.systems(offers)
                for offer in sorted(system, key=lambda offer: position[offer.name])
            ]
        )

    @classmethod
    def from_post(cls, data: QueryDict) -> "DiscoveryForm":
        """Rebuilds the form from the signed rows that the page has sent back. Raises BadSignature."""
        return cls(signing.loads(data.get("found", ""), salt=__name__), data)

    @property
    def signed(self) -> str:
        return signing.dumps(self.found, salt=__name__, compress=True)

    @property
    def rows(self) -> list[Row]:
        bound = {field.name: field for field in self}
        return [
            Row(one, bound.get(f"add-{i}"), bound.get(f"name-{i}"), bound.get(f"merge-{i}"))
            for i, one in enumerate(self.found)
        ]

    @property
    def selected(self) -> list[int]:
        return [i for i in self.new if self[f"add-{i}"].value()]

    def _add(self, name: str, label: str, field: forms.Field) -> None:
        field.widget.attrs["aria-label"] = label
        self.fields[name] = field

    def _merge_choices(self, row: int) -> list[tuple[int, str]]:
        others = [i for i, other in self.new.items() if i != row and _can_merge(self.new[row], other)]
        nearest = sorted(others, key=lambda i: abs(i - row))[:MAX_MERGE_CHOICES]
        return [(i, f"Merge into {self.new[i]['name']}") for i in sorted(nearest)]

    def _merge_targets(self) -> dict[int, int]:
        """Returns, for each selected row, the row whose service gets its nodes."""
        merged = {i: self.cleaned_data.get(f"merge-{i}") for i in self.selected}
        return {i: i if into is None else into for i, into in merged.items()}

    def clean(self) -> dict[str, Any]:
        if not (destinations := self._merge_targets()):
            raise forms.ValidationError("Select at least one service.")
        registered, used = set(Target._base_manager.values_list("name", flat=True)), set[str]()
        for i, into in destinations.items():
            name = self.cleaned_data.get(f"name-{i}")
            if destinations.get(into) != into:
                self.add_error(
                    f"merge-{i}",
                    "Can't merge into that row: it is not selected, or is merged into another row. Choose a different row.",
                )
            elif into == i and name is not None:
                if why := _why_not_name(name, registered, used):
                    self.add_error(f"name-{i}", why)
                used.add(name)
        return self.cleaned_data

    def documents(self) -> list[Json]:
        """Returns the documents for `discovery.add`, the top row last. Dependencies follow renames and merges."""
        destinations = self._merge_targets()
        names = {service["name"]: "" for service in self.new.values()}
        names |= {self.new[i]["name"]: self.cleaned_data[f"name-{into}"] for i, into in destinations.items()}
        documents = [_merge_services([one["service"]], names) for one in self.found if one["registered"]]
        for row in sorted(set(destinations.values()), reverse=True):
            merged = [self.new[i] for i, into in destinations.items() if into == row != i]
            documents.append(_merge_services([self.new[row], *merged], names) | team_choice.chosen(self))
        return documents


def _is_auxiliary(offer: discovery.Offer) -> bool:
    service = offer.discovered.service
    return service.kind == WORKER or bool(service.connection.sentinel)


def _why_not_name(name: str, registered: set[str], used: set[str]) -> str:
    if not name:
        return "Enter a service name."
    if len(name) > MAX_NAME:
        return f"This name has {len(name)} characters. Use at most {MAX_NAME}."
    if not name.isprintable():
        return "This name contains an invisible character. Type it again."
    if name in used:
        return f"Another row is also named “{name}”. Choose another name."
    return name_taken(name) if name in registered else ""


def _can_merge(one: Json, other: Json) -> bool:
    """Returns whether two discovered services can be nodes of one service.

    A web server is not a node of its backend. Pods need their selector, which finds only one workload.
    """
    has_pods = any("kubernetes" in service.get("selector", ()) for service in (one, other))
    are_linked = one["name"] in other.get("depends_on", ()) or other["name"] in one.get("depends_on", ())
    if one.get("connection", {}).get("sentinel") != other.get("connection", {}).get("sentinel"):
        return False
    return one["kind"] == other["kind"] and not has_pods and not (are_linked and one["kind"] == "http")


def _merge_services(services: Sequence[Json], names: Mapping[str, str]) -> Json:
    """Returns the first service with the nodes and dependencies of all. `names` has new names, "" if skipped."""
    first = services[0]
    name = names.get(first["name"], first["name"])
    called = (names.get(other, other) for service in services for other in service.get("depends_on", ()))
    document = {**first, "name": name, "depends_on": sorted(set(called) - {"", name})}
    if len(services) > 1:
        document.pop("selector", None)  # it would find only the nodes of the first
    if len(services) > 1 or name != first["name"]:
        document["nodes"] = _renamed_nodes(services, name)
    return document


def _renamed_nodes(services: Sequence[Json], name: str) -> list[Json]:
    """Returns the nodes of all these services. Those named after their service get its new name."""
    stem = slugify(name)[: MAX_NAME // 2] or "node"
    listed = [(service["name"], node) for service in services for node in service["nodes"]]
    nodes: dict[str, Json] = {}
    for number, (former, node) in enumerate(listed, 1):
        numbered = f"{stem}{'-' * stem[-1].isdigit()}{number}" if len(listed) > 1 else stem
        is_derived = re.sub(r"[-\d]+$", "", former) == re.sub(r"[-\d]+$", "", node["name"])
        nodes[free_name(numbered if is_derived else node["name"], nodes)] = node
    return [{**node, "name": own} for own, node in nodes.items()]
