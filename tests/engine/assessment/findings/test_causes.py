"""Findings whose cause is easy to mistake: threads that end, errors that last, and waits on a busy machine."""

from dataclasses import replace
from typing import Any

import pytest

from engine.assessment.plan_parts import CHECK, Try
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.collectors.shared.log_lines import level_of
from engine.collectors.shared.log_reader import LogReader
from engine.judge.result import Outage, Recovery
from engine.judge.result_parts.call_result import DeadConnections
from tests.support.records.assessed import BOTH, Taken, assessed, result, shop_plan, step, tried, with_effects

Row = dict[str, Any]
PACKAGES = "/srv/.venv/lib/python3.11/site-packages"
STUCK = Taken(failing=BOTH, stuck=BOTH)


def traceback(line: int, error: str, outer: str = "", inner: str = "", function: str = "run_jobs") -> str:
    frames = [outer, f'"/srv/app.py", line {line}, in {function}', inner]
    lines = [f"  File {frame}" for frame in frames if frame]
    return "\n".join(["Traceback (most recent call last):", *lines, error])


def logged(log: str, **more: object) -> list[Row]:
    """The rows that the collector makes of the log."""
    reader = LogReader()
    usual = {
        "service": "api",
        "node": "n1",
        "fault": "f0",
        "at": 4.0,
        "last_at": 4.0,
        "count": 1,
        "new": True,
    }
    return [
        {**usual, "root": "/srv", "own": ["shop"], "text": m.text, "pattern": m.gist}
        | {"level": "error" if m.is_trace else level_of(m.text), **more}
        for m in (*reader.feed(log, 0), *reader.finish())
    ]


def changed(run: Try, **changes: Any) -> Try:
    return replace(run, result=replace(run.result, **changes))


def states(found: Report) -> dict[str, str]:
    return {each.kind: each.reason or each.state for each in found.kinds}


FLASK = f'"{PACKAGES}/flask/app.py", line 917, in dispatch_request'
ALCHEMY = f'"{PACKAGES}/sqlalchemy/engine/base.py", line 1967, in _exec_single_context'
HANDLER = logged(traceback(39, "OSError: reset", FLASK, function="export"), count=30, last_at=9.0)
UNCAUGHT = traceback(
    17, "OSError: reset", '"/usr/lib/python3.11/threading.py", line 1045, in _bootstrap_inner'
)
THREAD = f"Exception in thread Thread-1 (run_jobs):\n{UNCAUGHT}"
TASK = (
    "ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished name='{}' "
    "coro=<main.<locals>.poll() done, defined at /srv/app.py:9> exception=OSError('reset')>\n"
) + traceback(17, "OSError: reset")
JAVA = (
    'Exception in thread "jobs" java.lang.RuntimeException: reset\n'
    "\tat shop.Jobs.run(Jobs.java:17)\n\tat java.base/java.lang.Thread.run(Thread.java:840)"
)
RUBY = (
    "#<Thread:0x00007f3b2c0a1d28{} /srv/app.rb:12 run> terminated with exception (report_on_exception is true):\n"
    "/srv/app.rb:17:in `export': reset (IOError)\n\tfrom /srv/app.rb:13:in `block in start'"
)


def after_outage(logs: list[Row], *, stops: bool = True, **more: Any) -> Report:
    """Requests work again after db was down. With `stops`, no order is mailed any more."""
    plan, key = shop_plan(), "api -> db#down"
    run = tried(plan, key, {key: Taken(failing=BOTH, lost={"mailed": 9 * stops}, **more)}, "1")
    run = with_effects(run, "mailed", missing_since=9 * stops)
    return build_report(plan, [changed(run, measurements={**run.result.measurements, "logs": logs})])


