"""The impact on users and its limits, on written checks and on real recordings."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from engine.assessment.advice.next_steps import list_next_steps
from engine.errors import BadInput
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.judge import judge
from engine.judge.headline import failed_judgements, reasons
from engine.judge.result import Result
from engine.judge.users import fault_words, user_probes
from engine.records.samples import Status
from tests.engine.journeys.test_judging import ERROR, GOOD, SLOW, TIMEOUT, Pass, between, judged
from tests.support.records import released_runs

LIMITS = {
    "impact": "slower",
    "users_p99": "<= 2s",
    "users_recover_within": "5s",
    "users_recover_after_rollback": "5s",
}
SLOW_ERROR = (Status.BAD, 3.0, 0)


def recorded(name: str, folder: Path, ending: str = "finished", **parts: Any) -> Result:
    file = released_runs.unpack(name, folder) / "experiment.json"
    file.write_text(json.dumps(json.loads(file.read_text()) | parts))
    return judge(folder, ending=ending, reason="" if ending == "finished" else "aborted by ada")


def taking(usual: float, then: float, every: int = 1) -> Callable[[float], Pass]:
    """Each `every`th pass of the first fault takes `then` seconds."""
    return lambda at: (Status.OK, then if 5 <= at < 10 and round(at * 10) % every == 0 else usual, GOOD[2])


@pytest.mark.parametrize(
    ("passes", "impact", "headline"),
    [
        (taking(0.001, 0.004), "unaffected", "Users noticed nothing while shop was paused"),
        (taking(0.01, 3, every=50), "unaffected", "Users noticed nothing"),
        (taking(0.01, 0.3, every=10), "unaffected", "Users noticed nothing"),
        (taking(0.094, 0.697), "slower", "Requests took 7 times as long while shop was paused"),
        (taking(0.01, 0.21, every=3), "slower", "Some requests took 21 times as long"),
        (taking(0.01, 2, every=10), "slower", "Some requests took 200 times as long"),
        (between(6, 6.1), "errors", "1 of 100 requests failed while shop was paused"),
        (between(5, 7), "errors", "Users got errors for 2.01 s"),
        (between(10.5, 12), "errors", "Users got errors for 1.50 s"),
        (between(20, 26, TIMEOUT), "down", "60 of 111 requests timed out while"),
    ],
)
def test_the_impact_ignores_noise_and_a_passed_run_names_it(
    tmp_path: Path, passes: Callable[[float], Pass], impact: str, headline: str
) -> None:
    result = judged(tmp_path, passes)
    assert (result.verdict, result.impact) == ("held", impact)
    assert result.headline.startswith(headline)


@pytest.mark.parametrize("passes", [lambda at: GOOD if round(at * 10) % 10 else ERROR, between(15, 16)])
def test_errors_that_no_fault_explains_are_no_impact(tmp_path: Path, passes: Callable[[float], Pass]) -> None:
    assert judged(tmp_path, passes).impact == "unaffected"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("passes", "key", "kept", "broken", "ends"),
    [
        (
            between(5, 10, SLOW),
            "impact",
            "slower",
            "unaffected",
            "Requests took 40 times as long (limit: unaffected)",
        ),
        (between(5, 7), "impact", "errors", "slower", "Users got errors for 2.01 s (limit: no errors)"),
        (between(5, 10, SLOW), "users_p99", "<= 1s", "<= 300ms", "p99 latency 400 ms (limit 300 ms)"),
        (between(5, 10, SLOW_ERROR), "users_p99", "<= 4s", "<= 2s", "requests took 3.00 s (p99 limit 2 s)"),
        (between(5, 12), "users_recover_within", "8s", "7s", "Recovery took 7.01 s (limit 7 s)"),
        (
            between(5, 12),
            "users_recover_after_rollback",
            "3s",
            "2s",
            "the outage went on for 2.01 s (limit 2 s)",
        ),
    ],
)
def test_each_limit_for_users_decides_the_verdict(
    tmp_path: Path, passes: Callable[[float], Pass], key: str, kept: str, broken: str, ends: str
) -> None:
    (other := tmp_path / "other").mkdir()
    assert judged(other, passes, expect={key: kept}).verdict == "held"
    result = judged(tmp_path, passes, expect={key: broken})
    (reason,) = reasons(result)
    assert (result.verdict, reason.endswith(ends)) == ("violated", True)
    assert result.headline.endswith(" while shop was paused")


def test_slower_users_get_the_time_from_the_first_slow_request_to_the_last_slow_answer(
    tmp_path: Path,
) -> None:
    assert judged(tmp_path, between(6, 10, SLOW)).slower_for == "slower for 4.30 s"


def test_the_slow_time_includes_a_backlog_that_outlasts_the_fault(tmp_path: Path) -> None:
    def passes(at: float) -> Pass:
        return SLOW if 6 <= at < 13 or 16 <= at < 17 else GOOD

    assert judged(tmp_path, passes).slower_for == "slower for 7.30 s"


def test_users_who_never_recover_come_first(tmp_path: Path) -> None:
    result = judged(tmp_path, between(20, 99), expect=LIMITS)
    assert result.headline.startswith("Users were still affected 15 s after the rollback")
    assert result.user_recovery.in_words == "Not recovered"


def test_a_relapse_gives_the_figure_that_its_limit_is_judged_by(tmp_path: Path) -> None:
    result = judged(tmp_path, lambda at: ERROR if 5 <= at < 6 or 9 <= at < 13 else GOOD)
    limit = next(row for row in result.expectations if row.name == "order: recovers")
    assert (result.user_recovery.in_words, limit.measured) == ("4.01 s", "4.01 s")
    assert result.user_recovery.recovered_at == 13.01


def test_beside_limits_for_users_the_target_may_be_down_for_the_whole_fault(tmp_path: Path) -> None:
    short = {"timeout": "3s", "stable": "2s"}
    assert recorded("unaffected", tmp_path, recovery=short).verdict == "violated"
    result = recorded("unaffected", tmp_path, recovery=short, expect=LIMITS)
    assert (result.verdict, result.headline) == ("held", "Users noticed nothing when cache was killed")


def test_a_killed_node_has_a_recovery_time_and_the_real_moment_of_its_return(tmp_path: Path) -> None:
    file = released_runs.unpack("unaffected", tmp_path) / "events.jsonl"
    file.write_text(re.sub(r'"own_wait": ?0.0\b', '"own_wait": 0.01', file.read_text()))
    result = judge(tmp_path)
    (node,), (fault,) = result.nodes, result.faults
    assert (node.node, node.recovered_at, fault.own_wait > 0) == ("primary", node.outages[0].end, True)
    took = node.recovered_at - fault.injected_at - fault.own_wait
    assert node.time_to_recover_from_injected == pytest.approx(took, abs=1e-4)


@pytest.mark.parametrize(("until", "failed", "recovery"), [(10.3, 3, 0.31), (15, 10, 1.01)])
def test_a_wait_for_a_supervisor_excuses_only_the_errors_that_last_until_its_end(
    tmp_path: Path, until: float, failed: int, recovery: float
) -> None:
    judged(tmp_path, between(10, until))
    events = [json.loads(line) for line in (tmp_path / "events.jsonl").read_text().splitlines()]
    next(event["data"] for event in events if event["data"].get("state") == "clean")["own_wait"] = 4.0
    (tmp_path / "events.jsonl").write_text("\n".join(map(json.dumps, events)))
    result = judge(tmp_path)
    assert (result.impact, result.users.failed) == ("errors", failed)
    assert result.users.error_time == pytest.approx(recovery, abs=0.02)


@pytest.mark.parametrize("name", ["errors", "down", "lost"])
def test_the_first_error_ends_the_time_to_detect(tmp_path: Path, name: str) -> None:
    result = recorded(name, tmp_path)
    (cause,) = (cause for cause in result.causes if cause.service == "nginx")
    after = cause.at - result.faults[0].injected_at
    assert result.user_recovery.time_to_detect == pytest.approx(after, abs=1e-4)


def test_lost_writes_come_before_users_with_a_plain_proof_and_the_setting(tmp_path: Path) -> None:
    result = recorded("lost", tmp_path, expect=LIMITS)
    assert result.headline == "54 of 90 acknowledged writes lost when cache was killed"
    assert [row.name for row in failed_judgements(result)] == ["set", "impact"]
    proof = result.checks[0].stories[0].sentences
    assert re.fullmatch(r"Write #\d+ of client \d was acknowledged at [\d.]+ s\.", proof[0])
    assert "appendonly" in list_next_steps(result, "redis", (), nodes=("primary", "replica"))[0].code


def test_errors_from_the_injection_on_last_as_long_as_the_recovery_time(tmp_path: Path) -> None:
    result = recorded("down", tmp_path)
    assert result.headline == "124 of 132 requests timed out while cache was cut off"
    assert result.users.failures_lasted == result.user_recovery.time_to_recover_from_injected
    assert result.user_recovery.in_words == "13.2 s"


def test_the_wait_for_the_first_answer_after_the_rollback_counts(tmp_path: Path) -> None:
    def late(at: float) -> Pass:
        return (Status.OK, 12 - at, GOOD[2]) if 10 <= at < 12 else GOOD

    recovery = judged(tmp_path, lambda at: ERROR if 5 <= at < 10 else late(at)).user_recovery
    assert (recovery.recovered_at, recovery.time_to_recover_from_healed) == (12, 2)


def test_an_aborted_run_has_its_impact_but_no_verdict(tmp_path: Path) -> None:
    result = recorded("down", tmp_path, "aborted", expect=LIMITS)
    assert (result.verdict, result.impact) == ("unknown", "down")


def test_without_a_fault_there_is_no_impact_to_judge(tmp_path: Path) -> None:
    recorded("slower", tmp_path, faults=[], expect={"impact": "down"})
    lines = (file := tmp_path / "events.jsonl").read_text().splitlines(keepends=True)
    file.write_text("".join(line for line in lines if json.loads(line)["kind"] != "fault"))
    result = judge(tmp_path)
    assert (result.impact, result.headline) == ("", "Impact on users not tested: no request during a fault")


@pytest.mark.parametrize(
    ("needs", "users"),
    [
        ({}, ["db"]),
        ({"shop": ["db"], "nginx": ["shop"], "worker": ["db", "nginx"]}, ["nginx"]),
        ({"shop": ["db"], "admin": ["db"], "replica": ["db"]}, ["shop", "admin"]),
        ({"shop": ["db", "admin"], "admin": ["shop"]}, ["shop", "admin"]),
        ({"nginx": ["shop"]}, ["nginx"]),
        ({"worker": ["db"], "mail": []}, ["db"]),
    ],
    ids=["alone", "chain", "two entries", "cycle", "gap in the chain", "nothing in front"],
)
def test_without_journeys_the_entry_services_stand_for_users(needs: Json, users: list[str]) -> None:
    kinds = {"worker": "worker", "replica": "tcp"}
    probes = [{"name": name, "kind": kinds.get(name, "http"), "service": name} for name in needs]
    watched = [{"name": name, "depends_on": own} for name, own in needs.items()]
    summary = {"target": "db", "probes": [{"name": "db", "kind": "tcp"}, *probes], "watched": watched}
    assert list(user_probes(summary).probes) == users


def test_a_fault_names_the_service_only_if_it_hits_every_node() -> None:
    assert fault_words("partition", "cache", ["a", "b"], 2).summary == "cache cut off"
    assert fault_words("kill", "shop", ["a", "b"], 3).clause == "when a and b were killed"
    assert fault_words("latency", "shop", ["a"], 2, "postgres").summary == "calls to postgres delayed"
    assert fault_words("clock-skew", "db", ["a", "b", "c"], 5).clause == "during clock skew on 3 nodes of db"


def test_limits_for_users_are_written_back_and_refused_where_they_mean_nothing() -> None:
    document = {"name": "x", "target": "db", "steady_state": [{"probe": "tcp"}], "expect": LIMITS}
    assert Experiment.from_dict(document).to_dict()["expect"] == LIMITS
    wrong = {"expect": {"impact": "none"}, "watch": [{"service": "shop", "expect": {"impact": "down"}}]}
    with pytest.raises(BadInput) as error:
        Experiment.from_dict(document | wrong)
    assert [problem.where for problem in error.value.problems] == ["watch.0.expect.impact", "expect.impact"]
