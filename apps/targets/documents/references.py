"""The keys of the services and nodes that a document of an experiment names. They are stored beside the document."""

from typing import NamedTuple, TypedDict

from apps.accounts.visibility import everything
from apps.targets.documents import deleted, lost_places
from apps.targets.models import Node, Target
from apps.targets.names import keys_in
from engine.experiment.names import Renaming
from engine.formats.json_object import Json


class Keys(TypedDict, total=False):
    """By the names in the document. `nodes` is by the name of their service first, which is "" for the target.

    None stands for a name that meant nothing when the keys were taken. The nodes of a selector have no keys,
    since they come and go under the same names. `places` has the services in each lost zone or host.
    """

    services: dict[str, int | None]
    nodes: dict[str, dict[str, int]]
    places: lost_places.Members
    whole: list[int]  # the services that have no node outside one of these places


class Followed(NamedTuple):
    """A document with the present names. `lost` says in sentences what it names that no longer exists."""

    document: Json
    references: Keys
    lost: list[str]


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def find_keys(document: Json, environment: str) -> Keys:
    """Returns the keys of the services and nodes that have the document's names in the environment now."""
    names: set[str] = set()
    words: set[tuple[str, str]] = set()

    def note_service(name: str) -> str:
        names.add(name)
        return name

    def note_node(service: str, word: str) -> str:
        words.add((service, word))
        return word

    Renaming(note_service, note_node).apply(document)
    found = keys_in(environment, names)
    listed = (
        Node.objects.filter(target__in=found.values(), target__selector={}) if words else Node.objects.none()
    )
    nodes: dict[str, dict[str, int]] = {}
    for service, name, key in listed.values_list("target__name", "name", "pk"):
        if (owner := "" if service == document.get("target") else service, name) in words:
            nodes.setdefault(owner, {})[name] = key
    keys: Keys = {"services": {name: found.get(name) for name in sorted(names)}, "nodes": nodes}
    return with_places(keys, document, environment)


def with_places(keys: Keys, document: Json, environment: str) -> Keys:
    """Adds the services that have a node now in a zone or on a host that the document loses."""
    lost = lost_places.find_lost_services(document, environment)
    return {**keys, "places": lost["places"], "whole": lost["whole"]} if lost else keys


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow(document: Json, keys: Keys, *, marks_lost: bool = False) -> Followed:
    """Returns the document with the present name of each service and node.

    One that is gone keeps its name. It gets the mark of `deleted` with `marks_lost`, or if the document now
    needs that name for another one.
    """
    old_services, old_nodes = keys.get("services", {}), keys.get("nodes", {})
    rows = list(Target.objects.filter(pk__in=old_services.values()).values_list("pk", "name", "selector"))
    services = {key: name for key, name, _ in rows}
    with_selector = {key for key, _, selector in rows if selector}
    node_keys = [key for of_service in old_nodes.values() for key in of_service.values()]
    nodes = dict(Node.objects.filter(pk__in=node_keys).values_list("pk", "name"))
    present_services: dict[str, int | None] = {}
    present_nodes: dict[str, dict[str, int]] = {}
    lost_services: list[str] = []
    lost_nodes: list[str] = []

    def name_service(name: str) -> str:
        if name not in old_services:
            return name
        if (key := old_services[name]) in services:
            name = services[key]
        else:
            lost_services.append(deleted.describe(name) if key else f"{name} was renamed or deleted.")
            name = deleted.mark(name) if marks_lost or name in services.values() else name
        present_services[name] = key
        return name

    def name_node(service: str, word: str) -> str:
        own = old_nodes.get(service, {})
        if word not in own or old_services.get(service or document.get("target", "")) in with_selector:
            return word
        if (key := own[word]) in nodes:
            word = nodes[key]
        else:
            lost_nodes.append(f"Node {deleted.describe(word)}")
            word = deleted.mark(word) if marks_lost or word in map(nodes.get, own.values()) else word
        present_nodes.setdefault(name_service(service), {})[word] = key
        return word

    followed = Renaming(name_service, name_node).apply(document)
    lost = list(dict.fromkeys(lost_services or lost_nodes))
    return Followed(followed, {"services": present_services, "nodes": present_nodes}, lost)


def without_names(document: Json, keys: Keys) -> Json:
    """Returns the document with keys in place of names, so that a rename makes no difference."""
    services, nodes = keys.get("services", {}), keys.get("nodes", {})
    places = {"places": lost_places.without_names(keys["places"])} if "places" in keys else {}
    return places | Renaming(
        lambda name: f"#{services.get(name) or name}",
        lambda service, word: f"#{key}" if (key := nodes.get(service, {}).get(word)) else word,
    ).apply(document)
