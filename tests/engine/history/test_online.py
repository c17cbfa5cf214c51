"""Judging while the history grows: what is told is true of the whole, and it is told at once."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings

from engine.checkers import REGISTRY, Checker
from engine.checkers.counter import Counter
from engine.checkers.linearizable import Linearizable
from engine.checkers.queue import Queue
from engine.checkers.sessions import Sessions
from engine.checkers.set import Set
from engine.history import History, Op
from engine.history.arrow_writer import Writer
from engine.history.online import EventFeed
from engine.records.samples import Outcome
from engine.records.verdict import Verdict
from engine.run.live_figures.live_checks import LiveChecks, time_of_proof
from tests.engine.checkers.test_checkers import in_sessions
from tests.support.inputs import tiny

OK, FAIL, INFO = Outcome

KINDS: dict[str, tuple[Checker, Callable[[tiny.Pick], History]]] = {
    "registers": (Linearizable("register"), lambda pick: tiny.history(pick, tiny.register, 7, 2)),
    "registers with cas": (
        Linearizable("cas-register"),
        lambda pick: tiny.history(pick, tiny.cas_register, 7),
    ),
    "registers of two values": (
        Linearizable("cas-register"),
        lambda pick: tiny.history(pick, tiny.repeating, 7),
    ),
    "texts": (Linearizable("kv"), lambda pick: tiny.history(pick, tiny.kv, 7)),
    "sets": (Set(), lambda pick: tiny.mostly_legal(pick, tiny.legal_set)),
    "queues": (Queue(), lambda pick: tiny.mostly_legal(pick, tiny.legal_queue)),
    "sums": (Counter(), lambda pick: tiny.mostly_legal(pick, tiny.legal_counter)),
    "sessions": (Sessions(), in_sessions),
}


def told(checker: Checker, history: History) -> list[dict[str, Any]]:
    watcher = checker.live()
    assert watcher
    return EventFeed(watcher).columns(history.columns)


@pytest.mark.slow
@pytest.mark.parametrize(("checker", "make"), KINDS.values(), ids=KINDS)
def test_what_is_told_is_what_the_verdict_will_be(checker: Checker, make: Any) -> None:
    caught = violated = 0
    for seed in range(600):
        history = make(tiny.from_seed(seed))
        findings = told(checker, history)
        verdict = checker.check(history).verdict
        assert verdict is Verdict.VIOLATED or not findings, seed
        caught += bool(findings)
        violated += verdict is Verdict.VIOLATED
    assert caught > 5
    assert violated > 5


@pytest.mark.slow
@settings(max_examples=100, deadline=None)
@given(pick=tiny.picks())
def test_registers_of_unique_values_are_judged_as_at_the_end(pick: tiny.Pick) -> None:
    history = tiny.history(pick, tiny.register, 7, 2)
    if any(op.outcome is OK for op in history.ops):
        verdict = Linearizable("register").check(history).verdict
        assert bool(told(Linearizable("register"), history)) is (verdict is Verdict.VIOLATED)


def test_long_histories_are_judged_as_at_the_end_and_little_is_kept() -> None:
    """Values go out of memory and come back, wrongly, long after."""
    for seed in range(20):
        pick = tiny.from_seed(seed)
        ops, value = list[Op](), None
        for i in range(400):
            start, end = 10 * i - pick(30), 10 * i + pick(30)
            f = ("read", "write")[pick(2)]
            value = i if f == "write" else value
            ops.append(
                Op(
                    2 * i,
                    i,
                    f,
                    value if f == "write" else None,
                    key="a",
                    invoked=start,
                    completed=end,
                    outcome=OK,
                    result=value,
                )
            )
        if seed % 2:
            written = [op.value for op in ops if op.f == "write"]
            reads = [op for op in ops if op.f == "read"]
            reads[-1 - pick(100)].result = written[pick(len(written))]
        history = History(sorted(ops, key=lambda op: op.invoked))
        checker: Any = Linearizable("register").live()
        findings = EventFeed(checker).columns(history.columns)
        assert bool(findings) is (Linearizable("register").check(history).verdict is Verdict.VIOLATED)
        assert len(checker._registers["a"].zones) < 20


def test_it_is_told_with_the_answer_that_makes_it_certain() -> None:
    write = {"process": 0, "f": "write", "value": 1}
    look = {"process": 1, "f": "read", "value": None}
    checker = Linearizable("register").live()
    assert checker
    live = EventFeed(checker)
    assert live.feed([{**write, "type": "invoke", "time": 1}, {**write, "type": "ok", "time": 2}]) == []
    assert live.feed([{**look, "type": "invoke", "time": 3}, {**look, "type": "ok", "time": 4}]) == []
    (finding,) = live.feed([{**look, "type": "invoke", "time": 5}])
    assert [op["f"] for op in finding["operations"]] == ["write", "read"]


def test_times_that_run_backwards_are_left_to_the_end() -> None:
    ops = [
        Op(0, 0, "write", 1, invoked=0, completed=1, outcome=OK, result=1),
        Op(2, 1, "read", None, invoked=3, completed=4, outcome=OK, result=7),
    ]
    checker = Linearizable("register").live()
    assert checker
    live = EventFeed(checker)
    live.feed([{"process": 5, "type": "invoke", "f": "read", "value": None, "time": 9}])
    assert live.columns(History([replace(op) for op in ops]).columns) == []


def test_a_run_tells_of_the_first_violation_while_its_history_grows(tmp_path: Path) -> None:
    path = tmp_path / "history.arrows"
    alarm = LiveChecks({"linearizable": Linearizable("register"), "bank": REGISTRY.get("bank")()}, path)
    assert alarm.first_violation() is None  # nothing is written yet
    writer = Writer(path)
    begun, _ = writer.invoke(0, "write", None, 1, 0)
    writer.end(begun, OK, 1)
    begun, _ = writer.invoke(0, "read", None, None, 0)
    ended = writer.end(begun, OK, None)
    writer.close()
    assert alarm.first_violation() is None  # what comes at the same time would be concurrent
    violation = alarm.first_violation(final=True)
    assert violation
    assert (violation[0], time_of_proof(violation[1]), alarm.first_violation()) == (
        "linearizable",
        ended,
        None,
    )
