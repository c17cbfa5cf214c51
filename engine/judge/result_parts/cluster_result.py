"""What a run with a workload shows about a replicated service. Times are seconds of the run."""

from dataclasses import dataclass
from typing import Annotated

from engine.formats.json_object import JsonObject


@dataclass(frozen=True)
class WritePause(JsonObject):
    """The longest time after the first injection in which no write was acknowledged."""

    start: float
    duration: float
    resumed: Annotated[bool, "false if writes had not resumed by the end of the run"] = True
    in_doubt: Annotated[bool, "whether a gap or an overloaded host may explain it"] = False


@dataclass(frozen=True)
class Takeover(JsonObject):
    """A fault that hit the leader of the workload's data, and the node that took over."""

    fault: Annotated[str, "its id"]
    from_: Annotated[str, "the leader when the fault began"]
    fault_lasted: float
    to: Annotated[str | None, "null if no other node became the leader before the next fault"] = None
    after: Annotated[float | None, "from the injection until that node was the leader"] = None
    took_writes: Annotated[bool, "whether the new leader acknowledged writes during the fault"] = False

    @property
    def is_late(self) -> bool:
        """Returns whether another node became the leader only after the fault had ended."""
        return self.after is not None and self.after >= self.fault_lasted


@dataclass(frozen=True)
class Replica(JsonObject):
    """One node's own copy of the workload's data at the end, compared with the leader's."""

    node: str
    state: Annotated[str, "`same` or `differs`; not compared: `behind`, `unread` or `unsupported`"]
    missing: Annotated[int, "acknowledged writes that the leader has and this node lacks"] = 0
    why: Annotated[str, "how it differs, or why it was not compared"] = ""
    caught_up_at: Annotated[float | None, "null unless it stayed behind for a while after the last write"] = (
        None
    )


@dataclass(frozen=True)
class CatchUp(JsonObject):
    """A node of the target that was behind its leader after the last fault."""

    node: str
    at: Annotated[float | None, "when it had caught up; null if it never did"] = None
    why: Annotated[str, "what it last reported, if it never caught up"] = ""


@dataclass(frozen=True)
class Shard(JsonObject):
    """A shard or partition that got test writes of its own, beside the workload."""

    name: Annotated[str, "what it has, such as `slots 0–5460` or `partition 1`"]
    leader: Annotated[str | None, "before the first fault; null if the shard took no write then"] = None
    was_hit: Annotated[bool | None, "whether that node had a fault; null if that is unknown"] = False
    acknowledged: int = 0
    lost: Annotated[int | None, "null if it was not read at the end"] = None
    failed_writes: int = 0
    pause: Annotated[WritePause | None, "null if writes continued"] = None
    error: Annotated[str, "the most frequent one of the failed writes"] = ""


@dataclass(frozen=True)
class Cluster(JsonObject):
    """What happened to writes, leaders and replicas. Null without a workload, or with a single node without shards."""

    nodes: tuple[str, ...]
    leader: Annotated[str | None, "before the first fault; null if there was no single leader"] = None
    pause: Annotated[WritePause | None, "null if writes continued"] = None
    takeovers: tuple[Takeover, ...] = ()
    failover_timeout: Annotated[
        float | None,
        "how long a failover may take by the service's settings; 0 if no manager was recognized, null if unknown",
    ] = None
    failover_setting: Annotated[str, "the setting behind that time"] = ""
    failed_writes: Annotated[int, "those with an error or without an answer, since the first injection"] = 0
    lost_on: Annotated[tuple[str, ...], "the nodes that acknowledged the lost writes"] = ()
    replicas: tuple[Replica, ...] = ()
    reads: Annotated[int, "answered reads of the workload's clients"] = 0
    stale_for: Annotated[float, "the age of the stalest read; 0 if none is known to be stale"] = 0.0
    stale_on: Annotated[tuple[str, ...], "the nodes with the stalest reads"] = ()
    read_nodes: Annotated[tuple[str, ...], "the nodes that answered reads of the workload's clients"] = ()
    write_nodes: Annotated[tuple[str, ...], "the nodes that acknowledged writes"] = ()
    unused_nodes: Annotated[tuple[str, ...], "nodes that serve these operations, but answered none"] = ()
    explanation: Annotated[str, "how the writes were lost, as a sentence; empty if that was not seen"] = ""
    lost_after_crash: Annotated[bool, "whether most lost writes were acknowledged after the last kill"] = (
        False
    )
    elections: Annotated[
        int | None, "those with a winner since the first injection, by the term; null if that is unknown"
    ] = None
    elections_in_doubt: Annotated[bool, "whether a gap or an overloaded host may explain them"] = False
    shards: tuple[Shard, ...] = ()
    why_no_shards: Annotated[str, "the error that kept the shards from getting test writes of their own"] = ""
    on_busy_host: Annotated[bool, "whether this host was overloaded, which slows the start of nodes"] = False

    def replicas_that(self, state: str) -> list[str]:
        """Returns the nodes whose copy of the data has this state, such as `same` or `differs`."""
        return [replica.node for replica in self.replicas if replica.state == state]
