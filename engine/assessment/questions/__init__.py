"""The questions of an assessment. Each file holds one: its wording, its order and the faults that ask it.

A fault's `for` is only reached by an application that does not answer, such as one without a timeout.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import Flag, auto
from typing import ClassVar, NamedTuple

from engine.assessment.plan_parts import (
    Journey,
    NotTested,
    Options,
    Plan,
    Step,
    Try,
    place_lost_in,
    registered_name,
)
from engine.experiment.objectives import RTO_MARGIN
from engine.experiment.reader import format_duration
from engine.experiment.templates.promises import POOL, shape_of
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.journeys import Journey as Definition
from engine.registry import Registry
from engine.target import Target

LONGEST_WAIT = 33.0  # seconds of `hanging`: the first calls have then waited more than 30 s
FAILOVER = 30.0  # seconds that a service gets at least to do without a node
LEAST = 2.0  # seconds that each fault lasts
MIN_PASSES = 3
MIN_CALLS = 3
FIRST_CALL = 35.0  # seconds for which a fault waits for a call, as behind a cache or an open circuit breaker
RETRY_AFTER = 1.0  # seconds that a throttled HTTP call is told to wait
SPEAKS_HTTP = ("http", "grpc")
NO_EFFECTS = "Add a journey that changes data, with a data check: a query that finds what it saved."


class Trait(Flag):
    """What the faults of a question do. Rules read traits, so they also judge the questions of other packages."""

    NONE = 0
    WAITS = auto()  # a journey may fail only because it waits
    UNAVAILABLE = auto()  # the dependency is of no use
    SILENT = auto()  # calls get no answer at all
    BLOCKS_CONNECTS = auto()  # nor do attempts to connect
    REFUSES = auto()  # connections fail at once
    THROTTLES = auto()  # calls are rejected as by a rate limit
    BRIEF = auto()  # the fault does not wait for health checks to notice it
    BREAKS_CONNECTIONS = auto()  # those that are open, while new ones work
    SILENCES_OPEN = auto()  # they go silent
    LOSES_RESPONSES = auto()  # requests arrive, and chance picks the responses that don't
    ENDS_NODE = auto()  # a node of the dependency ends, gracefully or not
    KILLS = auto()
    HITS_LEADER = auto()
    RAISES_LOAD = auto()
    STOPS_REPLICATION = auto()  # a first fault cuts the leader off, so sound writes wait or fail
    FREEZES_NODE = auto()  # one of several nodes gives no answer
    DEPLOYS = auto()  # the service restarts gracefully, with work open
    STARTS_CALLER = auto()  # the caller starts while the dependency is away
    INTERRUPTS_JOBS = auto()  # the caller is killed with a job of its broker open
    ONE_CALL = auto()  # single calls fail in turn, in one step for all callers. Its table is judged
    DEMOTES = auto()  # connections lead to a node that refuses writes, while new ones reach the leader
    LAGS = auto()  # replicas serve old data
    LOCKS = auto()  # only writes wait
    FILLS_DISK = auto()  # the service's own files can't grow
    MOVES = auto()  # the dependency has a new address
    HOLDS_ONE_CALL = auto()  # of each arrow, in one step for all callers. It shows only waits and crashes
    NEEDS_FAILOVER = auto()  # one node of a store fails, and the others should take the writes meanwhile
    ISOLATES = auto()  # a node loses its peers, while clients still reach it
    TAKES_LOCKS = auto()  # the workload takes a lock, and has no data to check
    ROLLS = auto()  # the nodes of a store restart in turn
    DELETES = auto()  # a pod of a store is deleted with its hooks, which may hand its role over
    HANDS_OVER = auto()  # the leader of a store is moved on request, and no rollback ends the pause
    SPARES_LEADER = auto()  # the network fails, but the leader still reaches a majority and its clients
    STALLS_DISK = auto()  # the disk of a store's leader gives no answer
    HITS_COORDINATOR = auto()  # members of what decides on a store's leader are down
    REPEATS_FAILOVER = auto()  # the leader of a store fails twice in one run
    LOSES_PLACE = auto()  # all nodes of a zone or a host are down, in several services


# These faults break the caller on purpose, so only the rules that they provoke judge them.
LIFECYCLE = Trait.DEPLOYS | Trait.STARTS_CALLER | Trait.INTERRUPTS_JOBS
# Under these faults, the dependency stays up and answers its health checks.
REFUSING = Trait.DEMOTES | Trait.LAGS | Trait.LOCKS | Trait.FILLS_DISK | Trait.MOVES


class Loss(NamedTuple):
    """The share of responses that are lost, and for how many passes."""

    share: str
    passes: int


def lost_responses(kind: str) -> Loss:
    """Returns how many responses to lose. A store gets fewer, since a retry must get through its whole login."""
    return Loss("50%", 20) if kind in SPEAKS_HTTP else Loss("25%", 50)


def reads_back(journey: Definition) -> bool:
    """Returns whether a step reads after one that writes. A step that polls doesn't count: it expects to wait."""
    writes = [i for i, step in enumerate(journey.steps) if step.changes_data]
    return any(not (step.changes_data or step.poll) for i in writes[:1] for step in journey.steps[i:])


