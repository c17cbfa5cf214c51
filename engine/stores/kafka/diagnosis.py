"""Tells from a result whether Kafka's consumer groups stopped, and whether the cluster's set-up was the cause. Pure."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from engine import kinds
from engine.assessment.advice import Store
from engine.assessment.advice.diagnosis import Weakness
from engine.faults import FaultTrait
from engine.formats import text
from engine.formats.json_object import Json
from engine.inspection.placement import Quorum
from engine.judge.result import Fault, Result
from engine.stores.kafka import names as kafka_names
from engine.stores.kafka.controllers import read_quorum

KIND = "kafka"
TAKES_DOWN = FaultTrait.ABSENT  # unlike a rolling restart, such a fault has all its nodes down at once
FAILOVER = kinds.facts_of(KIND).failover.seconds  # that a sound cluster may need to replace a broker
ENOUGH = 3  # replicas or controllers, to outlast the loss of one
LOST_QUORUM = "Lost quorum"
STOPPED_GROUP = "Consumer group stopped"


@dataclass(frozen=True)
class Outage:
    """The brokers of one service that were down together, from the moment at which `fault` began."""

    result: Result
    fault: Fault

    @property
    def service(self) -> str:
        return self.fault.service or self.result.target

    @property
    def faults(self) -> list[Fault]:
        own = (each for each in self.result.faults if each.service == self.fault.service)
        start = self.fault.injected_at
        return [f for f in own if f.has(TAKES_DOWN) and f.injected_at <= start <= _end_of(f)]

    @property
    def down(self) -> set[str]:
        return {node for fault in self.faults for node in fault.nodes}

    @property
    def groups(self) -> list[Json]:
        """Returns the measurements of the service's active consumer groups, the furthest behind first."""
        rows = self.result.measurements.get("kafka-lag", ())
        own = (row for row in rows if row["service"] == self.service and row.get("is_active"))
        return sorted(own, key=lambda row: -row["peak"])

    @property
    def without_coordinator(self) -> list[Json]:
        """Returns the consumer groups whose coordinator was among the brokers that were down."""
        return [row for row in self.groups if _coordinator(row, self.fault.injected_at) in self.down]

    def stop_of(self, group: Json) -> Json | None:
        """Returns the longest time without a commit that overlaps the fault."""
        start, end = self.fault.injected_at, _end_of(self.fault)
        stops = (each for each in group["stops"] if each["start"] <= end and start < each["end"])
        return max(stops, key=lambda each: each["end"] - each["start"], default=None)

    def lag_sentence(self, groups: Sequence[Json] = ()) -> str:
        """Returns how far the worst of the groups fell behind, or "" if none stopped."""
        for group in groups or self.groups:
            if stop := self.stop_of(group):
                lasted = (
                    f"{'' if stop['is_over'] else 'at least '}{text.seconds(stop['end'] - stop['start'])}"
                )
                behind = text.count(stop["lag"], "record")
                return f"Group {group['group']} committed nothing for {lasted} and fell {behind} behind"
        return ""

    # The quorum of the controllers

    @property
    def _quorum(self) -> Quorum:
        return read_quorum(self._setting)

    @property
    def controllers(self) -> tuple[str, ...]:
        """Returns the names of the brokers that are also controllers."""
        return self._quorum.voters

    @property
    def _voters(self) -> int:
        return self._quorum.size

    @property
    def has_quorum(self) -> bool:
        lost = self.down.intersection(self.controllers)
        return not lost or 2 * len(lost) < self._voters

    def lost_quorum(self) -> Weakness | None:
        """Returns a finding if the controllers lost their quorum while some broker was up, or else None."""
        if self.has_quorum or self._are_all_down:
            return None
        lost = sorted(self.down.intersection(self.controllers))
        racks = {self._setting(kafka_names.RACK).get(node, "") for node in lost}
        rack = racks.pop() if len(racks) == 1 and len(lost) > 1 else ""
        share = (
            f"{len(lost)} of its {self._voters} controllers" if self._voters > 1 else "its only controller"
        )
        place = f"are in {rack}" if rack else f"{'were' if lost[1:] else 'was'} down"
        sentence = f"The quorum of {self.service} was lost: {share} {place} ({text.join(lost)})"
        if self._voters < ENOUGH:
            fix = f"Run three controllers for {self.service}, each on its own host."
        else:
            fix = (
                f"Spread the controllers and brokers of {self.service} over three zones, so that no zone has a majority. "
                f"To outlast the loss of any {text.count(len(lost), 'controller')}, run {2 * len(lost) + 1}."
            )
        sentences = ". ".join(filter(None, (sentence, self.lag_sentence())))
        return Weakness("lost-quorum", self.service, LOST_QUORUM, sentences, fix)

    # The replicas of a group's offsets

    def can_commit(self, group: Json) -> bool:
        """Returns whether enough replicas of the group's offsets were up. Kafka needs at most all of them."""
        replicas = set(group["replicas"])
        return len(replicas - self.down) >= min(int(group["min_in_sync"]), len(replicas))

    def lost_offsets(self) -> Weakness | None:
        """Returns a finding if a group stopped for lack of offset replicas. Ignores short and total outages."""
        if self._are_all_down or _end_of(self.fault) - self.fault.injected_at <= FAILOVER:
            return None
        stopped = [group for group in self.groups if not self.can_commit(group) and self.stop_of(group)]
        if not stopped:
            return None
        replicas, needed = stopped[0]["replicas"], stopped[0]["min_in_sync"]
        copies = f"{text.count(len(replicas), 'replica')}, on {text.join(replicas)}"
        cause = f"The group's partition of {kafka_names.OFFSETS} has {copies}"
        if set(replicas) - self.down:
            cause += f", and a commit needs {min(needed, len(replicas))} in sync"
        sentences = f"{self.lag_sentence(stopped)}. {cause}"
        return Weakness(
            "stopped-group", self.service, STOPPED_GROUP, sentences, self._advise_on_offsets(replicas, needed)
        )

    def _advise_on_offsets(self, replicas: Sequence[str], needed: int) -> str:
        if len(replicas) < ENOUGH:
            fix = f"Give each partition of `{kafka_names.OFFSETS}` three replicas, with `kafka-reassign-partitions.sh`."
            if low := [
                value for value in self._setting(kafka_names.OFFSETS_REPLICAS).values() if int(value) < ENOUGH
            ]:
                fix += f" Also set `{kafka_names.OFFSETS_REPLICAS}=3` (now `{low[0]}`),"
                fix += " which applies only when Kafka creates that topic."
            return fix
        if needed >= len(replicas):
            return f"Set `min.insync.replicas={len(replicas) - 1}` (now `{needed}`) for the topic `{kafka_names.OFFSETS}`."
        return f"Place the replicas of `{kafka_names.OFFSETS}` on brokers that don't fail together, such as in three zones."

    @property
    def _are_all_down(self) -> bool:
        return self.down >= self._setting(kafka_names.ROLES).keys()

    def _setting(self, name: str) -> dict[str, str]:
        rows = Store(self.result, KIND, self.service).values(name)
        return {node: row.value for row in rows for node in row.nodes}


