"""The headline of a run explains its verdict, whatever the ending: at most 90 characters, the worst reason first."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from engine.checkers.rw_register import RwRegister
from engine.experiment import Experiment
from engine.history import History
from engine.judge.availability.recovery import Recovery as Measured
from engine.judge.expectations import clean, expectations, judge_coverage
from engine.judge.fault_effects.traffic import in_words
from engine.judge.headline import details, headline
from engine.judge.recording import Recording
from engine.judge.result import Fault, Gap, Operations, Recovery, Result
from engine.records.events import Event
from engine.records.verdict import Judgement, Verdict

HELD, VIOLATED, UNKNOWN = Verdict.HELD, Verdict.VIOLATED, Verdict.UNKNOWN
S = 10**9
NONE_LOST = Operations(acknowledged=1779, lost=0)
LOST = Operations(acknowledged=1779, lost=37)
STALE = {
    "kind": "not linearizable",
    "key": 4,
    "operations": [
        {"f": "write", "value": 1, "result": None, "completed": 1},
        {"f": "write", "value": 2, "result": None, "completed": 2},
        {"f": "read", "value": None, "result": 1, "completed": 4},
    ],
}


def recorded(*, faults: bool = True, state: str = "clean", began: bool = True, **expect: Any) -> Recording:
    """A run of 12 s on three nodes, with a fault on n2."""
    document = {
        "name": "a node is slow",
        "target": "sim",
        "targets": [{"name": "sim", "kind": "memory", "nodes": [{"name": "n2", "address": "127.0.0.1:2"}]}],
        "steady_state": [{"probe": {"memory": {}}, "tolerance": {"availability": ">= 99%"}}],
        "faults": [{"at": "0s", "for": "1s", "kill": {"nodes": "n2"}}] if faults else [],
        "recovery": {"timeout": "40s"},
        "expect": expect,
    }
    experiment = Experiment.from_dict(document)
    fault = {"id": "f0", "fault": "kill", "line": "kill n2", "nodes": ["n2"], "text": ""}
    told = [("phase", 0.0, {"phase": "preflight"})]
    if began:
        told += [("phase", 0.0, {"phase": "baseline", "ns": 0}), ("phase", 12.0, {"phase": "judging"})]
    if began and faults:
        told += [("fault", 1.0, {**fault, "state": "active"}), ("fault", 2.0, {**fault, "state": state})]
    events = [Event(n, at, kind, data) for n, (kind, at, data) in enumerate(told, 1)]
    return Recording(Path(), experiment, experiment.targets[0], events)


def line(
    run: Recording,
    verdict: Verdict,
    took: float | None = 1.05,
    operations: Operations | None = None,
    *,
    checks: list[Judgement] | None = None,
    service: str = "",
    ending: str = "finished",
    reason: str = "",
) -> str:
    """The headline of a run that was steady again `took` seconds after the fault; 0: it always was."""
    taken = None if took is None else int(took * S)
    taking = Measured(took != 0, 2_100_000_000, taken, 0, 0, longest=taken)
    judged = expectations(
        run.experiment, [taking][: len(run.faults)], {}, {}, operations, ending, checks or []
    )
    recovery = Recovery(service=service, broken=took != 0, time_to_recover_from_injected=took)
    expected = [*judged, clean(run.faults)]
    told = headline(run, recovery, operations, expected, checks or [], verdict, ending, reason)
    assert len(told) <= 90
    return told


def test_a_passed_run_says_how_the_service_took_it() -> None:
    assert line(recorded(), HELD, 1.05, NONE_LOST) == "Recovered in 1.05 s, no lost writes"
    assert line(recorded(), HELD, 0, NONE_LOST) == "Stayed in steady state, no lost writes"
    assert line(recorded(faults=False), HELD, 0) == "Stayed in steady state for 12.0 s"
    assert line(recorded(), HELD, 22, service="shop") == "shop: recovered in 22.0 s"


def test_a_failed_run_begins_with_the_worst_reason() -> None:
    assert line(recorded(state="stuck"), VIOLATED) == "Rollback failed: kill active on n2"
    assert line(recorded(), VIOLATED, None) == "Not recovered within 40 s"
    slow = recorded(recover_within="10s", detect_within="1s")
    assert line(slow, VIOLATED, 14.62) == "Recovery took 14.6 s (limit 10 s)"
    lost = [Judgement("set", VIOLATED, "", findings=[{"kind": "lost"}])]
    worst = "37 of 1,779 acknowledged writes lost when sim was killed"
    assert line(slow, VIOLATED, 14.62, LOST, checks=lost) == worst


def test_wrong_data_is_named_by_its_anomaly() -> None:
    check = Judgement("linearizable", VIOLATED, "", findings=[STALE])
    assert (
        line(recorded(), VIOLATED, checks=[check])
        == "A read returned an outdated value of key 4 (not linearizable)"
    )
    skew = replace(
        RwRegister(level="serializable").check(History([])), verdict=VIOLATED, findings=[{"kind": "G2-item"}]
    )
    assert (
        line(recorded(), VIOLATED, checks=[skew])
        == "Transactions missed each other's writes, and all committed (write skew)"
    )
    old = Judgement("staleness", VIOLATED, "", findings=[{"kind": "stale read", "stale_for": 3.2}])
    assert (
        line(recorded(max_staleness="2s"), VIOLATED, checks=[old]) == "Reads up to 3.20 s stale (limit 2 s)"
    )


def test_a_run_that_lost_a_write_and_was_then_aborted_says_so() -> None:
    lost = [Judgement("set", VIOLATED, "", findings=[{"kind": "lost"}])]
    told = line(recorded(), VIOLATED, None, LOST, checks=lost, ending="aborted", reason="Aborted by anna")
    assert told == "37 of 1,779 acknowledged writes lost (run aborted after 12.0 s)"


@pytest.mark.parametrize(
    ("ending", "reason", "expected"),
    [
        ("aborted", "Aborted by anna", "Aborted by anna after 12.0 s"),
        (
            "aborted",
            "Abort condition: availability below 20% for 5 s.",
            "Aborted after 12.0 s: availability below 20% for 5 s",
        ),
        ("halted", "Halted by anna: checkout is failing", "Halted by anna: “checkout is failing”"),
        ("failed", "The worker stopped responding.", "Run error: the worker stopped responding"),
    ],
)
def test_a_run_that_ended_early_says_why(ending: str, reason: str, expected: str) -> None:
    assert line(recorded(), UNKNOWN, ending=ending, reason=reason) == expected


def test_a_refused_run_says_that_it_did_not_start() -> None:
    reason = "3 of 3 nodes of sim unreachable: n1 at 127.0.0.1:1: refused. Start them first."
    told = line(recorded(began=False), UNKNOWN, ending="failed", reason=reason)
    assert told == "Not started: 3 of 3 nodes of sim unreachable: n1 at 127.0.0.1:1: refused"


def test_below_a_headline_that_was_cut_short_stands_the_whole_reason() -> None:
    def below(reason: str) -> str:
        told = line(recorded(began=False), UNKNOWN, ending="failed", reason=reason)
        return details(Result(headline=told, ending="failed", ending_reason=reason))

    assert below("n1 is unreachable. Start it.") == "Start it"
    long = (
        "checkout is not in steady state: checkout-1 at 10.0.0.17:8443 answered 12 of 40 checks well. Fix it"
    )
    assert below(f"{long}.") == long


def test_an_inconclusive_run_names_what_was_not_tested() -> None:
    assert line(recorded(linearizable=True), UNKNOWN) == "Linearizability not tested: needs another workload"
    unread = Judgement("set", UNKNOWN, "the set could not be read at the end")
    assert line(recorded(), UNKNOWN, checks=[unread]) == (
        "Lost writes not tested: the set could not be read at the end"
    )


def test_the_line_below_the_headline_counts_faults_expectations_and_lost_writes() -> None:
    fault = Fault("f0", "kill", "kill n2", ("n2",), "clean", "", injected_at=7.25, due_at=0.05)
    judged = (Judgement("recovers", HELD, ""), Judgement("p99", VIOLATED, ""))
    found = Result(faults=(fault,), expectations=judged, operations=NONE_LOST)
    assert details(found) == "1 fault · 1 of 2 expectations passed · 0 of 1,779 writes lost"
    checks = (Judgement("set", HELD, ""), Judgement("sessions", VIOLATED, "", counted=False))
    assert "2 of 3 expectations passed" in details(replace(found, checks=checks))
    assert details(replace(found, faults=(replace(fault, due_at=7.0),), operations=None)).startswith(
        "1 fault ·"
    )
    assert in_words(fault) == ["injected 7.20 s late: it was due at 0.05 s"]


def test_a_run_of_which_a_busy_machine_saw_too_little_is_inconclusive() -> None:
    assert judge_coverage([Gap(1.0, 3.5), Gap(5.0, 6.0)], 10.0).verdict is HELD
    found = judge_coverage([Gap(1.0, 3.0), Gap(5.0, 9.0)], 10.0)
    assert (found.verdict, found.headline) == (
        UNKNOWN,
        "Not measured: this machine was too busy for 6.00 s",
    )
