"""The verdict on journeys, from recordings that are written here. The health page answers throughout."""

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from engine.formats.json_object import Json
from engine.journeys import recorded
from engine.journeys.marks import Marks
from engine.judge import judge, recording
from engine.judge.headline import reasons
from engine.judge.journey_outcomes.journey_effects import Words
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import wrong_marks
from engine.records.causes import with_same_cause
from engine.records.samples import Status, Writer

S = 10**9
END = 40  # seconds; faults are active from 5 to 10 s, and from 20 to 25 s
MARKS = Marks("cb00c0ffee", S)
Pass = tuple[Status, float, int]  # with its duration and its flags
GOOD, SLOW = (Status.OK, 0.01, recorded.ACKNOWLEDGED), (Status.OK, 0.4, recorded.ACKNOWLEDGED)
ERROR, TIMEOUT = (Status.BAD, 0.01, 0), (Status.TIMEOUT, 5.0, 0)
EVERY = [tenth / 10 for tenth in range(END * 10)]


def judged(
    folder: Path,
    passes: Callable[[float], Pass] = lambda at: GOOD,
    listed: Sequence[float] = EVERY,
    journey: Json | None = None,
    effect: Json | None = None,
    state: Json | None = None,
    early: Sequence[float] | None = None,
    kind: str = "pause",
    error: str = "status 500: no cache",
    healthy: Callable[[float], bool] = lambda at: True,
    service_kind: str = "http",
    **parts: Any,
) -> Result:
    """`listed` are the times of the passes whose marks the effect lists, and `early` those before the first fault."""
    shop = {"name": "shop", "kind": service_kind, "nodes": [{"name": "s1", "address": "127.0.0.1:1"}]}
    order = {
        "name": "order",
        "service": "shop",
        "rate": "10/s",
        "steps": [{"post": "/orders", "json": "{mark}"}],
        "effects": [{"name": "charged", "get": "/charges", **(effect or {})}],
        **(journey or {}),
    }
    document = {
        "name": "written",
        "targets": [shop],
        "steady_state": [{"probe": "http"}],
        "journeys": [order],
        "faults": [{"at": at, "for": "5s", "pause": {}} for at in ("0s", "15s")],
        "recovery": {"timeout": "15s", "stable": "2s"},
        **parts,
    }
    fault = {"fault": kind, "line": "pause", "nodes": ["s1"], "text": "", "effect": "paused"}
    events = [
        (0, "run", {"evidence": True, "probes": [{"name": "http", "request": "GET /"}]}),
        (0, "phase", {"phase": "baseline", "ns": S, "started_at": "2030-01-01T00:00:00+00:00"}),
        *(
            (start + after, "fault", {**fault, "id": id, "state": name})
            for id, start in (("f0", 5), ("f1", 20))
            for after, name in ((0, "active"), (5, "healing"), (5, "clean"))
        ),
        (END, "phase", {"phase": "judging"}),
    ]
    lines = [json.dumps({"n": n, "at": at, "kind": k, "data": d}) for n, (at, k, d) in enumerate(events, 1)]
    (folder / "events.jsonl").write_text("\n".join(lines))
    effects = [{"proven": True, "read": True, "in_time": True, "early_at": 6 * S, **(state or {})}]
    states = (
        [{"prefix": MARKS.prefix, "origin": MARKS.origin, "effects": effects}] if document["journeys"] else []
    )
    for name, content in (("experiment", document), ("target", shop), ("journeys", states)):
        (folder / f"{name}.json").write_text(json.dumps(content))
    checks, writer = (
        Writer(folder / "samples.bin"),
        Writer(folder / recorded.PASSES, folder / recorded.ERRORS),
    )
    for at in EVERY:
        status, took, flags = passes(at)
        checks.add(S + round(at * S), S // 1000, 0, 0, Status.OK if healthy(at) else Status.CONNECTION)
        writer.add(
            S + round(at * S),
            int(took * S),
            0,
            flags,
            status,
            with_same_cause(error, f"POST /orders: {error}") if status else "",
        )
    checks.close()
    writer.close()
    np.array([round(at * 1e6) for at in listed], "<i8").tofile(recorded.effect_file(folder, 0, 0))
    if early is not None:
        np.array([round(at * 1e6) for at in early], "<i8").tofile(recorded.early_file(folder, 0, 0))
    return judge(folder)


def between(start: float, end: float, then: Pass = ERROR) -> Callable[[float], Pass]:
    return lambda at: then if start <= at < end else GOOD


def test_each_fault_has_its_figures(tmp_path: Path) -> None:
    result = judged(tmp_path, lambda at: ERROR if 5 <= at < 12 else SLOW if 20 <= at < 25 else GOOD)

    assert result.headline == "Users got errors for 7.01 s while shop was paused, no lost writes"
    assert [
        (f.fault, f.impact, f.availability, f.p50, f.time_to_recover_from_healed, f.probes_stayed_up)
        for f in result.journeys[0].faults
    ] == [("f0", "failed", 0.0, None, 2.01, True), ("f1", "slower", 1.0, 0.4, 0.0, True)]
    assert (
        str(result.causes[0])
        == "Journey order (POST /orders) failed at 5.01 s, during pause: status 500: no cache"
    )
    assert result.evidence[3].measured == "1 probe and 1 journey in steady state"
    assert recording.load(tmp_path).passes_begun(S, 3 * S) == {"order": 20}


@pytest.mark.parametrize(
    ("passes", "expect", "own", "headline"),
    [
        (between(5, 10), {"availability": ">= 99%"}, {}, "order: availability 87.5% (min 99%)"),
        (between(5, 10), {"availability": ">= 99%"}, {"availability": ">= 80%"}, ""),
        (between(5, 10), {}, {"recover_within": "2s"}, "order: recovery took 5.01 s (limit 2 s)"),
        (
            between(20, 25, SLOW),
            {"p99_during_faults": "<= 100ms"},
            {},
            "order: p99 latency 400 ms during faults",
        ),
        (between(20, END), {}, {}, "order: not recovered within 15 s on POST /orders"),
        (between(1, 3), {}, {}, "order: availability 93.3% (min 99%) without an active fault"),
        (between(1, 3, (Status.TIMEOUT, 5.0, recorded.UNMEASURED)), {}, {}, ""),
    ],
)
def test_limits_apply_to_each_journey(
    tmp_path: Path, passes: Callable[[float], Pass], expect: Json, own: Json, headline: str
) -> None:
    result = judged(tmp_path, passes, journey={"expect": own}, expect=expect)
    assert result.verdict == ("violated" if headline else "held")
    assert "".join(reasons(result)[:1]).startswith(headline)


WITHOUT, TWICE = [at for at in EVERY if at not in (6.0, 19.5)], [*EVERY, 6.0, 21.0]


@pytest.mark.parametrize(
    ("passes", "listed", "times", "verdict", "headline"),
    [
        (GOOD, WITHOUT, "once", "violated", "2 of 400 orders were never charged"),
        (GOOD, WITHOUT, "at-most-once", "held", "400 of 400 orders were charged at most once"),
        (GOOD, TWICE, "once", "violated", "2 orders were charged twice"),
        (GOOD, TWICE, "at-least-once", "held", "400 of 400 orders were charged at least once"),
        (TIMEOUT, [at for at in EVERY if at != 6.0], "once", "held", "399 of 399 orders were charged once"),
        (TIMEOUT, EVERY, "once", "held", "399 of 399 orders were charged once"),
        (TIMEOUT, [*EVERY, 6.0], "once", "violated", "1 order was charged twice"),
    ],
)
def test_a_pass_that_timed_out_may_have_its_effect_or_not_but_not_twice(
    tmp_path: Path, passes: Pass, listed: list[float], times: str, verdict: str, headline: str
) -> None:
    result = judged(tmp_path, between(6, 6.1, passes), listed, effect={"times": times})
    assert (result.verdict, result.journeys[0].effects[0].headline) == (verdict, headline)


@pytest.mark.parametrize(
    ("effect", "missing", "duplicated"),
    [
        ("stored in db", "never stored in db", "stored in db twice"),
        ("shown", "never shown", "shown twice"),
        ("ledger", "not in ledger", "in ledger twice"),
    ],
)
def test_the_name_of_an_effect_fits_into_its_sentence(effect: str, missing: str, duplicated: str) -> None:
    words = Words("buy now", effect)
    assert words.missing(1, 9) == f"buy now: 1 of 9 writes was {missing}"
    assert words.duplicated(1, 9, 2) == f"buy now: 1 of 9 writes was {duplicated}"


def test_marks_have_their_times_and_their_faults(tmp_path: Path) -> None:
    result = judged(tmp_path, listed=[*WITHOUT, 21.0], journey={"name": "buy now"})

    (effect,) = result.journeys[0].effects
    assert (
        effect.headline == "buy now: 2 of 400 writes were never charged; buy now: 1 write was charged twice"
    )
    assert [(fault.lost, fault.duplicated) for fault in result.journeys[0].faults] == [(1, 0), (1, 1)]
    assert wrong_marks(result.journeys) == [
        "cb00c0ffee00005b8d80  2030-01-01T00:00:06.000+00:00 (6.00 s)  buy now, charged: lost",
        "cb00c0ffee0001298be0  2030-01-01T00:00:19.500+00:00 (19.50 s)  buy now, charged: lost",
        "cb00c0ffee0001406f40  2030-01-01T00:00:21.000+00:00 (21.00 s)  buy now, charged: 2 times",
    ]


def test_an_effect_that_may_be_lost_is_never_said_to_have_lost_nothing(tmp_path: Path) -> None:
    result = judged(tmp_path, listed=WITHOUT, effect={"times": "at-most-once"})
    assert (result.verdict, result.headline.rpartition(", ")[2]) == ("held", "no duplicate writes")


def test_lost_writes_allows_lost_marks_without_a_workload(tmp_path: Path) -> None:
    allowed = judged(tmp_path, listed=WITHOUT, expect={"lost_writes": 2})
    assert (allowed.verdict, allowed.headline.rpartition(", ")[2]) == ("held", "2 lost writes")


@pytest.mark.parametrize("state", [{"read": False}, {"in_time": False}])
def test_an_effect_that_was_not_read_in_the_end_is_inconclusive(tmp_path: Path, state: Json) -> None:
    result = judged(tmp_path, listed=WITHOUT, state={**state, "error": "connection refused"})
    assert (result.verdict, result.headline) == (
        "unknown",
        "Orders could not be counted as charged: connection refused",
    )


def test_a_fault_between_two_passes_is_inconclusive(tmp_path: Path) -> None:
    unmeasured = (Status.OK, 0.01, recorded.UNMEASURED)
    result = judged(tmp_path, lambda at: GOOD if at % 10 == 2 else unmeasured, journey={"rate": "0.1/s"})
    assert (result.verdict, result.headline) == (
        "unknown",
        "order: not tested: no request during pause. Raise the rate",
    )


def test_a_run_says_where_it_asked_only_a_health_page(tmp_path: Path) -> None:
    assert judged(tmp_path, journeys=[]).health_only == ("",)


def test_a_fault_tells_how_long_passes_waited_while_it_was_active(tmp_path: Path) -> None:
    first, second = judged(tmp_path, between(7, 8, TIMEOUT)).journeys[0].faults
    assert (first.timed_out, first.longest, second.timed_out, second.longest) == (10, 3.0, 0, 0.01)


def test_a_run_that_left_a_fault_out_does_not_pass(tmp_path: Path) -> None:
    recovery = {"timeout": "15s", "stable": "2s", "after_each": True}
    result = judged(tmp_path, recovery=recovery, faults=[{"for": "5s", "pause": {}}] * 3)
    assert ("unknown", "1 fault not injected") in [(row.verdict, row.headline) for row in result.expectations]


def test_a_missing_recovery_fails_the_run_that_it_has_cut_short(tmp_path: Path) -> None:
    recovery = {"timeout": "15s", "stable": "2s", "after_each": True}
    result = judged(tmp_path, between(20, END), recovery=recovery, faults=[{"for": "5s", "pause": {}}] * 3)
    assert [row.verdict for row in result.evidence if row.name == "recovery"] == ["violated"]


BASELINE = EVERY[:50]


@pytest.mark.parametrize(
    ("at", "early", "kind", "fault"),
    [
        (2.0, None, "pause", ""),
        (2.0, BASELINE, "latency", ""),
        (4.5, BASELINE, "latency", "f0"),
        (4.5, [*BASELINE, 4.5], "kill", ""),
        (2.0, BASELINE, "kill", "f0"),
        (2.0, None, "kill", "f0"),
        (2.0, EVERY[:10], "latency", "f0"),
    ],
)
def test_a_fault_duplicates_an_earlier_pass_only_by_its_job(
    tmp_path: Path, at: float, early: list[float] | None, kind: str, fault: str
) -> None:
    (journey,) = judged(tmp_path, listed=[*EVERY, at], early=early, kind=kind).journeys
    assert (journey.effects[0].marks[0].fault, journey.faults[0].duplicated) == (fault, bool(fault))


@pytest.mark.parametrize(
    ("absent", "fault", "vanished"),
    [([2.0], "", 0), ([], "f0", 1), ([2.0, 3.0], "f0", 0), (EVERY[20:], "f0", 0)],
)
def test_a_fault_loses_an_earlier_pass_that_had_arrived_or_may_have_waited(
    tmp_path: Path, absent: list[float], fault: str, vanished: int
) -> None:
    early = [at for at in BASELINE if at not in absent]
    (effect,) = judged(tmp_path, listed=[at for at in EVERY if at != 2.0], early=early).journeys[0].effects
    assert (effect.marks[0].fault, effect.vanished, effect.missing_since) == (fault, vanished, 0)


@pytest.mark.parametrize(
    ("shown", "state", "times", "verdict"),
    [
        (50, {"page": 50}, "once", "violated"),
        (73, {"page": 73}, "once", "violated"),
        (73, {"page": 100}, "once", "unknown"),
        (50, {"page": 50, "has_more": True}, "once", "unknown"),
        (12, {"page": 12, "prompt": True}, "once", "unknown"),
        (73, {}, "at-most-once", "unknown"),
    ],
)
def test_a_full_page_is_told_from_a_consumer_that_stopped(
    tmp_path: Path, shown: int, state: Json, times: str, verdict: str
) -> None:
    (effect,) = (
        judged(tmp_path, listed=EVERY[:shown], state=state, effect={"times": times}).journeys[0].effects
    )
    assert (effect.verdict, effect.last_found_at, effect.missing_since) == (
        verdict,
        EVERY[shown - 1],
        400 - shown,
    )


def test_a_backlog_breaks_the_promise_of_within(tmp_path: Path) -> None:
    result = judged(tmp_path, listed=EVERY[:-9], state={"arriving": True}, effect={"within": "5s"})
    assert (result.verdict, result.headline) == ("violated", "9 of 400 orders were not charged within 5 s")


def test_an_early_duplicate_may_come_from_the_reset_for_a_proxy(tmp_path: Path) -> None:
    result = judged(tmp_path, listed=[*EVERY, 0.1], faults=[{"for": "5s", "http-abort": {}}])
    assert result.journeys[0].effects[0].marks[0].fault == "own"
