"""Whole runs with journeys. The faults are simulated: each test breaks the application itself, behind its health page."""

import json
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from engine import judge
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.journeys import recorded
from engine.judge.result import Result
from engine.records import events, samples
from engine.run import runner
from engine.run.commands.run_command import _print_findings
from engine.runtime.clock import now_ns
from tests.engine.journeys.application import JOURNEY, STORED, Answer, Application, Asked, serving
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
ORDER = {**JOURNEY, "rate": "20/s"}
PROBE = {"probe": "tcp", "every": "200ms"}  # the kernel answers it, also while the test stalls


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    yield tmp_path
    end_warden(tmp_path)


def perform(
    folder: Path,
    app: Application,
    on: dict[str, Callable[[], object]] | None = None,
    stop: Callable[[], str] = lambda: "",
    **parts: Any,
) -> Result:
    """`on` has what to do at each state of the fault, and at the beginning of each phase."""

    def emit(batch: list[events.Event]) -> None:
        for event in batch:
            (on or {}).get(event.data.get("state") or event.data.get("phase", ""), lambda: None)()

    document = {
        "name": "journeys",
        "targets": [app.service(driver={"memory": {}}).to_dict()],
        "steady_state": [PROBE],
        "baseline": "300ms",
        "faults": [{"for": "300ms", "pause": {"nodes": "all"}}],
        "recovery": {"timeout": "100s", "stable": "500ms"},
        **parts,
    }
    experiment = Experiment.from_dict(document)
    target = experiment.targets[0]
    return runner.run(
        experiment, target, directory=folder / "run", state=folder, emit=emit, stop=stop, run_id="r1"
    )


def wait_for_failures(folder: Path) -> None:
    """Returns when three more passes have failed. In a listener, it holds the run in its state until then."""
    since = now_ns()

    def failed() -> int:
        passes = recorded.measured_passes(samples.load(folder / "run" / recorded.PASSES))
        return int(((passes["scheduled"] > since) & (passes["status"] != samples.Status.OK)).sum())

    until(lambda: failed() >= 3)


def told(folder: Path, kind: str) -> list[Json]:
    return [event.data for event in events.read(folder / "run" / "events.jsonl") if event.kind == kind]


def test_the_journey_of_a_dependent_runs_without_any_setup_and_leaves_no_secret(
    folder: Path, app: Application
) -> None:
    with serving() as cache:
        shop = app.service(depends_on=["cache"], journeys=[ORDER]).to_dict()
        targets = [cache.service("cache", driver={"memory": {}}).to_dict(), shop]
        result = perform(folder, app, targets=targets, watch=[], expect={"availability": ">= 99%"})

    rows = {row.name: row.verdict for row in result.expectations if row.name.startswith("order: ")}
    assert set(rows.values()) == {"held"}, result.headline
    assert {"order: recovers", "order: availability", "order: effect stored"} < set(rows)
    ((effect,),) = (journey.effects for journey in result.journeys)
    assert effect.acknowledged == effect.found == len(app.orders) == len(set(app.orders))
    assert app.lines.count("POST /login") == 4
    assert (result.journeys[0].service, result.health_only) == ("shop", ())
    assert told(folder, "run")[0]["probes"][-1]["request"] == "POST /orders, GET /orders/{id}"
    assert sum(interval["probes"]["order"]["good"] for interval in told(folder, "interval")) > 0
    assert judge.judge(folder / "run") == result == Result.from_dict(json.loads(json.dumps(result.to_dict())))
    stored = b"".join(file.read_bytes() for file in (folder / "run").iterdir())
    assert b"p4ss" not in stored
    assert b"t0ken" not in stored


