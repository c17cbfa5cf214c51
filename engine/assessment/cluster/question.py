"""The base of the questions that run under a workload on the store itself."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar, NamedTuple

from engine.assessment import questions
from engine.assessment.cluster.coordinator import Coordinator
from engine.assessment.cluster.pods import Pods, are_pods
from engine.assessment.plan_parts import Options
from engine.assessment.questions import FAILOVER, Asking, Question, Scenario
from engine.clients.usage import Usage
from engine.errors import Refused
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.target import Target
from engine.target.followers import FollowerKind

WRITES = 30  # that other nodes must acknowledge before a fault ends
MARGIN = 10  # seconds that a fault may last beyond the cluster's own timeout
WITHOUT_FAILOVER = 6  # seconds that a node is down if nothing can replace it
RECOVERY = 120  # seconds that a cluster gets at least to recover
SPLIT = 8.0  # least seconds of silence in a cluster without a leader, so that the node acts on its own
USUAL_FAILOVER = 0.6  # share of the cluster's own timeout
GROUPS = CRASHES, NETWORK, DISKS, MAINTENANCE = "Crashes", "Network", "Disks", "Maintenance"


class Store(NamedTuple):
    """The service that the questions are asked of."""

    service: Target
    has_leader: bool
    failover: (
        float | None
    )  # seconds that one may take after a crash; 0 if no manager is known, None if unknown
    detection: float | None  # the same if the leader gives no answer
    usage: Usage
    followers: tuple[FollowerKind, ...] = ()  # the kind of each, in the order in which faults choose them
    first_node: str = ""  # which test clients try first; "" if that is unknown
    pods: Pods = Pods()
    leader_name: str = ""  # "" if the nodes were not asked
    failover_command: str = ""
    coordinator: Coordinator | None = None

    @property
    def is_in_pods(self) -> bool:
        return are_pods(self.service)

    @property
    def leader(self) -> str:
        """Returns the selector for the node that takes writes: the leader, or the node that clients try first."""
        return "leader" if self.has_leader else self.first_node or "one"

    @property
    def is_single(self) -> bool:
        return len(self.service.nodes) == 1

    @property
    def has_peers(self) -> bool:
        """Returns whether the store's nodes talk to each other. Routers don't."""
        return not (self.is_single or self.usage.behind_routers)

    @property
    def recovery_timeout(self) -> int:
        """Returns the seconds to wait for recovery, which allow for a second election when a node returns."""
        return max(RECOVERY, 2 * math.ceil(max(self.failover or 0, self.detection or 0)) + MARGIN)

    def until_writes_resume(self, kind: str, parameters: Json, *, is_silent: bool = False) -> Asking:
        """Plans a fault on the leader that ends soon after another node has taken over."""
        timeout = self.detection if is_silent else self.failover
        if timeout == 0 and self.has_leader:
            return Asking(kind, parameters, WITHOUT_FAILOVER, WITHOUT_FAILOVER)
        timeout = timeout or FAILOVER
        least = SPLIT if is_silent and not self.has_leader else questions.LEAST
        until = Until(least, new_leader=self.has_leader, writes=WRITES)
        return Asking(kind, parameters, USUAL_FAILOVER * timeout, math.ceil(timeout) + MARGIN, until)

    def refuse_without_failover(self) -> None:
        if self.has_leader and self.detection == 0:
            raise Refused(
                f"No failover manager of {self.service.name} was recognized.",
                "If it has one, test this failure in an experiment. Otherwise set one up, and assess again.",
            )


@dataclass(frozen=True)
class ClusterQuestion(Question):
    """A failure of the store itself. Its workload checks the data.

    If an application can meet the same failure, the question also has `scenarios`. A subclass gives that form its name.
    """

    of_cluster: ClassVar[bool] = True
    label: ClassVar[str] = ""  # of its row, with {leader} and {follower}
    group: ClassVar[str] = CRASHES  # of its row: one of GROUPS
    is_likely: ClassVar[bool] = True  # a quick assessment asks only about the likely failures
    applies_to: ClassVar[str] = "a cluster with several nodes"  # for a user who selects it for another store
    is_opt_in: ClassVar[bool] = False  # It is asked only if the user selects it by name.
    setup: ClassVar[float] = 0.0  # seconds for each node, before the baseline and after the recovery
    is_first_in_pods: ClassVar[bool] = False  # Kubernetes restarts a container at once only the first time.

    def faults(self, store: Store) -> Sequence[Scenario]:
        """Returns the ways to ask this of a store, the best first. An empty scenario has no fault."""
        return []

    def plan_failover(self, store: Store) -> Asking:
        """Returns the single fault that the Add test page uses to ask this question about a leader."""
        (fault,), *_ = self.faults(store)
        return fault

    def is_wanted(self, options: Options) -> bool:
        """Returns whether to plan the question. An optional one is not even listed unless it was chosen."""
        return True

    def own_test(self, store: Store) -> Json:
        """Returns the experiment's keys that differ from those of other questions, such as `workload`."""
        return {}

    def title(self, nodes: int, *, has_leader: bool) -> str:
        leader, follower = ("The leader", "A follower") if has_leader else ("A node", "A node")
        return self.label.format(leader=leader, follower=follower)


def all_cluster_questions() -> dict[str, ClusterQuestion]:
    named = questions.questions_in_order().items()
    return {name: each for name, each in named if isinstance(each, ClusterQuestion) and each.of_cluster}


def ways_to_kill(*nodes: str) -> list[Json]:
    """Returns two sets of kill parameters. The first keeps the nodes down, which not every driver can do."""
    return [{"nodes": list(nodes), "keep_down": True}, {"nodes": list(nodes)}]