@pytest.mark.parametrize(
    ("log", "name", "location"),
    [
        (THREAD, "Thread “Thread-1 (run_jobs)”", "app.py:17"),
        (f"Exception in thread jobs:\nINFO another thread\n{UNCAUGHT}", "Thread “run_jobs”", "app.py:17"),
        (TASK.format("Task-2"), "Task “poll”", "app.py:17"),
        (TASK.format("mailer"), "Task “mailer”", "app.py:17"),
        (JAVA, "Thread “jobs”", "shop/Jobs.java:17"),
        (RUBY.format("@jobs"), "Thread “jobs”", "app.rb:17"),
        (RUBY.format(""), "Thread “block in start”", "app.rb:17"),
    ],
    ids=["python", "interleaved", "task", "named task", "java", "named ruby", "ruby"],
)
def test_a_thread_that_ended_is_named_with_its_own_line(log: str, name: str, location: str) -> None:
    (found,) = after_outage([*HANDLER, *logged(log)]).defects
    assert (found.key, found.covers) == ("background-stopped:api:db", ("no-reconnect:api:db",))
    assert found.text.startswith(f"{name} of api ended while db was down. 9 of ")
    assert found.location == location
    assert "inside its background loop" in found.fix


@pytest.mark.parametrize(("log", "kind"), [(THREAD, "background-stopped"), ("", "no-reconnect")])
def test_work_that_a_full_disk_stops_gets_a_fix_for_writes(log: str, kind: str) -> None:
    disk = replace(step("api", "api", ["disk-full"]), callers=())
    plan = replace(shop_plan(), steps=(disk,))
    run = with_effects(
        tried(plan, disk.key, {disk.key: Taken(lost={"stored": 9})}, "1"), "stored", missing_since=9
    )
    run = changed(run, measurements={**run.result.measurements, "logs": logged(log)})
    (found,) = build_report(plan, [run, replace(run, run="2")]).defects
    assert (found.kind, found.fix.startswith("Make api continue after a failed write")) == (kind, True)
    assert found.text.endswith("after the disk of api had room again.")


def test_a_thread_whose_work_goes_on_is_no_defect() -> None:
    found = after_outage(logged(THREAD), stops=False)
    assert (found.defects, states(found)["background-stopped"]) == ([], "clear")


def test_a_thread_that_ended_without_any_effect_to_watch_is_not_tested() -> None:
    plan = shop_plan()
    run = changed(tried(plan, "api -> db#down", {}, "1"), measurements={"logs": logged(THREAD)})
    found = build_report(replace(plan, journeys=tuple(replace(j, effects=()) for j in plan.journeys)), [run])
    assert states(found)["background-stopped"] != "clear"
    assert any("no data check shows whether its work continues" in gap.reason for gap in found.not_tested)


def test_a_thread_for_each_request_that_keeps_failing_is_no_loop() -> None:
    assert [f.kind for f in after_outage(logged(THREAD, count=40, last_at=12.0)).defects] == ["no-reconnect"]


def test_a_process_that_exited_has_crashed() -> None:
    assert [f.kind for f in after_outage(logged(THREAD), exits=[{"status": 1}]).defects] == ["crash"]


@pytest.mark.parametrize(("level", "location"), [("CRITICAL", "app.py:17"), ("ERROR", None)])
def test_a_process_may_take_its_time_to_exit_after_a_fatal_error(level, location):
    log = logged(
        f"[{level}/MainProcess] Unrecoverable\n{traceback(17, 'OSError: reset')}", at=0.0, last_at=0.0
    )
    (found,) = after_outage(log, exits=[{"status": 1, "at": 3.0}]).defects
    assert (found.kind, found.location) == ("crash", location)


@pytest.mark.parametrize(("log", "location"), [("", None), (traceback(17, "OSError: reset"), "app.py:17")])
def test_a_handler_that_works_again_is_not_blamed_for_work_that_stopped(
    log: str, location: str | None
) -> None:
    (found,) = after_outage([*HANDLER, *logged(log)]).defects
    assert (found.kind, found.location) == ("no-reconnect", location)


def test_a_baseline_with_no_reconnect_knows_the_thread_and_both_close() -> None:
    earlier, now, fixed = after_outage([]), after_outage(logged(THREAD)), after_outage([], stops=False)
    compared = baseline.compare_with_baseline(now, earlier)
    assert ([f.new for f in compared.defects], compared.fixed) == ([False], ())
    assert [f.kind for f in baseline.compare_with_baseline(fixed, earlier).fixed] == ["no-reconnect"]
    assert [f.kind for f in baseline.compare_with_baseline(fixed, now).fixed] == ["background-stopped"]


