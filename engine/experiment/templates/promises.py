"""The sentences of a template's `good`, each with the expectations that check it."""

from collections.abc import Sequence
from dataclasses import dataclass, field

from engine import kinds
from engine.clients.shared.client_choice import lacks_requests
from engine.formats.json_object import Json
from engine.probes import leadership_of
from engine.target import Target

SINGLE, CLUSTER, POOL = "single", "cluster", "pool"
DURABLE = "durable"  # in `only`: the kinds with that fact
CALLS, NO_CALLS, OPTIONAL, EFFECTS = CONDITIONS = ("calls", "no calls", "optional", "effects")


@dataclass(frozen=True)
class Aim:
    """Where a template injects its fault: into `target`, or with `called` into its calls to these services.

    `dependents` are the services that depend on the target, where they are known. `watched` are watched in their place.
    """

    target: Target
    dependents: Sequence[Target] | None = None
    called: Sequence[Target] = ()
    watched: Sequence[Target] = ()

    @property
    def conditions(self) -> set[str]:
        """Returns the names in CONDITIONS that hold for this aim."""
        services = (self.target, *(self.dependents or ()), *self.watched)
        holds = {
            CALLS: self.called,
            NO_CALLS: not self.called,
            OPTIONAL: self.called and all(other.name in self.target.optional for other in self.called),
            EFFECTS: any(journey.get("effects") for service in services for journey in service.journeys),
        }
        return {name for name in CONDITIONS if holds[name]}


@dataclass(frozen=True)
class Promise:
    """One sentence. `expect` has its limits for the target and `dependents` those for the services that depend on it.

    `judgement` names one that each run has without a limit. `only` lists the shapes and kinds of service that the
    promise is made for; all if empty. With `when`, it is made only where one of these CONDITIONS holds.
    """

    text: str
    expect: Json = field(default_factory=dict)
    dependents: Json = field(default_factory=dict)
    judgement: str = ""
    only: Sequence[str] = ()
    when: Sequence[str] = ()

    def __post_init__(self) -> None:
        if not (self.expect or self.dependents or self.judgement):
            raise ValueError(f"{self.text!r} has no expectation. Add `expect` or `dependents`.")
        for name in set(self.when) - set(CONDITIONS):
            raise ValueError(f"{name!r} is not a condition. Use {', '.join(CONDITIONS)}.")

    def is_made(self, aim: Aim) -> bool:
        if "lost_writes" in self.expect and has_leader(aim.target) and lacks_requests(aim.target):
            return False  # its failover can be tested without data
        kind = aim.target.kind
        traits = {kind, shape_of(aim.target), *[DURABLE] * kinds.facts_of(kind).durable}
        fits = not self.only or not traits.isdisjoint(self.only)
        return fits and (not self.when or not aim.conditions.isdisjoint(self.when))


def has_leader(target: Target) -> bool:
    """Returns whether the probe of the service's kind can ask for the leader."""
    return leadership_of(target) is not None


def shape_of(target: Target) -> str:
    """Returns SINGLE, CLUSTER if the nodes fail over by themselves, or POOL if they leave that to clients."""
    if len(target.nodes) == 1:
        return SINGLE
    return CLUSTER if has_leader(target) else POOL
