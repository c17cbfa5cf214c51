"""Services that run already, as they are offered for registration, and adding them."""

import json
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from typing import Any

from apps import rights
from apps.rights import By
from apps.targets import ownership
from apps.targets.dependencies import add_dependency
from apps.targets.models import Node, Target
from apps.targets.services import save_target
from engine.drivers.shared import backends
from engine.errors import BadInput, EngineError
from engine.formats.json_object import Json
from engine.inspection import Discovered
from engine.inspection.discovery import free_name
from engine.parameters import build, privileges
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget
from engine.target import host_logins, normalize_address, urls
from engine.target.connection import Connection

PODS = ("workload", "port", "server", "kubeconfig")  # with the namespace, these tell selectors of pods apart


@dataclass(frozen=True)
class Offer:
    """A discovered service under the name that it would get; `registered` is the service that it is already."""

    discovered: Discovered
    registered: Target | None = None

    @property
    def name(self) -> str:
        return self.discovered.service.name

    @property
    def needs(self) -> tuple[str, ...]:
        return self.discovered.service.depends_on

    @property
    def text(self) -> str:
        """The document for `add`, as a page sends it."""
        return json.dumps(self.discovered.document())


@contextmanager
def use_rights(text: str, by: By) -> Iterator[None]:
    """Lets a search for the pasted text use the host's logins if `by` may. Raises BadInput as `_require_rights`."""
    _require_rights(text, by)
    with host_logins.lend(rights.may_use_host(by)):
        yield


def _require_rights(text: str, by: By) -> None:
    """Raises BadInput if a pasted URL names a secret or file of this host that `by` may not use."""
    try:
        without_lookup = re.sub(
            r"(?i)\+srv://", "://", text
        )  # which might fail now, and succeed in the search
        url = urls.read(without_lookup, for_search=True)
    except ValueError:  # another kind of text, or a mistake that discovery reports
        return
    for given in (url.connection, url.sentinel_login):
        if problems := rights.problems(privileges(build(Connection, given), "text"), by):
            raise BadInput(problems)


def offers(discovered: Sequence[Discovered]) -> list[Offer]:
    """The services under names that are free, with their dependencies under the same names.

    Those of other teams are left out.
    """
    owners = service_ids_by_identity()
    keys = {key for item in discovered for key in (*_keys(item.service), *item.calls)}
    seen = Target.objects.in_bulk({owners[key] for key in keys & owners.keys()})
    called = {key: seen[owners[key]].label for key in keys if owners.get(key) in seen}
    taken = set(Target._base_manager.values_list("name", flat=True))
    foreign = {overlap.service.name for overlap in ownership.overlaps([d.service for d in discovered])}
    names: dict[str, str] = {}
    registered: dict[str, Target] = {}
    for service in (item.service for item in discovered):
        key = next((owners[key] for key in _keys(service) if key in owners), None)
        if key not in seen and (key or service.name in foreign):
            continue
        owner = seen.get(key)
        if owner:
            registered[service.name] = owner
        names[service.name] = owner.label if owner else free_name(service.name, taken)
        taken.add(names[service.name])
    return [
        Offer(_renamed(item, names, called), registered.get(item.service.name))
        for item in discovered
        if item.service.name in names
    ]


def service_ids_by_identity() -> dict[str, int]:
    """Maps each address, alias or other identity of a stored node to its service's id. The oldest service wins."""
    owners = {}
    columns = ("target", "address", "upstream", "aliases", "control", "control_params", "target__selector")
    rows = Node._base_manager.order_by("-target_id").values_list(*columns)
    for target, listen, upstream, aliases, control, params, selector in rows:
        node = EngineNode("", listen, upstream, control, params)
        for key in (*_keys(EngineTarget("", (node,), selector=selector)), node.own_address, *aliases):
            owners[normalize_address(key)] = target
    owners.pop("", None)
    return owners


def _keys(service: EngineTarget) -> list[str]:
    """Those of its nodes. A selector finds workers under other drivers than discovery does, so it counts too."""
    service = backends.by_address(service)
    keys = [normalize_address(node.key) for node in service.nodes]
    if (pods := service.selector.get("kubernetes", {})).get(
        "workload"
    ):  # a manifest has no addresses of pods
        keys.append(json.dumps([pods.get("namespace", "default"), *map(pods.get, PODS)]))
    if service.selector and any(node.portless for node in service.nodes):
        ((driver, params),) = service.selector.items()
        named = {name: value for name, value in params.items() if value != "default"}
        keys.append(json.dumps({driver: named}, sort_keys=True))
    return keys