def after_slow_start(error: str, answers_at: float = 29.0, kind: str = "postgres") -> Report:
    """The process of db starts at 9.1 s, and the run ends at 69.1 s."""
    plan = shop_plan()
    plan = replace(
        plan, services=tuple(replace(s, kind=kind) if s.name == "db" else s for s in plan.services)
    )
    run = tried(plan, "db", {"db": STUCK}, "1")
    probe = Recovery("db", "db", outages=(Outage(3.0, answers_at, answers_at - 3, 0.2),))
    logs = [
        *logged(traceback(25, "OSError: refused"), count=300, last_at=answers_at + 3),
        *logged(traceback(33, error), count=90, at=answers_at, last_at=69.0),
    ]
    run = changed(run, probes=(*run.result.probes, probe), measurements={"logs": logs})
    return build_report(plan, [run])


@pytest.mark.parametrize(
    ("error", "advice"),
    [
        ("pika.exceptions.ChannelClosedByBroker: (404, \"NOT_FOUND - no exchange 'jobs'\")", "as durable"),
        ("redis.exceptions.NoScriptError: No matching script. Please use EVAL.", "load its script again"),
        ("redis.exceptions.ResponseError: NOGROUP No such key 'jobs'", "consumer group"),
        ('psycopg.errors.InvalidSqlStatementName: prepared statement "a" does not exist', "prepare its"),
        ('psycopg.errors.UndefinedTable: relation "cart" does not exist', "re-create"),
        ("redis.exceptions.ReadOnlyError: You can't write against a read only replica.", "leader"),
        ("OSError: closed", "open new ones"),
    ],
)
def test_the_error_that_lasts_after_the_first_answer_gives_line_and_fix(error: str, advice: str) -> None:
    (found,) = after_slow_start(error, kind="redis" if error.startswith("redis") else "postgres").defects
    assert found.text.endswith("still failed 40.1 s after db was back.")
    assert (found.location, error in found.cause, advice in found.fix) == ("app.py:33", True, True)


def test_a_dependency_that_answered_only_at_the_end_proves_nothing_of_its_caller() -> None:
    found = after_slow_start("OSError: refused", answers_at=66.0)
    assert not found.defects
    assert any("db answered only 3.10 s before" in gap.reason for gap in found.not_tested)


def after_idle_reset(logs: list[Row], hits: int, connections: int = 1, longest: float = 0.01) -> Report:
    """No request fails, in two runs."""
    plan = replace(shop_plan(), steps=(step("api", "db", ["idle-reset"]),))
    runs = [tried(plan, "api -> db", {"api -> db": Taken(connections_hit=hits)}, n) for n in "12"]
    calls = (replace(runs[0].result.calls[0], connections=connections, longest_wait=longest),)
    return build_report(plan, [changed(run, calls=calls, measurements={"logs": logs}) for run in runs])


POOLED = traceback(17, "sqlalchemy.exc.InterfaceError: connection is closed", inner=ALCHEMY)
CLOSING = (
    "ERROR:sqlalchemy.pool.impl.QueuePool:Exception terminating connection\nTraceback (most recent call last):\n"
    f'  File "{PACKAGES}/sqlalchemy/pool/base.py", line 374, in _close_connection\n'
    "pg8000.exceptions.InterfaceError: network error"
)
PLAIN = traceback(17, "OSError: reset")


@pytest.mark.parametrize(("error", "is_found"), [("server closed the connection", True), ("no stock", False)])
def test_a_failed_request_with_the_error_of_a_dead_connection_needs_no_second_run(error, is_found):
    plan = replace(shop_plan(), steps=(step("api", "db", ["idle-reset"]),))
    run = tried(plan, "api -> db", {"api -> db": Taken(6, ["browse"], until=0.2, connections_hit=5)}, "1")
    run = changed(run, measurements={"logs": logged(traceback(17, f"OSError: {error}"))})
    later = [tried(plan, "api -> db", {}, n) for n in "23"]
    assert [each.kind for each in build_report(plan, [run, *later]).defects] == [
        "stale-connection"
    ] * is_found


@pytest.mark.parametrize(("log", "hits"), [(POOLED, 5), (PLAIN, 1)], ids=["pool", "shared connection"])
def test_a_loop_that_meets_the_dead_connection_before_any_request_shows_it(log: str, hits: int) -> None:
    (found,) = after_idle_reset(logged(log), hits).defects
    assert (found.key, found.location) == ("stale-connection:api:db:after-reset", "app.py:17")


