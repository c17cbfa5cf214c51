"""Rule removed against traffic resumed: on readings made by hand, one every 100 ms."""

from dataclasses import replace

from engine.history import History, Op
from engine.judge.availability.readings import operation_readings
from engine.judge.fault_effects.traffic import OPERATIONS, in_words, traffic
from engine.judge.result import Fault, Traffic
from engine.records.samples import Outcome
from tests.engine.judge.availability.test_recovery import MS, made

FAULT = Fault(
    "f0", "partition", "cut n1", ("n1",), "clean", "", injected_at=0.15, healing_at=0.45, healed_at=0.48
)


def ns(at: float) -> int:
    return int(at * 1e9)


def rows(fault: Fault = FAULT, **flows: str) -> tuple[Traffic, ...]:
    return traffic(fault, {name: made(marks) for name, marks in flows.items()}, ns).traffic


def test_removed_and_resumed_are_two_times() -> None:
    (row,) = rows(n1="..xxxx....", n2="..........")
    assert row == Traffic(of="n1", stopped=True, resumed_at=0.601, after=0.121, uncertainty=0.101)
    assert in_words(replace(FAULT, traffic=(row,))) == [
        "rolled back at 0.48 s; traffic to n1 resumed 121 ms later"
    ]


def test_a_node_that_was_not_meant_and_stopped_all_the_same_is_told() -> None:
    assert [row.of for row in rows(n1="..xxxx....", n2="..xxxxx...", n3="..........")] == ["n1", "n2"]


def test_what_never_went_again_says_so() -> None:
    (row,) = rows(n1="..xxxxxx")
    assert (row.stopped, row.resumed_at, row.after, row.uncertainty) == (True, None, None, None)
    assert in_words(replace(FAULT, traffic=(row,))) == ["rolled back at 0.48 s; traffic to n1 did not resume"]


def test_what_passed_all_the_time_says_so() -> None:
    (row,) = rows(n1="..........")
    assert in_words(replace(FAULT, traffic=(row,))) == ["traffic to n1 flowed during the rollback"]


def test_an_isolated_node_that_clients_reached_was_not_tested() -> None:
    isolated = replace(FAULT, name="isolate", nodes=("n1", "n2"))
    flows = {name: made(marks) for name, marks in {"n1": "...xxx....", "n2": ".........."}.items()}
    assert traffic(isolated, flows, ns).untested == "clients still reached n2"
    assert traffic(replace(isolated, nodes=("n1",)), flows, ns).untested == ""
    assert traffic(FAULT, flows, ns).untested == "", "others may leave some traffic through"


def test_what_went_again_before_the_read_back_is_not_later_than_it() -> None:
    (row,) = rows(replace(FAULT, healing_at=0.35, healed_at=0.55), n1="..xx.....")
    assert (row.resumed_at, row.after) == (0.401, 0.0)
    assert in_words(replace(FAULT, traffic=(row,))) == [
        "traffic to n1 resumed at 0.40 s, before the rollback was verified at 0.48 s"
    ]


def test_several_that_were_passing_are_told_in_one_sentence() -> None:
    fault = replace(FAULT, nodes=("n1", "n2"))
    found = rows(fault, n1="..........", n2="..........")
    assert in_words(replace(fault, traffic=found)) == ["traffic to n1 and n2 flowed during the rollback"]


def test_a_fault_that_was_never_seen_to_be_gone_has_no_such_times() -> None:
    fault = replace(FAULT, healed_at=None)
    assert rows(fault, n1="..xxxx..") == ()
    assert in_words(fault) == []


def test_a_fault_whose_healing_nobody_told_of_counts_from_the_read_back() -> None:
    (row,) = rows(replace(FAULT, healing_at=None), n1="..xxxx....")
    assert row.after == 0.121


def test_operations_resume_with_the_first_that_is_acknowledged() -> None:
    ops = [
        Op(i, 0, "add", i, invoked=t * MS, completed=(t + 1) * MS, outcome=Outcome.OK)
        for i, t in enumerate(range(0, 200, 10))
    ]
    ops.append(Op(90, 0, "add", 90, invoked=210 * MS))
    ops += [
        Op(i, 1, "add", i, invoked=t * MS, completed=(t + 1) * MS, outcome=Outcome.OK)
        for i, t in ((91, 700), (92, 710))
    ]
    (row,) = traffic(FAULT, {OPERATIONS: operation_readings(History(ops))}, ns).traffic
    assert (row.of, row.resumed_at, row.after) == (OPERATIONS, 0.701, 0.221)
