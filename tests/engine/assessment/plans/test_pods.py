"""What the rules make of liveness probes and rollouts."""

from dataclasses import replace

import pytest

from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from tests.support.records.assessed import BOTH, Taken, shop_plan, step, tried

PODS = ("n1", "n2", "n3")
KILLING = "Container api failed liveness probe, will be restarted"
EVENTS = [(pod, "Killing", KILLING) for pod in PODS] + [("n1", "Pulled", "Container image is present")]
EXITS = [
    {"node": pod, "at": 17, "back_at": 18, "status": 143, "out_of_memory": False, "how": "exited"}
    for pod in PODS
]
RESTARTED = Taken(20, BOTH, died_after=17.2, events=EVENTS, exits=EXITS)
HANGING, DEPLOY = step("api", "db", ["hanging"]), step("api", "api", ["deploy"])
PLAN = replace(shop_plan(), steps=(HANGING, DEPLOY))
ROLLOUT = {
    "signaled_at": 3,
    "stopped_at": 8,
    "lingered": [2.0, 2.0],
    "passes": 60,
    "refused": 0,
    "cut_off": [],
}


def runs(asked, taken, times=2):
    return [tried(PLAN, asked.key, {asked.key: taken}, str(run)) for run in range(times)]


def findings(asked, taken, times=2):
    return {found.kind: found for found in build_report(PLAN, runs(asked, taken, times)).findings}


def test_a_hang_that_the_kubelet_ends_names_the_probe_and_the_missing_timeout():
    found = findings(HANGING, RESTARTED, times=1)
    assert {kind: each.text for kind, each in found.items()} == {
        "liveness-restart": "All 3 pods of api were restarted while db hung: the liveness probe (GET /live) failed.",
        "no-timeout": "api waited more than 17 s for db, until api was restarted.",
    }
    evidence = found["liveness-restart"].evidence
    assert [each.text for each in evidence if each.type == "event"] == [f"Killing: {KILLING}"]


def test_the_matrix_shows_no_timeout_for_calls_that_ended_with_their_container():
    cells = (cell for cell in build_report(PLAN, runs(HANGING, RESTARTED)).matrix if cell.impact == "failed")
    assert {formats.cell_figures(cell)[0] for cell in cells} == {"waited 17.2 s, until api was restarted"}


def test_an_impatient_probe_says_nothing_about_a_timeout():
    assert set(findings(HANGING, replace(RESTARTED, died_after=4.0))) == {"liveness-restart"}


def test_a_restart_counts_without_its_event_but_needs_a_second_run():
    silent = replace(RESTARTED, events=())
    assert "liveness-restart" not in findings(HANGING, silent, times=1)
    assert "liveness-restart" in findings(HANGING, silent)


@pytest.mark.parametrize("end", [{"status": 1}, {"status": 137, "out_of_memory": True}])
def test_an_exit_that_the_kubelet_did_not_ask_for_is_a_crash(end):
    taken = Taken(6, BOTH, timeout=1.0, exits=[EXITS[0] | {"at": 1, "back_at": 2} | end])
    assert set(findings(HANGING, taken)) == {"crash"}


def test_a_fault_that_a_restart_has_ended_finds_but_closes_nothing():
    def cut(taken):
        (run,) = runs(HANGING, taken, times=1)
        faults = (replace(run.result.faults[0], untested="the restart ended it", ended_by_restart=True),)
        return [replace(run, result=replace(run.result, faults=faults))]

    found = build_report(PLAN, cut(RESTARTED)).findings
    assert {each.kind for each in found} == {"liveness-restart", "no-timeout"}
    sound = Taken(20, BOTH, timeout=1.0)
    assert all(reading.is_finding_fixed(each, PLAN, runs(HANGING, sound)) for each in found)
    assert not any(reading.is_finding_fixed(each, PLAN, cut(sound)) for each in found)


def test_a_rollout_that_loses_requests_advises_draining_and_a_hook():
    lossy = ROLLOUT | {"lingered": [0.0, 0.0], "refused": 3, "cut_off": [0]}
    (found,) = findings(DEPLOY, Taken(failing=["order"], restart=lossy), times=1).values()
    assert found.text == "4 requests failed during a rollout of api (1 cut off and 3 refused)."
    assert "preStop" in found.fix
    assert "finish its open requests" in found.fix
    assert reading.is_finding_fixed(found, PLAN, runs(DEPLOY, Taken(restart=ROLLOUT)))
    assert not reading.is_finding_fixed(
        found, PLAN, runs(DEPLOY, Taken(restart=ROLLOUT | {"lingered": [0.0, 0.0]}))
    )