@pytest.mark.parametrize(
    ("log", "hits", "connections"),
    [
        pytest.param("", 5, 5, id="checked pool"),
        pytest.param(CLOSING, 5, 5, id="a checked pool logs what it closes"),
        pytest.param(
            f"ERROR Error while validating pooled Jedis object.\n{PLAIN}", 1, 1, id="a pool's check"
        ),
        pytest.param(PLAIN, 3, 3, id="a loop with its own connection beside a checked pool"),
        pytest.param(PLAIN, 1, 60, id="a connection for each request"),
        pytest.param(f"WARNING Trying again\n{POOLED}", 5, 5, id="retry"),
        pytest.param(
            "Error: read ECONNRESET\n    at TCP.onStreamRead (node:internal/a:2:2)", 1, 1, id="notice"
        ),
    ],
)
def test_an_error_that_no_request_could_get_is_no_stale_connection(
    log: str, hits: int, connections: int
) -> None:
    assert states(after_idle_reset(logged(log), hits, connections))["stale-connection"] == "clear"


def test_a_long_call_that_the_reset_interrupted_is_no_stale_connection() -> None:
    assert after_idle_reset(logged(POOLED, at=3.2), 5).defects
    assert not after_idle_reset(logged(POOLED, at=3.2), 5, longest=2.0).defects


def test_a_missing_timeout_does_not_hide_that_idle_connections_are_checked() -> None:
    plan = replace(shop_plan(), steps=(step("api", "db", ["hanging", "half-open", "idle-reset"]),))
    waits = Taken(33, BOTH, waiting=32.8, dead=DeadConnections(2, kept_for=32.8))
    found = states(build_report(*assessed({"api -> db#hanging": waits, "api -> db#half-open": waits}, plan)))
    assert (found["no-timeout"], found["stale-connection"]) == ("found", "clear")


def after_hang(longest: float, timeout: float | None, innermost: str = "", **stack: object) -> Report:
    """A socket stays open for the whole fault."""
    plan, key = shop_plan(), "api -> db#hanging"
    run = tried(plan, key, {key: Taken(33, BOTH, timeout=timeout, waiting=32.8, users_wait=False)}, "1")
    journeys = [replace(j, faults=(replace(j.faults[0], longest=longest),)) for j in run.result.journeys]
    inner = f'"/usr/lib/python3.11/ssl.py", line 596, in {innermost}'
    stacks = logged(traceback(39, "", inner=inner), count=20, total=32, **stack) if innermost else []
    run = changed(run, journeys=tuple(journeys), measurements={"stacks": stacks})
    return build_report(plan, [run, Try(CHECK, "2", result(plan.step(CHECK), []))])


def test_a_wait_counts_only_on_an_open_call() -> None:
    assert states(after_hang(32.8, 2.0))["no-timeout"] == "found"
    assert states(after_hang(32.8, 2.0, "read"))["no-timeout"] == "found"
    assert states(after_hang(32.8, 2.0, "load_default_certs", peer="127.0.0.1:9"))["no-timeout"] == "found"
    assert states(after_hang(22.0, None))["no-timeout"] == "Seen once, not confirmed"
    for busy in (after_hang(22.0, 2.0), after_hang(32.8, 2.0, "load_default_certs")):
        assert states(busy)["no-timeout"].startswith("Needs")
        assert any(gap.reason.startswith("Timeout: ") for gap in busy.not_tested)


@pytest.mark.parametrize(
    ("key", "taken", "is_clear"),
    [
        ("api -> db#down", Taken(failing=BOTH), True),
        ("db", Taken(failing=BOTH), True),
        ("api -> db#down", Taken(1.0, BOTH, blind=True), False),
        ("api -> db#hanging", Taken(failing=BOTH, timeout=2.0, blind=True), False),
        ("queue", Taken(20.0), False),
        ("worker", Taken(), False),
    ],
    ids=["down", "killed", "too short", "hanging", "failover", "no dependency"],
)
def test_only_an_outage_that_a_health_page_could_notice_clears_it(
    key: str, taken: Taken, is_clear: bool
) -> None:
    plan = shop_plan()
    found = states(build_report(plan, [tried(plan, key, {key: taken}, "1")]))
    assert (found["blind-health-check"] == "clear") == is_clear