def outages(result: Result) -> Iterator[Outage]:
    return (Outage(result, fault) for fault in result.faults if fault.has(TAKES_DOWN))


def find_weakness(result: Result) -> Weakness | None:
    """Returns the weakness that stopped Kafka, if any. A lost quorum comes first, as it prevents any failover."""
    of_quorum = (outage.lost_quorum() for outage in outages(result))
    of_offsets = (outage.lost_offsets() for outage in outages(result))
    return next(filter(None, (*of_quorum, *of_offsets)), None)


def describe_lag(result: Result, fault: Fault) -> str:
    """Describes how long a consumer group stopped under this fault, without a period, or returns ""."""
    rows = [row for row in result.measurements.get("kafka-lag", ()) if row.get("is_active")]
    return Outage(result, fault).lag_sentence(sorted(rows, key=lambda row: -row["peak"]))


def clears_consumers(result: Result, fault: Fault) -> bool:
    """Returns whether the consumers are blameless: the cluster blocked them, or all have resumed."""
    outage = Outage(result, fault)
    stops = list(filter(None, map(outage.stop_of, outage.groups)))
    have_resumed = bool(stops) and all(stop["is_over"] for stop in stops)
    return have_resumed or bool(outage.lost_quorum() or outage.lost_offsets())


def advise_on_dead_consumer(result: Result, fault: Fault) -> str:
    """Returns advice on consumer timeouts, which chaosboard can't read, if a group stopped. Else ""."""
    if not describe_lag(result, fault):
        return ""
    return (
        f"Check that {result.target} sets `session.timeout.ms=6000` and `heartbeat.interval.ms=2000`. "
        "Kafka reassigns the partitions of a dead consumer only after that timeout, by default 45 s. "
        "Cost: a short stall can cause a needless rebalance. "
        "With `group.protocol=consumer`, set the group's `consumer.session.timeout.ms` instead."
    )


def _end_of(fault: Fault) -> float:
    return fault.ended_at or fault.healed_at or math.inf


def _coordinator(group: Json, at: float) -> str:
    earlier = [each["node"] for each in group["coordinators"] if each["at"] <= at]
    return earlier[-1] if earlier else ""