def _renamed(discovered: Discovered, names: Mapping[str, str], called: Mapping[str, str]) -> Discovered:
    """`called` are the names of registered services by their addresses."""
    service = discovered.service
    found = [names[name] for name in service.depends_on if name in names]
    needs = tuple(dict.fromkeys([*found, *(called[call] for call in discovered.calls if call in called)]))
    return replace(discovered, service=replace(service, name=names[service.name], depends_on=needs))


def systems(offered: Iterable[Offer]) -> list[list[Offer]]:
    """The offers in groups that belong together, the largest first; groups without a new service are left out."""
    groups: list[list[Offer]] = []
    for offer in offered:
        joined = [group for group in groups if any(_together(offer, other) for other in group)]
        groups = [group for group in groups if group not in joined]
        groups.append([*(other for group in joined for other in group), offer])
    new = [group for group in groups if any(offer.registered is None for offer in group)]
    return sorted(new, key=len, reverse=True)


def _together(one: Offer, other: Offer) -> bool:
    project = one.discovered.project
    return one.name in other.needs or other.name in one.needs or project == other.discovered.project != ""


def read(text: str) -> Json:
    """The document of a service, as a page sends it; empty where the text is none."""
    try:
        document = json.loads(text)
        return {
            **document,
            "name": str(document["name"]),
            "nodes": [
                {**node, "address": str(node.get("address") or "")} for node in document.get("nodes") or ()
            ],
            "connection": {**document.get("connection", {})},
            "depends_on": [str(name) for name in document.get("depends_on") or ()],
        }
    except (AttributeError, KeyError, TypeError, ValueError):
        return {}


def lacks_port(node: Mapping[str, Any]) -> bool:
    """Whether only its host is known. A worker has neither."""
    address = node["address"]
    return bool(address) and "://" not in address and not address.rpartition(":")[2].isdecimal()


def proposed(document: Json) -> EngineTarget | None:
    """The service of a document that `read` returned, also if its ports are unknown; None for an invalid one."""
    given = document.get("nodes", [])
    nodes = [{**node, "address": "unknown:1"} if lacks_port(node) else node for node in given]
    try:
        without_team = {key: value for key, value in document.items() if key != "team"}
        service = EngineTarget.from_dict({**without_team, "nodes": nodes})
    except BadInput:
        return None
    pairs = zip(service.nodes, given, strict=True)
    restored = (replace(node, address=own["address"]) if lacks_port(own) else node for node, own in pairs)
    return replace(service, nodes=tuple(restored))


def added_by_hand(documents: Sequence[Json], name: str, saved: Target) -> list[Json]:
    """Links `saved`, which was offered as `name`, to the services that need it. Returns the documents for `add`.

    Its form has said which of the registered services it needs; those that are added later stay in its document.
    """
    needing = [document["name"] for document in documents if name in document.get("depends_on", ())]
    registered = {row.label: row for row in Target.objects.all()}
    for caller in {registered[one] for one in needing if one in registered} - {saved}:
        add_dependency(caller, saved)

    def renamed(document: Json) -> Json:
        needed = document.get("depends_on", ())
        if document.get("name") == name:
            return {**document, "name": saved.label, "depends_on": [n for n in needed if n not in registered]}
        return {**document, "depends_on": [saved.label if n == name else n for n in needed]}

    return [renamed(document) for document in documents]


def add(documents: Sequence[Json], by: By, only: str = "") -> dict[str, EngineError]:
    """Registers services, or the `only` one; returns what is wrong with the others, by their names.

    Of those that are registered already nothing is changed, but that they depend on new ones.
    """
    known = {target.label: target for target in Target.objects.all()}
    problems: dict[str, EngineError] = {}
    added = set()
    for document in documents:
        name = document.get("name", "")
        if name not in known and only in ("", name):
            try:
                known[name] = save_target({**document, "depends_on": []}, by=by)
                added.add(name)
            except EngineError as error:
                problems[name] = error
    for name, needed in _arrows(documents):
        if name in known and needed in known and added & {name, needed}:
            try:
                add_dependency(known[name], known[needed])
            except BadInput as error:
                problems[name] = error
    return problems


def _arrows(documents: Iterable[Mapping[str, Any]]) -> Iterable[tuple[str, str]]:
    for document in documents:
        for needed in document.get("depends_on") or []:
            yield document.get("name", ""), str(needed)
