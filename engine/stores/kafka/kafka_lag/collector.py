import asyncio
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import ClassVar

from engine.collectors import Collector, Entry, NodeRecording, WatchedNode
from engine.formats.json_object import Json
from engine.runtime import extras
from engine.stores.kafka import names as kafka_names
from engine.stores.kafka.client_options import kafka_cluster
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.stores.kafka.protocol import groups
from engine.target import Node, Target
from engine.wire import WireError

MAX_GROUPS = 20  # of one service
TURN = 0.5  # seconds that a poll waits; a slower round goes on in the next one
ROUND_TIMEOUT = 5.0  # seconds
RESERVE = 2**20  # bytes of the recording that are left free
MIN_STOP = 8.0  # seconds without a commit; stock clients commit every 5 s
MIN_IN_SYNC = "min.insync.replicas"


@dataclass(frozen=True)
class KafkaLag(Collector):
    """How many records each consumer group of a Kafka service was behind, and which broker coordinated it. It only reads."""

    interval: ClassVar[float] = 1.0
    paces_itself: ClassVar[bool] = True
    _follows_backlog: ClassVar[bool] = True

    @classmethod
    def applies(cls, services: Sequence[Target], others: Sequence[Target]) -> bool:
        return bool(_clusters(services, others))

    def poll(self, watched: WatchedNode) -> None:
        """Measures the lag in the node's Kafka service and in those that it depends on, once for all nodes."""
        for service in _clusters([watched.target], watched.services):
            if service.name not in watched.shared:
                watched.shared[service.name] = _Watch(watched, service)
            if watched.shared[service.name].owner is watched:
                watched.shared[service.name].poll()

    def finish(self, watched: WatchedNode) -> None:
        """Does nothing, since the last poll is recent enough."""

    def summarize(self, recording: NodeRecording) -> list[Json]:
        start = min((fault["injected_at"] for fault in recording.faults), default=0.0)
        by_group: dict[str, list[Entry]] = {}
        for entry in recording.entries:
            for group in entry.data["lags"]:
                by_group.setdefault(group, []).append(entry)
        rows = []
        for group, entries in by_group.items():
            lags = [(entry.data["lags"][group], entry.at) for entry in entries]
            peak, peak_at = max(lags, key=lambda pair: pair[0])
            before = max((lag for lag, at in lags if at < start), default=None)
            caught_up = (at for lag, at in lags if at > peak_at and lag <= (before or 0) < peak)
            rows.append(
                {
                    "group": group,
                    "before": before,
                    "peak": peak,
                    "peak_at": peak_at,
                    "caught_up_at": next(caught_up, None),
                    "last": lags[-1][0],
                    "last_at": lags[-1][1],
                    **_summarize_group(group, recording.entries),
                }
            )
        return rows


def _summarize_group(group: str, entries: Sequence[Entry]) -> Json:
    """Returns the group's coordinators, offset replicas and commit stops. Older recordings have only the lag."""
    own = [Entry(at, data["groups"][group]) for at, data in entries if group in data.get("groups", ())]
    setup = next((data for _, data in reversed(own) if "replicas" in data), {})
    moves = (
        now for before, now in pairwise([Entry(0.0, {}), *own]) if before.data.get("node") != now.data["node"]
    )
    commits = [
        (at, data["groups"][group]["committed"], data["lags"][group])
        for at, data in entries
        if group in data["lags"] and group in data.get("groups", ())
    ]
    return {
        "is_active": bool(setup.get("has_members")) or len({total for _, total, _ in commits}) > 1,
        "replicas": setup.get("replicas", []),
        "min_in_sync": setup.get("min_in_sync", 1),
        "coordinators": [{"at": at, "node": data["node"]} for at, data in moves],
        "stops": [stop for stop in _find_commit_stops(commits) if stop["end"] - stop["start"] >= MIN_STOP],
    }


def _find_commit_stops(commits: Sequence[tuple[float, int, int]]) -> Iterator[Json]:
    """Yields each period in which records waited and none was committed. `commits` has (time, sum, lag)."""
    stop: Json = {}
    for (before, earlier, _), (at, total, lag) in pairwise(commits):
        if total == earlier and lag:
            stop = {"start": stop.get("start", before), "end": at, "lag": lag, "is_over": False}
        elif stop:
            yield stop | {"end": at, "is_over": True}
            stop = {}
    if stop:
        yield stop


def _clusters(services: Sequence[Target], others: Sequence[Target]) -> list[Target]:
    needed = {name for service in services for name in service.depends_on}
    candidates = (*services, *(other for other in others if other.name in needed))
    return [service for service in candidates if service.checked_as == "kafka" and service.nodes]