class Asking(NamedTuple):
    """One way to ask a question. `usual` and `longest` are the seconds for which the fault is active."""

    kind: str
    parameters: Json
    usual: float
    longest: float
    until: Until | None = None
    pulse: str = ""
    service: str = ""  # whose nodes it hits, if not those of the step's service
    during: bool = False  # it begins while the fault before it in the scenario is active

    def entry(self, limit: float = math.inf) -> Json:
        """Returns the fault's entry in an experiment, for at most `limit` seconds. With `to`, it waits for a call."""
        until, longest = self.until, self.longest
        is_at_once = self.parameters.get("may_miss") or (until and until.looked_up)
        if until and "to" in self.parameters and not is_at_once and limit > longest:
            until = replace(until, calls=1 if until.timeouts else MIN_CALLS, at_most=longest)
            longest += FIRST_CALL
        timing = {
            "until": until and until.text(),
            "pulse": self.pulse,
            "service": self.service,
            "during": self.during,
        }
        given = {key: text for key, text in timing.items() if text}
        return {"for": format_duration(min(longest, limit)), **given, self.kind: self.parameters}


Scenario = Sequence[Asking]  # faults that ask one question in turn


class Questions:
    """Makes faults that last long enough for the slowest journey. `rate` is infinite without a journey."""

    def __init__(self, rate: float) -> None:
        self.rate = rate

    def sampled(self, kind: str, parameters: Json, passes: int, *, detected: bool = False) -> Asking:
        """Plans a fault that lasts for `passes` passes of each journey, or for fewer if a journey is slow."""
        passes = min(passes, math.ceil(min(self.rate, passes) * passes / 2))
        return self.lasting(kind, parameters, passes, detected=detected)

    def lasting(self, kind: str, parameters: Json, passes: int, *, detected: bool = False) -> Asking:
        """Returns a fault that lasts for that many passes of the slowest journey, and for at least 3."""
        passes = max(MIN_PASSES, passes)
        usual = max(LEAST, passes / self.rate)
        return Asking(kind, parameters, usual, math.ceil(usual) + 8, Until(LEAST, passes, detected=detected))

    def until_timeout(self, kind: str, parameters: Json) -> Asking:
        """Returns a fault that lasts until the caller has given up some calls, or has shown that it never does."""
        first = math.ceil(1 / self.rate) - 1 if self.rate < 1 else 0
        return Asking(kind, parameters, 5 + first, LONGEST_WAIT + first, Until(LEAST, MIN_PASSES, timeouts=3))

    def of_calls(self, question: str, dependency: Target, *, to: bool) -> list[Asking]:
        """Returns the first fault of each way to ask the question about the dependency. Raises Refused."""
        return [scenario[0] for scenario in get_question(question).scenarios(Subject(dependency, self, to))]

    def of_nodes(self, question: str, service: Target) -> list[Asking]:
        return self.of_calls(question, service, to=False)


class Subject(NamedTuple):
    """The service that a question makes fail."""

    service: Target
    timing: Questions
    at_caller: bool = False  # the faults go to the nodes of one caller, and not to the service's own
    has_effects: bool = True  # some journey has an effect
    has_callers: bool = True
    failover: float = 0.0  # seconds that one may take by the service's settings
    caller: Target | None = None  # whose nodes get the faults, with `at_caller`
    services: Sequence[Target] = ()  # all of the assessment, the entry service first
    is_called_directly: bool = False  # chaosboard itself spreads a journey over its nodes
    journeys: Sequence[Definition] = ()
    is_live: bool = False  # the question may ask the nodes, without changing them
    is_leaderless: bool = False  # its type can have a leader, but all of its nodes take writes

    @property
    def shape(self) -> str:
        return POOL if self.is_leaderless else shape_of(self.service)

    @property
    def is_optional(self) -> bool:
        """Returns whether the service is optional or behind an optional one, so that a fallback may need time."""
        names = {name for service in self.services for name in service.optional}
        while behind := {n for s in self.services if s.name in names for n in s.depends_on} - names:
            names |= behind
        return self.service.name in names

    @property
    def calls(self) -> Json:
        """Returns the parameters of a fault that hits all calls to the service."""
        return {"nodes": "all", "to": self.service.name} if self.at_caller else {"nodes": "all"}


