"""The choices that the editor offers for a target, and why some are not available."""

import os

from apps import parameters
from apps.experiments.duties import duties_offered
from apps.experiments.outgoing import MAX_ASKED
from apps.targets.dependencies import find_beside
from apps.targets.documents import lost_places
from apps.targets.guard_rails import why_not_allowed
from apps.targets.models import Target as Service
from apps.targets.services import service_named
from engine.clients.shared.client_choice import why_not_compatible
from engine.drivers.outgoing import way_of
from engine.errors import BadInput, EngineError
from engine.experiment.templates.promises import has_leader
from engine.faults import REGISTRY as FAULTS
from engine.host.process_tracking import host_snapshot
from engine.inspection import catalogue
from engine.inspection.catalogue import Entry
from engine.probes import REGISTRY as PROBES
from engine.target import Target
from engine.target.blast_radius import ROLES, WORDS
from engine.target.places import Place, places_in
from engine.target.topology import BY_HAND, KINDS, Topology
from engine.workloads import REGISTRY as WORKLOADS

Choices = list[tuple[str, str]]
COMMON_FAULTS = ("kill", "latency", "partition")


def find_target(text: str, environment: str = "") -> Service | None:
    """Returns the service that a select or an address names, or None if the name is unknown or ambiguous."""
    try:
        return find_beside(text, environment)
    except BadInput:
        return None


@host_snapshot.taken()
def faults_offered(target: Target, *, outgoing: bool = False) -> dict[str, str]:
    """For each fault: why no node supports it, or its environment refuses it; "" if neither.

    With `outgoing`, it is enough that a node supports it with `to`.
    """
    reasons, registered = {}, service_named(target.name, target.environment)
    outgoing = outgoing and _reaches_calls(target)
    is_local = all(node.control == "process" for node in target.nodes)
    for name, fault in FAULTS:
        of_host = fault.why_not_here() if is_local else ""
        of_nodes = [fault.why_not_available(node) or of_host for node in target.nodes]
        why_not_outgoing = getattr(fault, "why_not_outgoing", None) if outgoing else None
        if why_not_outgoing and not all(map(why_not_outgoing, target.nodes)):
            of_nodes = []
        hits_others = hasattr(fault, "with_services")  # a lost zone may have no node of this service
        unsupported = of_nodes[0] if of_nodes and all(of_nodes) and not hits_others else ""
        reasons[name] = unsupported or (why_not_allowed(name, registered.environment) if registered else "")
    return reasons


def _reaches_calls(target: Target) -> bool:
    """Without root or `exec`, a fault reaches only the calls to a dependency behind a link."""
    if os.geteuid() == 0 or any(way_of(node) != "link" for node in target.nodes[:MAX_ASKED]):
        return True
    dependencies = filter(None, (service_named(name, target.environment) for name in target.depends_on))
    return any(node.upstream for dependency in dependencies for node in dependency.nodes.all())


def needs_destination(fault: str, target: Target) -> bool:
    """Whether the fault works at most on the outgoing calls of the service."""
    return takes_destination(fault) and all(map(FAULTS.get(fault).why_not_available, target.nodes))


def service_of_step(name: str, target: Target) -> Target:
    """Returns the service that a fault names, or else the target."""
    other = service_named(name, target.environment) if name else None
    return other.to_engine() if other else target


def takes_destination(fault: str) -> bool:
    return fault in FAULTS and hasattr(FAULTS.get(fault), "why_not_outgoing")


def default_destination(fault: str, target: Target) -> str:
    """The first dependency, if the fault works only on the outgoing calls of the service; else ""."""
    return target.depends_on[0] if target.depends_on and needs_destination(fault, target) else ""


def faults_by_group() -> dict[str, list[Entry]]:
    """The groups of the fault library, after one with the faults that most experiments need."""
    entries = catalogue.entries("faults")
    others = catalogue.by_part(entry for entry in entries if entry.name not in COMMON_FAULTS)
    return {"Common": [entry for entry in entries if entry.name in COMMON_FAULTS], **others}


def probes_offered() -> Choices:
    return [(name, name) for name in PROBES.names()]


def workloads_offered(target: Target) -> dict[str, str]:
    """For each workload: why the target's kind does not support it, or "" if it does."""
    return {name: why_not_compatible(name, target.kind) for name in WORKLOADS.names()}


def nodes_offered(target: Target, now: str) -> Choices:
    """The nodes that a fault can select, by role, number, tag or name; and `now`, the current selection.

    Values are written as `parameters.texts` writes those of a document, so that a stored selection is found among them.
    """
    whole = len(target.nodes)
    possible = {**dict.fromkeys(ROLES, has_leader(target)), "minority": whole > 2}
    choices = [(word, word) for word in WORDS if possible.get(word, True)]
    choices += duties_offered(target).items()
    choices += [(str(n), f"{n} of {whole}") for n in range(2, whole)]
    if whole > 1:
        choices += [("50%", "half"), ("<=50%", "a random number, up to half")]
    tags = sorted({tag for node in target.nodes for tag in node.tags})
    choices += [(f"tag:{tag}", f"tag {tag}") for tag in tags]
    choices += [(place.word, str(place)) for place in places_in([target])]
    choices += [(node.name, node.name) for node in target.nodes]
    choices = [(parameters.text([value]), label) for value, label in choices]
    if now and now not in dict(choices):
        choices.append((now, now))
    return choices


def places_offered(target: Target) -> list[Place]:
    """Returns the zones and hosts of the target's application."""
    row = service_named(target.name, target.environment)
    return places_in(lost_places.candidates(row, ()) if row else [target])


def topologies_offered(target: Target, now: str) -> tuple[Choices, dict[str, str]]:
    """The topologies of a partition, and for each why it is not possible here, or "".

    The empty choice leaves it to the fields below: nodes, or links picked by hand.
    """
    texts = [kind for kind in KINDS if kind not in (BY_HAND, "zone-from-zone")]
    names = [node.name for node in target.nodes]
    texts += [f"{kind} {name}" for kind in ("one-alone", "one-way", "bridge") for name in names]
    tags = sorted({tag for node in target.nodes for tag in (*node.tags, node.zone) if tag})
    texts += [f"zone-from-zone {tag}" for tag in tags]
    topologies = [(text, Topology.read(text)) for text in texts]
    choices = [("", "The selected nodes or links")]
    choices += [(text, f"{KINDS[topology.kind].title}: {topology.line()}") for text, topology in topologies]
    if now and now not in dict(choices):
        choices.append((now, now))
    return choices, {text: why_not_possible(topology, target) for text, topology in topologies}


def why_not_possible(topology: Topology, target: Target) -> str:
    """Why the nodes of `target` do not allow a topology; "" if they do."""
    try:
        topology.example(target)
    except EngineError as error:
        return str(error)
    return ""


def default_nodes(target: Target) -> str:
    """The leader if the probe can find it, else any node."""
    return "leader" if has_leader(target) and len(target.nodes) > 1 else "one"