def test_lost_and_duplicated_marks_are_those_of_the_applications_ledger(
    folder: Path, app: Application, capsys: pytest.CaptureFixture[str]
) -> None:
    ledger: dict[str, list[str]] = {"lost": [], "duplicated": []}

    def order(asked: Asked) -> Answer:
        with app.lock:
            answer = app.shop(asked)
            if len(ledger["duplicated"]) < 2:
                ledger["duplicated"].append(app.orders[-1])
                app.orders.append(app.orders[-1])
            elif not ledger["lost"]:
                ledger["lost"].append(app.orders.pop())
            return answer

    def miscount() -> None:
        app.routes["POST /orders"] = order
        until(lambda: ledger["lost"])

    journey = {**ORDER, "effects": [{**STORED, "name": "charged", "within": "100ms"}]}
    result = perform(folder, app, {"active": miscount}, journeys=[journey])

    (effect,) = result.journeys[0].effects
    total = app.lines.count("POST /orders")
    assert result.verdict == "violated"
    assert effect.headline == f"1 of {total} orders was never charged; 2 orders were charged twice"
    assert result.headline.startswith(f"1 of {total} orders was never charged")
    assert {kind: [m.mark for m in effect.marks if m.kind == kind] for kind in ledger} == {
        kind: sorted(marks) for kind, marks in ledger.items()
    }
    assert [(under.lost, under.duplicated) for under in result.journeys[0].faults] == [(1, 2)]
    for mark in effect.marks:
        (sent,) = (asked for asked in app.asked if mark.mark.encode() in asked.body)
        assert mark.trace_id == sent.headers["traceparent"].split("-")[1]
    _print_findings(result)
    assert ledger["lost"][0] in capsys.readouterr().out


def test_a_result_has_the_first_failed_request_under_a_fault_and_after_it(
    folder: Path, app: Application, capsys: pytest.CaptureFixture[str]
) -> None:
    def fail() -> None:
        app.routes["POST /orders"] = lambda asked: Answer(500, asked.headers["traceparent"].encode())
        wait_for_failures(folder)

    on = {"active": fail, "recovery": lambda: wait_for_failures(folder)}
    result = perform(folder, app, on, journeys=[ORDER], recovery={"timeout": "1s", "stable": "500ms"})

    (fault,), (under,) = result.faults, result.journeys[0].faults
    first, after = under.first_failure, under.first_failure_after
    assert fault.injected_at <= first.at <= after.at > fault.healed_at
    _print_findings(result)
    printed = capsys.readouterr().out
    for failure in (first, after):
        assert failure.text.startswith(f"POST /orders\n500 Internal Server Error\n00-{failure.trace_id}-")
        assert f"Trace: {failure.trace_id}" in printed


def test_a_result_has_the_request_that_blamed_the_user_though_another_failed_first(folder, app):
    def fail_and_then_blame() -> None:
        app.routes |= {"POST /orders": lambda _: Answer(500), "POST /login": lambda _: Answer(503)}
        wait_for_failures(folder)
        app.routes["POST /orders"] = lambda _: Answer(401, b"who?")
        until((folder / "run" / recorded.BLAMED).exists)

    result = perform(
        folder, app, {"active": fail_and_then_blame, "healing": app.routes.clear}, journeys=[ORDER]
    )

    (under,) = result.journeys[0].faults
    assert under.first_failure.text.startswith("POST /orders\n500")
    assert under.first_blamed.text == "POST /orders\n401 Unauthorized\nwho?"


def test_a_journey_that_keeps_failing_aborts_the_run_and_names_its_step(
    folder: Path, app: Application
) -> None:
    def fail() -> None:
        app.routes["POST /orders"] = lambda asked: Answer(500, {"error": "cache is gone"})

    abort = {"journey": "order", "tolerance": {"availability": "< 10%"}, "over": "300ms"}
    faults = [{"for": "100s", "pause": {"nodes": "all"}}]
    result = perform(folder, app, {"active": fail}, journeys=[ORDER], abort_when=[abort], faults=faults)

    assert result.ending_reason == "Abort condition: order: availability below 10% for 300 ms."
    assert [(cause.what, cause.error) for cause in result.causes] == [
        ("order (POST /orders)", "status 500, not 201: cache is gone")
    ]
    (under,) = result.journeys[0].faults
    assert (under.impact, under.recovered) == ("failed", False)
    assert under.probes_stayed_up is not False