@dataclass(frozen=True)
class Question:
    """Something that can happen to a service. The docstring of a subclass is its entry in the manual."""

    circumstance: ClassVar[str] = "while {dependency} failed"
    failure: ClassVar[str] = ""  # the title of its test, with {dependency} and perhaps {caller}
    if_missed: ClassVar[str] = (
        ""  # why it is not tested if its fault finds nothing to hit; "" if that is an answer
    )
    order: ClassVar[int] = 1000  # within a step, the mildest first
    of_nodes: ClassVar[bool] = False  # asked once for each service, and not for each of its callers
    of_cluster: ClassVar[bool] = False  # asked only of the entry service, under its own workload
    own_step: ClassVar[str] = (
        ""  # the title of a late step for each caller or service, in which it is asked alone
    )
    traits: ClassVar[Trait] = Trait.NONE
    needs_time: ClassVar[bool] = True  # false if the passes in its `until` are evidence enough, however quick

    def scenarios(self, subject: Subject) -> Sequence[Scenario]:
        """Returns the series of faults that can ask this question, best first, or [] if it does not apply.

        Raises Refused to list the question under *Not tested*.
        """
        return []

    def keep_for_rto(self, scenarios: Sequence[Scenario], options: Options) -> Sequence[Scenario]:
        """Lets each fault that tests the RTO stay until users have recovered, or the RTO has passed.

        These are the faults with `Until(recovered=True)`, and the loss of a node whose work others should take over.
        """
        if (rto := options.objectives.rto) is None:
            return scenarios

        def lengthen(fault: Asking, *, is_alone: bool) -> Asking:
            if not (until := fault.until):
                return fault
            hits_node = self.traits & (Trait.KILLS | Trait.FREEZES_NODE)
            awaits_users = hits_node and (until.steady or until.good_passes)
            needs_takeover = is_alone and (awaits_users or Trait.NEEDS_FAILOVER in self.traits)
            if not (until.recovered or (needs_takeover and not options.quick)):
                return fault
            longest = max(fault.longest, math.ceil(rto + RTO_MARGIN))
            return fault._replace(longest=longest, until=replace(until, recovered=True))

        return [[lengthen(fault, is_alone=len(faults) == 1) for fault in faults] for faults in scenarios]


@dataclass(frozen=True)
class Search(Question):
    """A question with steps of its own, of which the runs so far choose the next. It comes after all others."""

    def steps(self, planned: Sequence[Step], journeys: Sequence[Journey], options: Options) -> Sequence[Step]:
        """Returns every step that the search may need, so that an approval covers them."""
        return []

    def next_step(self, plan: Plan, tries: Sequence[Try]) -> Step | None:
        return None

    def not_tested(self, plan: Plan, tries: Sequence[Try]) -> Iterable[NotTested]:
        return []


REGISTRY: Registry[Question] = Registry(__name__, Question, "question", family="questions")


def get_question(name: str) -> Question:
    """Returns the question with this name. One that this version lacks gets neutral wording and no traits."""
    return REGISTRY.get(registered_name(name))() if is_known(name) else Question()


def is_known(name: str) -> bool:
    return registered_name(name) in REGISTRY


def circumstance(name: str, dependency: str, leader: str = "the leader") -> str:
    """Returns words such as `while db was down`."""
    return get_question(name).circumstance.format(
        dependency=dependency, leader=leader, place=place_lost_in(name)
    )


def questions_in_order() -> dict[str, Question]:
    return {name: cls() for name, cls in sorted(REGISTRY, key=lambda member: member[1].order)}


def searches() -> list[Search]:
    return [question for question in questions_in_order().values() if isinstance(question, Search)]


def is_search(step: Step) -> bool:
    return any(isinstance(get_question(name), Search) for name in step.asked)


def next_search_step(plan: Plan, tries: Sequence[Try]) -> Step | None:
    if not any(map(is_search, plan.steps)):
        return None
    return next(filter(None, (search.next_step(plan, tries) for search in searches())), None)


def plan_repair_restart(service: Target) -> Asking:
    """Returns the fault that restarts all nodes of a service in turn, to repair it."""
    nodes = len(service.nodes)
    return Asking("rolling-restart", {"nodes": "all"}, 2 * nodes, 45 * nodes, Until(0.5))
