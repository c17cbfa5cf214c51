from engine import kinds
from engine.assessment._cluster.question import ClusterQuestion, Store
from engine.assessment.questions import Asking, Scenario, Trait
from engine.clients._usage import Volatile

DOWN = 1.0  # seconds


class AllCrash(ClusterQuestion):
    """All nodes of a store get SIGKILL at once, and are started again after 1 s.

    The store should come back with all acknowledged writes. This question needs `--allow-data-loss`, except for a
    single server that is known to keep its data on disk.
    """

    circumstance = "when all nodes of {dependency} crashed"
    order = 280
    traits = Trait.ENDS_NODE | Trait.KILLS
    endangers = (Volatile.LEADER, Volatile.ANY_NODE)

    def title(self, nodes: int, *, has_leader: bool) -> str:
        return "The server crashes" if nodes == 1 else "All nodes crash"

    def faults(self, store: Store) -> list[Scenario]:
        return [[Asking("kill", {"nodes": "all"}, DOWN, DOWN)]]

    def why_dangerous(self, store: Store) -> str:
        facts = kinds.of(store.service.kind)
        if store.is_single and (facts.durable or facts.in_memory):
            return super().why_dangerous(store)
        return "It kills the only server." if store.is_single else "It kills most or all nodes at once."
