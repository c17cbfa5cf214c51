"""How two copies of a workload's data differ, and how many acknowledged writes one of them lacks."""

from typing import Any, NamedTuple, NotRequired, TypedDict

from engine.formats.text import count
from engine.records.calls import Call
from engine.records.samples import Outcome
from engine.records.updated_keys import NEW_VALUE
from engine.run.child_processes.test_clients import without_side_values
from engine.workloads import Workload

KEYS_PER_READ = 50  # etcd allows 128 operations in a transaction by default
Contents = dict[str | None, Any]  # the values by key; a set or queue has the key None


class ReplicaState(TypedDict):
    """See `engine.judge.result_parts.cluster_result.Replica`."""

    node: str
    state: str
    missing: int
    why: str
    caught_up_ns: NotRequired[int]  # monotonic; only if it was behind for a while after the last write


class Difference(NamedTuple):
    missing: int  # acknowledged writes; 0 for counters and accounts, whose values don't name their writes
    why: str


def contents_of(call: Call, answer: Any) -> Contents:
    """Returns the part of the data that the answer to a read shows, by key."""
    if call.f == "txn":
        return {key: value or None for _, key, value in answer}
    if call.key is None and isinstance(answer, dict):
        return answer
    return {call.key: without_side_values(answer)}


class Ledger:
    """What a comparison must know of the run's operations."""

    def __init__(self, workload: Workload) -> None:
        self.workload = workload
        self._transaction_keys: set[str] = set()
        self._updated_keys: set[str] = set()  # beside a set
        self._unacknowledged: set[tuple[str | None, str]] = set()  # key and value

    def record(self, call: Call, outcome: Outcome) -> None:
        if call.f == "txn":
            writes = [(key, value) for f, key, value in call.value if f != "r"]
            self._transaction_keys.update(key for key, _ in writes)
        else:
            writes = [(call.key, call.value[1] if call.f == "cas" else call.value)]
        if self.workload.keeps == "set" and call.f == "write":
            self._updated_keys.add(str(call.key))
        if outcome is not Outcome.OK:
            self._unacknowledged.update((key, str(value)) for key, value in writes)

    def final_calls(self) -> list[Call]:
        """Returns the workload's own final calls, and a read of each key that was updated beside a set."""
        return self.workload.final_calls() + [Call("read", None, key) for key in sorted(self._updated_keys)]

    def reads(self) -> list[Call]:
        """Returns the calls that together read all the data."""
        steps = [["r", key, None] for key in sorted(self._transaction_keys)]
        batches = [steps[start : start + KEYS_PER_READ] for start in range(0, len(steps), KEYS_PER_READ)]
        return self.final_calls() or [Call("txn", batch) for batch in batches]

    def difference(self, leader: Contents, replica: Contents) -> Difference | None:
        if leader == replica:
            return None
        if self.workload.keeps == "set":
            return self._compare_sets(leader, replica)
        if self.workload.keeps == "queue":
            return self._compare_queues(leader.get(None) or [], replica.get(None) or [])
        keys = leader.keys() | replica.keys()
        differing = [key for key in keys if leader.get(key) != replica.get(key)]
        if not differing:
            return None
        missing = sum(self._count_missing_writes(key, leader.get(key), replica.get(key)) for key in differing)
        return Difference(
            missing, f"it differs from the leader in {len(differing):,} of {count(len(keys), 'key')}"
        )

    def _compare_sets(self, leader: Contents, replica: Contents) -> Difference | None:
        expected, found = set(leader.get(None) or ()), set(replica.get(None) or ())
        lacking, surplus = expected - found, found - expected
        differing = [key for key in self._updated_keys if leader.get(key) != replica.get(key)]
        parts = []
        if lacking:
            parts.append(f"lacks {count(len(lacking), 'element')} that the leader has")
        if surplus:
            parts.append(f"has {count(len(surplus), 'element')} that the leader lacks")
        if differing:
            parts.append(f"differs from the leader in {count(len(differing), 'updated key')}")
        missing = self._count_acknowledged(None, lacking)
        missing += sum(self._count_acknowledged(key, {leader.get(key)} & {NEW_VALUE}) for key in differing)
        return Difference(missing, f"it {' and '.join(parts)}") if parts else None

    def _compare_queues(self, leader: list[Any], replica: list[Any]) -> Difference | None:
        """Reports only messages that the replica lacks, since a drained queue can't be reread to check extra ones."""
        missing = self._count_acknowledged(None, set(leader).difference(replica))
        return (
            Difference(missing, f"it lacks {count(missing, 'message')} that the leader has")
            if missing
            else None
        )

    def _count_missing_writes(self, key: str | None, leader: Any, replica: Any) -> int:
        """Counts the acknowledged writes to `key` that the leader's value shows and the replica's lacks."""
        match self.workload.keeps:
            case "list-append":
                return self._count_acknowledged(key, set(leader or ()).difference(replica or ()))
            case "kv":
                return self._count_acknowledged(key, _appended_values(leader) - _appended_values(replica))
            case "register" | "cas-register" | "rw-register" if isinstance(leader, int):
                has_later_write = isinstance(replica, int) and replica > leader
                return 0 if has_later_write else self._count_acknowledged(key, {leader})
        return 0

    def _count_acknowledged(self, key: str | None, values: set[Any]) -> int:
        return sum((key, str(value)) not in self._unacknowledged for value in values)


def _appended_values(text: str | None) -> set[str]:
    """Returns the values that were put and appended to make this text."""
    return {f"{piece};" for piece in (text or "").split(";") if piece}
