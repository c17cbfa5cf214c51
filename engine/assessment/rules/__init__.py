"""The rules of an assessment. Each file holds one, and its name is the `kind` of its findings.

Rules also analyze an ordinary run, if the `asks` attribute of its fault class names a question.
The runs of a store's assessment are judged in `check_store`.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.assessment.kinds import MISSED_LIMIT
from engine.assessment.questions import Trait
from engine.assessment.rules.shared.about import About
from engine.assessment.signs.observations import Observation, Seen
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import FailedRequest
from engine.registry import Registry

__all__ = ["REGISTRY", "About", "Clear", "Found", "History", "NotMeasured", "Observation", "Outcome", "Rule"]

DATA, RECOVERY, OUTAGE = "data", "recovery", "outage"  # what a weakness harms
History = Sequence[Observation]  # all observations of the assessment so far, in order


@dataclass(frozen=True)
class Found:
    """The fault showed the weakness."""

    service: str  # whose code or setup must change
    text: str  # one sentence with the measurement, without a period
    journeys: Sequence[Seen] = ()  # that suffered, the worst first
    dependency: str | None = None  # by default, the service that got the fault
    share: float | None = None  # of all passes that were hit; by default, the failed ones
    fix: str = ""  # in place of the rule's
    chart: str = ""  # in place of the rule's
    effect: str = ""  # of the first journey, which was lost or duplicated
    marks: tuple[str, ...] = ()
    is_risk: bool = False  # it follows from the set-up, and is no defect. It needs no second run
    is_certain: bool = False  # no busy machine can cause it, so it needs no second run
    symptom_of: tuple[str, ...] = ()  # keys of the findings that explain it, if the same fault shows them
    directness: int = 0  # where several faults show one weakness, the finding quotes the highest
    call: str = ""  # the single call whose fault showed it
    shown_by: tuple[str, ...] = ()  # all cells of the table of calls that did
    harm: int | None = None  # in place of the rule's
    suffix: str = ""  # of its key, which tells it from others of its kind
    is_between: bool = False  # the cause may lie anywhere from `service` to the dependency


@dataclass(frozen=True)
class Clear:
    """The fault would have shown the weakness, and did not. Nothing else closes a finding."""

    journeys: Sequence[Seen] | None = None  # for which that holds; by default, all that met the fault
    effects: tuple[str, ...] = ()  # of these journeys, which were counted
    only_effects: bool = False  # it closes only findings about these effects


@dataclass(frozen=True)
class NotMeasured:
    """The run can't tell. The report lists the reason under *Not tested*."""

    reason: str
    remedy: str = ""
    place: tuple[str, str, str] | None = None  # service, dependency and question, if not those of the fault
    is_inconclusive: bool = False  # the assessment can't pass without this answer


Outcome = Found | Clear | NotMeasured


@dataclass(frozen=True)
class Rule(ABC):
    """One kind of weakness.

    The docstring of a subclass is its entry in the manual. It ends with the paragraphs "Cause: …" and "Example: …".
    """

    title: ClassVar[str]
    harm: ClassVar[int]  # from 0 to 90. A finding adds up to 9 for the share of passes that it hit
    fix: ClassVar[str]  # may have {service} and {dependency}
    identity: ClassVar[tuple[str, ...]] = ("service", "dependency")  # what tells two findings apart
    chart: ClassVar[str] = "availability"  # or latency, calls, wait or marks
    category: ClassVar[str] = ""  # DATA, RECOVERY or OUTAGE
    charts_health: ClassVar[bool] = False  # its chart also shows the health checks
    at_raised_load: ClassVar[bool] = False  # it also checks the runs that overload the application on purpose
    explains: ClassVar[tuple[str, ...]] = ()  # kinds that are its symptoms, in one service under one fault
    provoked_by: ClassVar[Trait] = Trait.NONE  # a fault tests for it if it has one of these; by default any
    needs: ClassVar[str] = "a fault that takes effect"  # to be tested
    is_habit: ClassVar[bool] = False  # one service mostly has it on several calls, which reports then join
    about: ClassVar[About] = About.NONE
    key_suffix: ClassVar[str] = ""  # a pattern for each `suffix` that its findings may have
    catching: ClassVar[str] = ""  # the fix for a known library; {} is the error that the library raises
    after_borrowed_fix: ClassVar[str] = ""  # what a fix from `borrows_fixes_of` leaves to do
    of_store: ClassVar[str] = ""  # with `check_store`: what such a store does, as in `loses writes`
    leaves_no_server_error: ClassVar[bool] = False  # with `check_store`: the servers' logs can't explain it
    of_kind: ClassVar[str] = ""  # an assessment looks for it only if it has a service of this kind
    is_only_of_store: ClassVar[bool] = False  # the assessment of an application does not look for it

    def is_tested_by(self, observation: Observation) -> bool:
        """Returns whether this fault can rule out the whole kind of weakness, and not only its own findings."""
        return not self.provoked_by or any(map(observation.has, self.provoked_by))

    @abstractmethod
    def check(self, observation: Observation, history: History) -> Outcome | Iterable[Outcome] | None:
        """Judges one fault from its arguments alone. Returns None where the rule is not about such a fault."""

    def check_store(self, observation: Observation) -> Outcome | None:
        """Judges one fault under a workload on the store itself. That observation has no journeys."""
        return None

    # The evidence and the words of its findings

    @classmethod
    def failed_request(cls, observation: Observation, journey: Seen) -> FailedRequest | None:
        """Returns the failed request that a finding quotes."""
        under = journey.under
        return (cls.category == RECOVERY and under.first_failure_after) or under.first_failure

    @classmethod
    def fits_deadline(cls, deadline: float | None) -> bool:
        """Returns whether a finding is about a gRPC call with this deadline, which is 0 for none."""
        return False

    @classmethod
    def leaves_no_error(cls, observation: Observation) -> bool:
        """Returns whether the weakness causes no logged error under this fault, so that no log can explain it."""
        return False

    @classmethod
    def borrows_fixes_of(cls, observation: Observation) -> str:
        """Returns another kind whose library fixes apply under this fault, or "" to use this kind's."""
        return ""

    @classmethod
    def fix_for_error(cls, error: str, service: str, dependency: str) -> str:
        """Returns the fix for a logged error that outlasts the fault, or "" for the usual fix."""
        return ""

    @classmethod
    def why_not_clear(cls, history: History) -> str:
        """Returns why the report must list the kind as not tested although no fault showed it, or ""."""
        return ""

    @classmethod
    def when_fixed(cls, service: str, result: Result) -> str:
        """Says what the run that closed a finding has shown, without a period, or "" for the usual words."""
        return ""


class _MissedLimit(Rule):
    about = About.CALLS | About.LIMIT


# This kind follows from the verdict of an ordinary run, so nothing checks it.
_OF_VERDICTS = {MISSED_LIMIT: _MissedLimit}


REGISTRY: Registry[Rule] = Registry(__name__, Rule, "rule", family="rules")  # type: ignore[type-abstract]  # the base is only compared


def get_rule(kind: str) -> type[Rule]:
    """Returns the rule of this kind. A stored kind that this version lacks gets the base class."""
    return REGISTRY.get(kind) if kind in REGISTRY else _OF_VERDICTS.get(kind, REGISTRY.base)
