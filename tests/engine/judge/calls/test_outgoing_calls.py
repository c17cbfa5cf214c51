"""Calls per pass and the caller's wait, from what a meter reads of a simulated caller."""

import json
from base64 import b64encode
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest

from engine.experiment import Experiment
from engine.judge.calls import outgoing_calls
from engine.judge.calls.call_log import CALL, FILE_NAME
from engine.judge.result import Fault
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.proxy.metering import meter as meters
from engine.proxy.metering.meter import Meter, Outcome
from engine.records.samples import DTYPE, Status
from engine.records.verdict import Judgement
from engine.run.live_figures import live_calls
from engine.run.live_figures.live_calls import LiveCalls
from engine.runtime.clock import NS

ZERO, START, END, OVER = 100 * NS, 103 * NS, 113 * NS, 116 * NS
FAR = 7_000 * NS  # by which the clock of the meter's host is ahead
MS = 1_000_000
GET = b"GET / HTTP/1.1\r\nUser-Agent: Go-http-client/1.1\r\n\r\n"
OK, ERROR = b"HTTP/1.1 200 OK\r\n\r\n", b"HTTP/1.1 503 No\r\n\r\n"


@dataclass
class Caller:
    """It makes one call in each of 5 passes a second. During the fault, calls get an error or no answer."""

    hangs: bool
    timeout: int = 60 * NS
    pauses: Sequence[int] = ()  # before each retry
    calls: int = 1  # of a pass, at the same time

    def events(self, due: int) -> list[tuple[int, int, bytes | None]]:
        """(time, call, what it gets) of one pass: GET is its start, None its giving up."""
        events, at = list[tuple[int, int, bytes | None]](), due + MS
        for pause in (*self.pauses, 0):
            hit = START <= at < END
            end = at + (self.timeout if hit and self.hangs else 2 * MS)
            events += [(at, at, GET), (end, at, OK if not hit else None if self.hangs else ERROR)]
            if not hit:
                break
            at = end + pause
        return events


def log_calls(directory, ended, waiting):
    """Writes one reading of another meter, at the end of the fault."""
    done, waits = (b64encode(np.array(own, CALL).tobytes()).decode() for own in (ended, waiting))
    line = {"node": "a", "to": "db", "meter": "other", "at": END, "now": END, "opened": 0, "missed": 0}
    (directory / FILE_NAME).write_text(json.dumps({**line, "ended": done, "waiting": waits}) + "\n")


