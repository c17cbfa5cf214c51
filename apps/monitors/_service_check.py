"""One check of a service, with all that decides on its status."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from functools import cached_property

from apps.monitors.incident_details.problems import Problem
from apps.monitors.models import ENTRY, JOURNEYS, Bucket, RoleChange, State, Status
from apps.targets.node_checks import results
from engine.inspection import Check, Health, NodeCheck

SLOW = 0.5  # seconds for a good answer
Change = tuple[float, dict[str, State]]


@dataclass(frozen=True)
class ServiceCheck:
    """A check of a service, by its key. `run`: the run that can affect it now, and explains all its failures."""

    target: int
    at: datetime
    every: float  # seconds for which the check stands, usually those since the planned check before it
    nodes: Sequence[NodeCheck]
    run: int | None = None
    maintenance: bool = False
    planned: bool = True  # False for one in between, which decides sooner whether there is an incident
    journeys: Sequence[str] = ()  # those that fail, each with its error
    entry: NodeCheck | None = None
    journeys_time_out: bool = False
    excused: frozenset[str] = frozenset()  # beside a real failure, the parts that fail because of a run
    is_unrelated: bool = False  # a run can affect the service, but not in this way
    changes: Sequence[Change] = ()  # the service's latest ones, up to this check
    doubt: str = ""  # what of chaosboard's own may have caused its timeouts
    problems: Sequence[Problem] = ()
    journeys_unproven: bool = False  # one that failed last has had no good pass since
    role_change: RoleChange | None = None  # not stored yet

    @property
    def states(self) -> dict[str, State]:
        states = {node["name"]: _node_state(node) for node in self.nodes}
        if self.entry:
            states[ENTRY] = _node_state(self.entry)
        if self.journeys:
            states[JOURNEYS] = State.TIMEOUT if self.journeys_time_out else State.ERRORS
        return states | {problem.part: State.ERRORS for problem in self.problems}

    @property
    def only_timed_out(self) -> bool:
        return set(self.states.values()) - {State.UP, State.SLOW} == {State.TIMEOUT}

    @property
    def answers(self) -> Check:
        nodes = list(self.nodes)
        return Check(nodes=nodes, entry=self.entry) if self.entry else Check(nodes=nodes)

    @property
    def errors_of_clients(self) -> list[str]:
        """Returns the errors of the entry address and the journeys, which clients see even if all nodes are up."""
        error = "" if ENTRY in self.excused else results.error_of(self.entry)
        journeys = [] if JOURNEYS in self.excused else list(self.journeys)
        return [f"{ENTRY}: {error}", *journeys] if error else journeys

    @property
    def own_problems(self) -> list[Problem]:
        """Returns the problems that no run explains."""
        return [problem for problem in self.problems if problem.part not in self.excused]

    @property
    def failing(self) -> list[NodeCheck]:
        return [
            node for node in self.nodes if node["health"] != Health.UP and node["name"] not in self.excused
        ]

    @cached_property
    def status(self) -> Status:
        status = self.status_of_checks
        if not (problems := self.own_problems) or status == Status.DOWN:
            return status
        is_stopped = status == Status.FAILING or any(problem.stops_work for problem in problems)
        return Status.FAILING if is_stopped else Status.PART

    @cached_property
    def status_of_checks(self) -> Status:
        # A fault does not worsen an earlier outage. An outage that strikes during the fault counts in full.
        ignored = () if self.is_unrelated else self.excused
        seen = {Health.UP if node["name"] in ignored else node["health"] for node in self.nodes}
        if Health.UP in seen and not self.errors_of_clients:
            return Status.UP if len(seen) == 1 else Status.PART
        return Status.FAILING if seen & {Health.UP, Health.FAILING} else Status.DOWN

    @cached_property
    def bins(self) -> list[str]:
        """Returns the keys of `Bucket.latencies` that count the nodes' response times."""
        return [str(Bucket.bin_of(took)) for node in self.nodes if (took := node.get("took")) is not None]


def _node_state(node: NodeCheck) -> State:
    if node["health"] == Health.UP:
        return State.SLOW if (node.get("took") or 0) > SLOW else State.UP
    if node["health"] == Health.FAILING:
        return State.ERRORS
    return State.TIMEOUT if node.get("timed_out") else State.DOWN