class _Watch:
    """Records in the name of the service's first node."""

    def __init__(self, owner: WatchedNode, service: Target) -> None:
        extras.need("kafka")
        self.owner = owner
        self._first = replace(owner, service=service.name, node=service.nodes[0])
        self._options = service.connection.options
        self._cluster = kafka_cluster(service.for_clients().nodes)
        self._runner = owner.cleanup.enter_context(asyncio.Runner())
        owner.cleanup.callback(self._cluster.close)
        self._round: asyncio.Task[None] | None = None
        self._node = 0  # that is asked for the brokers
        self._nodes = service.nodes
        self._names: dict[int, str] = {}  # of the nodes, by the ids of their brokers
        self._offsets: dict[str, groups.Committed] = {}  # the latest of each group
        self._described: set[str] = set()  # the groups whose replicas are recorded

    def poll(self) -> None:
        if self._round is None or self._round.done():
            if self._round:
                self._round.result()  # raises what is no error of the cluster
            self._round = self._runner.get_loop().create_task(self._measure())
        self._runner.run(asyncio.wait([self._round], timeout=TURN))

    async def _measure(self) -> None:
        lags, states = dict[str, int](), dict[str, Json]()
        try:
            async with asyncio.timeout(ROUND_TIMEOUT):
                await self._read(lags, states)
        except (WireError, TimeoutError):
            self._node = (self._node + 1) % len(self._cluster.nodes)
        if states and self.owner.room() > RESERVE:
            self._first.record({"lags": lags, "groups": states})

    async def _read(self, lags: dict[str, int], states: dict[str, Json]) -> None:
        """Fills in each group's lag and state. A group has no lag while a leader or its coordinator is down."""
        cluster, coordinators = self._cluster, dict[str, int]()
        known = await cluster.metadata([kafka_names.OFFSETS], self._node)
        if not self._described:  # later, a node with a fault may never answer
            await asyncio.gather(
                *(self._identify(n) for n in self._nodes if n.name not in self._names.values())
            )
        for broker in known.brokers:
            with suppress(WireError):
                coordinators |= dict.fromkeys(await groups.list_groups(cluster, known, broker), broker)
        wanted = str(self._options.get("group", "")).split()
        for group in sorted(g for g in {*coordinators, *self._offsets} if g in wanted or not wanted)[
            :MAX_GROUPS
        ]:
            with suppress(WireError):
                if state := await self._state_of(group, coordinators.get(group), known):
                    states[group], offsets = state, self._offsets[group]
                    topics = await cluster.metadata(groups.topics_in(offsets), self._node)
                    if (lag := await groups.lag(cluster, topics, offsets)) is not None:
                        lags[group] = lag

    async def _state_of(
        self, group: str, coordinator: int | None, known: kafka_broker.Metadata
    ) -> Json | None:
        """Returns the group's coordinator and offsets. While its offsets have no leader, the last ones still hold."""
        partitions = known.topics.get(kafka_names.OFFSETS)
        partition = groups.offsets_partition(group, partitions) if partitions else None
        if coordinator is not None:
            self._offsets[group] = await groups.fetch_committed_offsets(
                self._cluster, known, coordinator, group
            )
        elif not partition or partition.leader in known.brokers:
            return None
        state: Json = {"node": self._name(coordinator), "committed": sum(self._offsets[group].values())}
        if coordinator is not None and group not in self._described:
            state |= {
                "replicas": [],
                "has_members": await groups.has_members(self._cluster, known, coordinator, group),
            }
            if (
                partition and partition.leader == coordinator
            ):  # other servers may place their groups differently
                state["replicas"] = list(map(self._name, partition.replicas))
                with suppress(kafka_broker.ServerError):  # the user may not read it
                    async with self._cluster.broker(coordinator, known) as broker:
                        settings = await broker.topic_settings(kafka_names.OFFSETS, MIN_IN_SYNC)
                    state["min_in_sync"] = int(settings.get(MIN_IN_SYNC) or 1)
            self._described.add(group)
        return state

    async def _identify(self, node: Node) -> None:
        with suppress(WireError, TimeoutError):
            async with asyncio.timeout(ROUND_TIMEOUT / 2):
                if (number := await self._cluster.id_at((node.host, node.port))) is not None:
                    self._names[number] = node.name

    def _name(self, broker: int | None) -> str:
        return "" if broker is None else self._names.get(broker, f"broker {broker}")