@pytest.fixture
def record(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    def record(
        caller: Caller, beside: bool = False, checks: Sequence[Any] = (), slow: int = 0, **expect: Any
    ) -> tuple[CallsUnderFault, list[Judgement], LiveCalls]:
        """With `beside`, a second journey makes no calls, and is always under way during the fault.

        With `slow`, its pass takes that long, whatever the meter has seen.
        """
        due = range(ZERO, OVER, NS // 5)
        passes = [
            [
                (at, (start, call, n), data)
                for at, call, data in caller.events(start)
                for n in range(caller.calls)
            ]
            for start in due
        ]
        readings = [(at, (), b"read") for at in range(ZERO, OVER + 1, NS // 2)]
        meter, live, open = Meter(), LiveCalls(tmp_path), dict[Any, meters.Conversation]()
        for at, call, data in sorted([*(e for one in passes for e in one), *readings], key=lambda e: e[0]):
            monkeypatch.setattr(live_calls, "now_ns", lambda at=at: at)
            if not call:
                live.record("a", "db", [dict(meter.reading(at + FAR))])
            elif data == GET:
                open[call] = meter.opened(at + FAR)
                open[call].sent(at + FAR, GET)
            else:
                open[call].answered(at + FAR, data) if data else open[call].closed(at + FAR, by_caller=True)
        rows = [(start, one[-1][0] - start, 0) for start, one in zip(due, passes, strict=True)]
        rows += [(at + 100 * MS, 300 * MS if at >= START else MS, 1) for at in due if beside]
        rows += [(START, slow, 1)] if slow else []
        step = {"for": "10s", "latency": {"to": "db"}}
        document = {"name": "it", "target": "api", "steady_state": [{"probe": "tcp"}], "faults": [step]}
        run: Any = SimpleNamespace(
            directory=tmp_path,
            experiment=Experiment.from_dict({**document, "expect": expect}),
            faults=[Fault("f0", "latency", "", ("a",), "clean", "", injected_at=3.0, healing_at=13.0)],
            ns=lambda at: ZERO + int(at * NS),
            first_injection=START,
            phases=(),
            all_passes=np.array([(*row, 0, Status.OK, 0) for row in rows], DTYPE),
            samples=np.array(list(checks), DTYPE),
            journeys=[SimpleNamespace(name=name) for name in ("order", "browse")[: 1 + beside]],
            passes_begun=lambda start, end: {"order": sum(start <= at < end for at in due)},
        )
        (figures,), judgements = outgoing_calls.judge_outgoing_calls(run)
        return figures, judgements, live

    return record


@pytest.mark.parametrize("interval", [4 * NS, 800 * MS])
def test_calls_that_are_closed_late_do_not_lengthen_the_timeout(record: Any, interval: int) -> None:
    class Collected(Caller):
        def events(self, due: int) -> list[tuple[int, int, bytes | None]]:
            """Of the calls that it gave up, it closes all at once after each interval."""
            return [
                (at if data else at + -at % interval, call, data) for at, call, data in super().events(due)
            ]

    figures, _, _ = record(Collected(hangs=True, timeout=2 * NS))
    assert figures.gave_up_after == pytest.approx(2.0, rel=0.1)


def test_a_retry_storm_is_counted_exactly(record: Any) -> None:
    figures, (judgement,), _ = record(Caller(hangs=False, pauses=[MS] * 15), calls_per_pass=4)
    assert (figures.calls, figures.passes, figures.calls_per_pass) == (800, 50, 16)
    assert (figures.usual_calls_per_pass, figures.backs_off) == (1, False)
    assert [(own.journey, own.calls, own.usual) for own in figures.journeys] == [("order", 16, 1)]
    assert (judgement.verdict, judgement.headline) == (
        "violated",
        "16 calls to db per journey, without backoff (limit 4)",
    )


def test_a_growing_backlog_does_not_lower_the_calls_of_a_pass(record: Any) -> None:
    class Overloaded(Caller):
        def events(self, due: int) -> list[tuple[int, int, bytes | None]]:
            """Its one thread needs 308 ms for a pass, and gets one each 200 ms."""
            return super().events(max(due, START + (due - START) * 308 // 200))

    figures, _, _ = record(Overloaded(hangs=False, pauses=[18 * MS] * 15), beside=True)
    assert figures.journeys[0].calls == 16


def test_waits_to_connect_to_read_and_until_death_are_apart(tmp_path: Path, record: Any) -> None:
    def reading(
        at: int, ended: list[tuple[int, int, Outcome]], waiting: list[tuple[int, int, Outcome]]
    ) -> str:
        rows = ([(START + a * NS, START + b * NS, how) for a, b, how in calls] for calls in (ended, waiting))
        done, open = (b64encode(np.array(own, CALL).tobytes()).decode() for own in rows)
        line = {"node": "a", "to": "db", "meter": "other", "at": at, "now": at, "opened": 0, "missed": 0}
        return json.dumps({**line, "ended": done, "waiting": open}) + "\n"

    ended = [(0, 1, Outcome.GAVE_UP_CONNECTING), (1, 4, Outcome.GAVE_UP), (2, 7, Outcome.DIED)]
    before = reading(END - NS, ended, [(3, 9, Outcome.WAITING), (6, 9, Outcome.CONNECTING)])
    after = reading(END + NS, [(3, 11, Outcome.ANSWERED), (6, 11, Outcome.ANSWERED)], [])
    (tmp_path / FILE_NAME).write_text(before + after)
    figures, _, _ = record(Caller(hangs=False))
    assert (figures.gave_up, figures.connect_timeout, figures.read_timeout) == (2, 1, 3)
    assert (figures.died, figures.died_after, figures.first_at) == (1, 5, 3)
    assert (figures.waiting_for, figures.connecting_for) == (7, 4)


def test_an_attempt_with_the_rest_of_a_timeout_is_not_the_connect_timeout(
    tmp_path: Path, record: Any
) -> None:
    end = START + 5 * NS
    rows = [(START, end, Outcome.GAVE_UP_CONNECTING), (end, end + NS // 100, Outcome.GAVE_UP_CONNECTING)]
    log_calls(tmp_path, rows, [])
    assert record(Caller(hangs=False))[0].connect_timeout == 5


@pytest.mark.parametrize(
    ("closed", "open", "figure"),
    [
        (Outcome.GAVE_UP, Outcome.WAITING, "read_timeout"),
        (Outcome.GAVE_UP_CONNECTING, Outcome.CONNECTING, "connect_timeout"),
    ],
)
@pytest.mark.parametrize(
    ("status", "other_wait", "timeout"),
    [(Status.TIMEOUT, None, None), (Status.TIMEOUT, 8, 8), (Status.TIMEOUT, 3, 3), (Status.BAD, 8, 3)],
)
def test_the_timeout_of_a_health_check_is_not_that_of_a_proxy_which_cancels_its_call(
    tmp_path, record, closed, open, figure, status, other_wait, timeout
):
    checks = [(START + second * NS, 3 * NS, 0, 0, status, 0) for second in range(5)]
    ended = [(at + 5 * MS, at + 5 * MS + wait, closed) for at, wait, *_ in checks]
    if closed == Outcome.GAVE_UP_CONNECTING:  # the meter may see its end late
        ended[0] = (START, START + 3900 * MS, closed)
    other = START + 500 * MS
    ended += [(other, other + other_wait * NS, closed)] if other_wait else []
    waiting = [] if other_wait else [(other, END, open)]
    log_calls(tmp_path, ended, waiting)
    figures, _, _ = record(Caller(hangs=False), checks=checks, slow=(other_wait or 10) * NS)
    assert (getattr(figures, figure), figures.gave_up_after) == (timeout, timeout)


@pytest.mark.parametrize(
    ("check_ms", "waits_ms", "slow", "limit", "timeout", "verdict"),
    [
        (3000, [3000] * 5, 3 * NS, "5s", 3, "held"),  # a journey has waited as long
        (3000, [3000] * 5, 0, "5s", None, "unknown"),
        (3000, [3000] * 5, 0, "2500ms", None, "violated"),
        (3000, [3000] * 4 + [3500], 0, "5s", None, "unknown"),  # the machine has stalled once
        (2500, [3000] * 5, 0, "5s", None, "unknown"),  # the next check closes the connection
        (500, [2000] * 5, 0, "5s", None, "unknown"),  # a late request keeps it for 2 s
        (500, [1500] * 5, 0, "5s", 1.5, "held"),
        (3000, [4500] * 5, 0, "5s", 4.5, "held"),
    ],
)
def test_calls_that_end_with_their_health_checks_show_no_timeout_unless_a_journey_waits_as_long(
    tmp_path, record, check_ms, waits_ms, slow, limit, timeout, verdict
):
    checks = [(START + second * NS, check_ms * MS, 0, 0, Status.TIMEOUT, 0) for second in range(10)]
    ended = [(at, at + ms * MS, Outcome.GAVE_UP) for (at, *_), ms in zip(checks, waits_ms, strict=False)]
    waiting = [(END - NS, END, Outcome.WAITING)]
    log_calls(tmp_path, ended, waiting)
    figures, (judgement,), _ = record(Caller(hangs=False), checks=checks, slow=slow, gives_up_within=limit)
    assert (figures.read_timeout, judgement.verdict) == (timeout, verdict)
    assert (figures.gave_up, figures.canceled) == ((5, 0) if timeout else (0, 5))


def test_a_short_timeout_says_nothing_of_other_calls_that_a_health_check_has_canceled(tmp_path, record):
    checks = [(START + second * NS, 3 * NS, 0, 0, Status.TIMEOUT, 0) for second in range(5)]
    log_calls(tmp_path, [(at, at + wait, Outcome.GAVE_UP) for at, wait, *_ in checks], [])
    figures, (judgement,), _ = record(Caller(hangs=True, timeout=NS), checks=checks, gives_up_within="5s")
    assert (figures.read_timeout, figures.canceled, judgement.verdict) == (1, 5, "unknown")


def test_a_backlog_does_not_change_the_calls_of_a_pass(record: Any) -> None:
    class Stalled(Caller):
        def events(self, due: int) -> list[tuple[int, int, bytes | None]]:
            """It stalls from 2 s into the fault until 6 s, and then catches up."""
            late = START + 6 * NS + (due - START) // 10
            return super().events(late if START + 2 * NS <= due < START + 6 * NS else due)

    figures, _, _ = record(Stalled(hangs=False, pauses=[MS] * 15), beside=True)
    assert (figures.journeys[0].calls, figures.journeys[0].usual) == (16, 1)


@pytest.mark.parametrize(
    ("tries", "more", "verdict", "limit"),
    [(1, {}, "held", "≤ 30"), (6, {}, "violated", "≤ 30"), (2, {"calls_per_pass": 8}, "violated", "≤ 8")],
)
def test_a_factor_counts_from_the_usual_calls(
    record: Any, tries: int, more: Any, verdict: str, limit: str
) -> None:
    _, (judgement,), _ = record(
        Caller(hangs=False, pauses=[MS] * (tries - 1), calls=6), call_factor=5, **more
    )
    assert (judgement.verdict, judgement.expected, judgement.measured) == (verdict, limit, str(6 * tries))


@pytest.mark.parametrize("pauses", [[100 * MS, 300 * MS], [199 * MS] * 2])  # the latter meet later passes
def test_retries_after_timeouts_are_counted_although_the_fault_cuts_some_off(
    record: Any, pauses: list[int]
) -> None:
    caller = Caller(hangs=True, timeout=NS, pauses=pauses)
    figures, judgements, _ = record(caller, calls_per_pass=3, gives_up_within="1.5s")
    assert (figures.calls_per_pass, figures.gave_up_after, figures.backs_off) == (3, 1, True)
    assert figures.retry_pause == pytest.approx(0.2, abs=0.02)
    assert [judgement.verdict for judgement in judgements] == ["held", "held"]


@pytest.mark.parametrize(
    ("timeout", "limit", "verdict", "headline"),
    [
        (60, "3s", "violated", "Still waited for db after 10.00 s (limit 3 s)"),
        (5, "3s", "violated", "Waited 5.00 s for db (limit 3 s)"),
        (60, "30s", "unknown", "Timeout not tested: the fault ended after a wait of 10.00 s"),
    ],
)
def test_a_long_wait_never_passes(record: Any, timeout: int, limit: str, verdict: str, headline: str) -> None:
    _, (judgement,), _ = record(Caller(hangs=True, timeout=timeout * NS), gives_up_within=limit)
    assert (judgement.verdict, judgement.headline.replace("\xa0", " ")) == (verdict, headline)


def test_calls_that_a_meter_could_not_keep_are_not_judged(
    record: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(meters, "MAX_CALLS", 10)
    figures, (judgement,), _ = record(Caller(hangs=False, pauses=[MS] * 15), calls_per_pass=20)
    assert (figures.calls_per_pass, judgement.verdict) == (None, "unknown")


def test_an_interval_has_its_calls_and_waits(record: Any) -> None:
    figures: Any = {"passes": {"order": 5}}
    record(Caller(hangs=True, timeout=NS, pauses=[0]))[2].add_to(figures, 108 * NS, 109 * NS)
    assert figures["calls"] == [
        {
            "to": "db",
            "calls": 10,
            "per_pass": 2,
            "connections": 10,
            "wait": 1,
            "gave_up": 10,
            "gave_up_after": 1,
        }
    ]


def test_the_result_names_the_client_of_the_calls(record: Any) -> None:
    assert record(Caller(hangs=True))[0].client == "Go-http-client"
