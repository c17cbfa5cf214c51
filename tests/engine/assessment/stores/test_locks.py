"""The optional question about a lock: its plan, its row, its finding and its advice."""

from dataclasses import replace

import pytest

from engine.assessment import advice
from engine.assessment.cluster import words
from engine.assessment.commands import verification
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.judge.result import LeaderChange, Operations
from engine.judge.result_parts.lock_result import Locks
from engine.records.verdict import Judgement, Verdict
from tests.support.records.stores import driven, planned, sound, store

QUESTION = "lock-partition"
SAFE = Locks(taken=80, handovers_after_failover=20)
UNSAFE = replace(SAFE, overlaps=30, overlap_time=6.5)


def with_lock(step, locks):
    check = Judgement("lock", Verdict.HELD, "")
    if locks.overlaps:
        check = Judgement("lock", Verdict.VIOLATED, "", findings=[{"kind": "two holders"}])
    return replace(
        sound(step),
        verdict=check.verdict,
        checks=(check,),
        locks=locks,
        operations=Operations(160, 160, 0, 0),
        leader_changes=(LeaderChange(2.0, 6.0, "n1", "n2"),),
    )


def assessed(locks):
    plan = planned(locks=True, allow_data_loss=True)
    found = build_report(
        plan, driven(plan, lambda s: with_lock(s, locks) if s.asked == (QUESTION,) else sound(s))
    )
    return found, next(own for row, own in words.rows_with_cells(found.store) if row.question == QUESTION)


def test_the_question_is_neither_asked_nor_listed_unless_it_is_chosen():
    plan = planned()
    assert "lock-partition" not in str(plan.to_dict())
    assert "unsafe-lock" not in formats.as_json(build_report(plan, driven(plan)))


@pytest.mark.parametrize("service", [store(1), store(kind="mariadb")])
def test_a_store_without_a_failover_or_a_lock_says_so(service):
    assert QUESTION in [gap.question for gap in planned(service, locks=True).not_tested]


def test_two_holders_are_a_defect_that_can_be_verified():
    found, cells = assessed(UNSAFE)
    (finding,) = found.findings
    assert (finding.key, cells[0].note, cells[-1].text) == (
        "unsafe-lock:orders",
        "two holders for 6.50 s",
        "Failed",
    )
    assert finding.fix.startswith("Keep this lock in a store that needs a majority")
    options = verification.options_for(finding)
    assert [step.asked for step in planned(**vars(options)).steps] == [(QUESTION,)]


def test_one_holder_passes_and_is_not_counted_as_a_check_of_writes():
    found, cells = assessed(SAFE)
    plan = planned(allow_data_loss=True)
    without_lock = build_report(plan, driven(plan))
    assert (found.verdict, cells[0].note, cells[-1].text) == (Verdict.HELD, "one holder at a time", "Passed")
    assert words.store_headline(found) == words.store_headline(without_lock)
    assert not found.not_tested


def test_a_lock_that_no_new_leader_granted_is_not_tested():
    found, cells = assessed(replace(SAFE, handovers_after_failover=0))
    assert (found.verdict, cells[-1].text) == (Verdict.UNKNOWN, "Not tested")


def test_the_advice_follows_the_cause():
    (step,) = planned(locks=True, only=(QUESTION,)).steps
    result = with_lock(step, UNSAFE)
    killed = replace(result, faults=(replace(result.faults[0], name="kill"),), leader_changes=())
    early = replace(result, locks=replace(UNSAFE, overlaps_before_faults=1))
    assert "appendfsync always" in advice.advise_on_lock(advice.Store(killed, "redis"), alone=True).words
    assert "ended the lock early" in advice.advise_on_lock(advice.Store(early, "redis"), alone=False).words
    assert "former leader" in advice.advise_on_lock(advice.Store(result, "postgres"), alone=False).words


def test_the_lock_test_alone_has_a_headline_of_its_own():
    plan = planned(locks=True, only=(QUESTION,))
    assert "to one client at a time" in words.store_headline(
        build_report(plan, driven(plan, lambda s: with_lock(s, SAFE)))
    )