def test_no_fault_is_injected_unless_the_effects_work(folder: Path, app: Application) -> None:
    """test_first_passes.py has journeys that don't work."""
    app.routes["GET /orders"] = lambda asked: Answer(200, [])

    result = perform(folder, app, journeys=[{**ORDER, "effects": [{**STORED, "within": "100ms"}]}])

    assert result.headline == "Not started: Data check stored of order did not find any test ID after 100 ms"
    assert (result.started, result.faults) == (False, ())


def test_an_abort_ends_the_wait_for_effects_and_calls_no_mark_lost(folder: Path, app: Application) -> None:
    def list_nothing() -> None:
        app.routes["GET /orders"] = lambda asked: Answer(200, [])
        app.asked.clear()

    def stop() -> str:
        return (
            "Aborted by anna." if "GET /orders" in app.routes and app.lines.count("GET /orders") > 1 else ""
        )

    journey = {**ORDER, "effects": [{**STORED, "within": "10m"}]}
    result = perform(folder, app, {"active": list_nothing}, stop, journeys=[journey])

    (effect,) = result.journeys[0].effects
    assert (result.verdict, effect.lost, effect.marks) == ("unknown", None, ())
    assert effect.headline == "Orders could not be counted: the run ended early"


def test_a_run_on_a_worker_times_the_writes_that_waited_for_it(folder: Path, app: Application) -> None:
    held: dict[str, float] = {}  # with the time of its acknowledgment
    waits: list[float] = []

    def enqueue(asked: Asked) -> Answer:
        with app.lock:
            answer = app.shop(asked)
            if not waits:
                held[app.orders.pop()] = time.monotonic()
            return answer

    def resume() -> None:
        with app.lock:
            waits.extend(time.monotonic() - since for since in held.values())
            app.orders += held

    worker = app.service("worker", kind="worker", driver={"memory": {}}).to_dict()
    result = perform(
        folder,
        app,
        {"active": lambda: app.routes.update({"POST /orders": enqueue}), "clean": resume},
        target="worker",
        targets=[worker, app.service(journeys=[ORDER]).to_dict()],
        watch=["shop"],
        faults=[{"for": "3s", "pause": {"nodes": "all"}}],
    )

    (effect,) = result.journeys[0].effects
    assert (effect.lost, len(recorded.arrivals(folder / "run", 0, 0))) == (0, len(app.orders))
    assert effect.delay is None or effect.delay == pytest.approx(max(waits), abs=1)  # None on a busy machine


@pytest.mark.parametrize("resumes", [True, False])
def test_a_fault_stays_until_queued_work_arrives_or_the_rto_has_passed(
    folder: Path, app: Application, resumes: bool
) -> None:
    held: list[str] = []

    def enqueue(asked: Asked) -> Answer:
        with app.lock:
            answer = app.shop(asked)
            held.append(app.orders.pop())
        if resumes and len(held) >= 60:  # 3 s of orders
            resume()
        return answer

    def resume() -> None:
        with app.lock:
            app.routes.pop("POST /orders", None)
            app.orders += held
            held.clear()

    result = perform(
        folder,
        app,
        {"active": lambda: app.routes.update({"POST /orders": enqueue}), "clean": resume},
        target="worker",
        targets=[
            app.service("worker", kind="worker", driver={"memory": {}}).to_dict(),
            app.service(journeys=[ORDER]).to_dict(),
        ],
        watch=["shop"],
        faults=[{"for": "100s", "until": "recovered", "pause": {"nodes": "all"}}],
        objectives={"rto": "60s" if resumes else "3s"},
    )

    assert 3 < result.faults[0].lasted < 30
    assert result.needed_rollback is not resumes
    assert result.doubt or result.verdict == ("held" if resumes else "violated")
