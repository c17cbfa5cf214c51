"""The part of a result that is about faults. Times are seconds of the run."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from math import inf
from typing import Annotated, Any, Self

from engine.faults import FaultTrait
from engine.faults import find_fault_class as named_fault
from engine.formats.json_object import JsonObject
from engine.judge import _stored_sentences

USUAL_DELAY = 1.0  # seconds that an injection may take


@dataclass(frozen=True)
class Traffic(JsonObject):
    """What was sent to one node, or all operations of the workload, when the fault was rolled back."""

    of: Annotated[str, "the name of the node, or `operations`"]
    stopped: Annotated[bool, "whether traffic was blocked when the rollback began"]
    resumed_at: Annotated[float | None, "the first good answer after the rollback began"]
    after: Annotated[float | None, "from `healed_at` to `resumed_at`; 0 where traffic resumed earlier"]
    uncertainty: Annotated[float | None, "time before `resumed_at` in which nothing was sent"]


@dataclass(frozen=True)
class Fault(JsonObject):
    """A fault whose injection began."""

    id: str
    name: Annotated[str, "the kind of fault"]
    line: Annotated[str, "the fault and its nodes in words"]
    nodes: tuple[str, ...]
    state: Annotated[str, "clean, unverified or stuck"]
    text: Annotated[str, "what the system showed after the rollback"]
    injected_at: float
    healing_at: Annotated[float | None, "when the rollback began"] = None
    healed_at: Annotated[float | None, "when the rollback was verified"] = None
    due_at: Annotated[float | None, "when it was to be injected"] = None
    untested: Annotated[str, "why it did not test what it is for; empty if it did"] = ""
    traffic: tuple[Traffic, ...] = ()
    effect: Annotated[str, "what was measured at the target while it was active; empty if not measured"] = ""
    own_wait: Annotated[float, "how long the rollback waited for a supervisor in vain"] = 0.0
    service: Annotated[str, "whose nodes it hit; empty for the target"] = ""
    ended_by_restart: Annotated[bool, "whether the restart of a node ended it, which is not a recovery"] = (
        False
    )
    summary: Annotated[str, "in a few words, as in `cache cut off`"] = ""
    untested_cause: Annotated[
        str, "`no hits`, `never active`, `cut short`, `unread`, `leaked`, `other`, or empty"
    ] = ""
    ended_at: Annotated[float | None, "when it really ended, as when a killed node ran again"] = None
    started_by_rollback: Annotated[
        bool | None, "true if chaosboard started the node again, false if a supervisor did; null if unknown"
    ] = None
    connections_hit: Annotated[int, "0 if the fault counts none, or only estimates them"] = 0
    hit_nothing: Annotated[bool, "whether a fault with `may_miss` found nothing to hit"] = False
    mechanism: Annotated[str, "what injected a network fault, such as `packet queue`; else empty"] = ""
    restored: Annotated[
        tuple[str, ...], "the nodes that did not start afterwards, and got their files from before the run"
    ] = ()
    demoted: Annotated[
        tuple[str, ...], "the nodes that stayed a second leader until chaosboard demoted them"
    ] = ()
    is_graceful: Annotated[bool, "whether it asked its nodes to shut down, which is not a crash"] = False
    needed_rollback: Annotated[bool, "whether the users' errors or late work lasted until its rollback"] = (
        False
    )
    part_of: Annotated[str, "for a part of a lost zone or host, the id of its first part; else empty"] = ""

    def __post_init__(self) -> None:
        if self.untested and not self.untested_cause:
            object.__setattr__(
                self, "untested_cause", _stored_sentences.cause_of_untested(self.untested).value
            )

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Self:
        fault = super().from_dict(data)
        if "connections_hit" in data:
            return fault
        hits = _stored_sentences.connections_hit(fault.effect)
        return replace(fault, connections_hit=hits, hit_nothing=_stored_sentences.hit_nothing(fault.effect))

    @property
    def late(self) -> float:
        """Returns by how many seconds the injection was late, or 0 for a usual delay."""
        return lateness(self.due_at, self.injected_at)

    @property
    def lasted(self) -> float:
        """Returns the seconds from the injection until the rollback began, or 0 without a rollback."""
        return 0.0 if self.healing_at is None else self.healing_at - self.injected_at

    def has(self, traits: FaultTrait) -> bool:
        """Returns whether this kind of fault has any of these traits. An uninstalled kind has none."""
        return bool(named_fault(self.name).traits & traits)


def join_parts(faults: Iterable[Fault]) -> list[Fault]:
    """Merges the faults that make up one lost zone or host into one, which lasts until all are over."""
    groups: dict[str, list[Fault]] = {}
    for fault in faults:
        groups.setdefault(fault.part_of or fault.id, []).append(fault)
    return [
        replace(max(parts, key=lambda part: part.healed_at or inf), injected_at=parts[0].injected_at)
        for parts in groups.values()
    ]


@dataclass(frozen=True)
class OpenWork(JsonObject):
    """With `burst`: the work of one journey that was in progress when a fault began."""

    fault: Annotated[str, "its id"]
    journey: str
    has_requests: Annotated[bool, "whether requests were open"] = False
    waiting: Annotated[tuple[str, ...], "the effects that still lacked an acknowledged pass"] = ()
    in_progress: Annotated[tuple[str, ...], "those of them whose worker was partway through its backlog"] = ()


@dataclass(frozen=True)
class FailedStart(JsonObject):
    """A node that chaosboard could not start again. No later fault of the run or of its assessment ends it."""

    service: str
    node: str
    text: Annotated[str, "what happened, as a sentence"]


def lateness(due: float | None, injected: float) -> float:
    """Returns by how many seconds an injection was late, or 0 if the delay is below USUAL_DELAY."""
    late = 0.0 if due is None else injected - due
    return late if late >= USUAL_DELAY else 0.0
