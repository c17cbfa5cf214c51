"""When two holders of a lock are certain, and when a history can't tell. Times are in milliseconds."""

from typing import Any

import pytest

from engine.checkers.lock import Lock
from engine.clients.shared import client_choice
from engine.errors import BadInput
from engine.history import History, Op
from engine.history.detect_spec import detect
from engine.judge.histories.story import stories
from engine.parameters import build
from engine.records.calls import BUSY, COUNTER, FENCED
from engine.records.samples import Outcome
from engine.records.verdict import Judgement, Verdict
from engine.workloads import REGISTRY as WORKLOADS

OK, FAIL, INFO = Outcome
LEASE, SESSION = {"lease": 2}, {"session": True}


def op(at: int, client: int, f: str, result: Any = None, *, took: int = 1, **parts: Any) -> Op:
    parts = {"process": client, "value": {"client": client}, "outcome": OK} | parts
    return Op(at, f=f, invoked=at * 10**6, completed=(at + took) * 10**6, result=result, **parts)


def holding(client: int, start: int, end: int, terms: Any = LEASE, **release: Any) -> list[Op]:
    return [op(start, client, "acquire", terms), op(end, client, "release", **release)]


def increment(client: int, start: int, end: int, to: int, **update: Any) -> list[Op]:
    read = op(start + 5, client, "read", to - 1, key=COUNTER, value=None)
    write = op(end - 5, client, "update", key=COUNTER, value={"client": client, "to": to}, **update)
    return [*holding(client, start, end), read, write]


def final(total: int) -> Op:
    return op(9000, 9, "read", total, key=COUNTER, value=None)


def history(*ops: Op) -> History:
    return History(sorted(ops, key=lambda each: each.invoked))


def checked(*ops: Op) -> Judgement:
    return Lock().check(history(*ops))


def test_two_holders_are_shown_by_their_four_operations() -> None:
    ops = [*holding(2, 0, 50), *holding(0, 100, 400), *holding(1, 299, 500), *holding(2, 600, 700)]
    judgement = checked(*ops)
    (story,) = stories(history(*ops), judgement.findings)
    assert judgement.headline == "the lock had two holders in 1 of 4 acquisitions"
    assert [each.index for each in story.operations] == [100, 299, 400, 500]
    assert story.culprits == (299,)
    assert story.example.endswith("Clients 0 and 1 both had a valid lock for 100 ms.")
    assert detect(history(*ops)) == "lock"


SOUND = {
    "the lease ended": holding(0, 0, 5000),
    "the lease counts from the request": [op(0, 0, "acquire", LEASE, took=900), op(5000, 0, "release")],
    "the server's clock may run faster": holding(0, 505, 5000),
    "a release without an answer": holding(0, 2000, 2100, outcome=INFO, took=2000),
    "a release under a new process number": holding(0, 2000, 2100, process=4),
    "an acquire without an answer": [op(2400, 0, "acquire", outcome=INFO)],
    "a busy lock": [op(2550, 0, "acquire", outcome=FAIL, error=BUSY)],
    "a session that was lost": holding(0, 2000, 3000, SESSION, outcome=FAIL),
    "a session without an answer": holding(0, 2000, 3000, SESSION, outcome=INFO),
    "a session that never released": [op(2000, 0, "acquire", SESSION)],
    "another lock": [op(2400, 0, "acquire", LEASE, key="other")],
}


@pytest.mark.parametrize("case", SOUND)
def test_a_holder_counts_only_while_it_could_rely_on_the_lock(case: str) -> None:
    assert checked(*SOUND[case], *holding(1, 2499, 2600), *holding(2, 2700, 2800)).verdict is Verdict.HELD


@pytest.mark.parametrize(
    "first",
    [holding(0, 0, 3000, SESSION), holding(0, 2000, 3000, outcome=FAIL), [op(2000, 0, "acquire", LEASE)]],
)
def test_a_confirmed_session_and_a_running_lease_count(first: list[Op]) -> None:
    assert checked(*first, *holding(1, 2500, 2600)).verdict is Verdict.VIOLATED


def test_a_lock_that_never_changed_hands_is_not_tested() -> None:
    assert checked(*holding(0, 0, 100), *holding(0, 200, 300)).verdict is Verdict.UNKNOWN


OTHERS = [*increment(1, 2100, 2300, 1), *increment(2, 2400, 2600, 2)]


def test_a_stalled_holder_overwrites_the_updates_of_others() -> None:
    judgement = checked(*increment(0, 0, 4000, 1), *OTHERS, final(1))
    (finding,) = judgement.findings
    assert judgement.headline == "2 of 3 updates under the lock lost"
    assert [(each["process"], each["f"]) for each in finding["operations"]] == [
        (0, "read"),
        (1, "update"),
        (0, "update"),
    ]


def test_fencing_passes_only_with_the_final_count() -> None:
    ops = [*increment(0, 0, 4000, 1, outcome=FAIL, error=FENCED), *OTHERS]
    assert checked(*ops, final(2)).verdict is Verdict.HELD
    assert checked(*ops).verdict is Verdict.UNKNOWN
    assert [finding["kind"] for finding in checked(*ops, final(1)).findings] == ["missing updates"]


def test_a_stall_that_never_ended_is_not_tested() -> None:
    stalled = op(0, 0, "acquire", LEASE, value={"client": 0, "stall": 60})
    assert checked(stalled, *OTHERS, final(2)).verdict is Verdict.UNKNOWN


def test_a_lease_must_be_a_number() -> None:
    with pytest.raises(BadInput, match="operation 0: lease must be a positive number"):
        checked(*holding(0, 0, 100, {"lease": "2s"}))


@pytest.mark.parametrize(
    ("parameters", "kind", "words"),
    [
        ({"clients": 1}, "etcd", "clients: Use at least 2"),
        ({"read_from": "replicas"}, "etcd", "read_from: A lock can't"),
        ({"work": "3s"}, "etcd", "work: Use less than the lease"),
        ({"stall": "1s"}, "etcd", "stall: Use more than the lease"),
        ({"fencing": True}, "etcd", "fencing: .* Set stall too"),
        ({"stall": "4s"}, "postgres", "no lease to outlast"),
        ({}, "mariadb", "does not run on mariadb"),
    ],
)
def test_a_workload_that_could_show_nothing_is_refused(parameters: Any, kind: str, words: str) -> None:
    with pytest.raises(BadInput, match=words):
        client_choice.client_for("lock", build(WORKLOADS.get("lock"), parameters), kind)
