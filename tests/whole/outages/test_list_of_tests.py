"""All tests of a list finish despite a killed worker, a freeze period and a halt. No two faults overlap."""

import os
import signal
import sqlite3
from contextlib import closing
from datetime import UTC, datetime, timedelta
from itertools import pairwise

import psutil
import pytest

from tests.support.harness.deadline import until
from tests.whole.conftest import serving

pytestmark = pytest.mark.systems


@pytest.fixture
def backend(tmp_path):
    yield from serving(tmp_path, "-m", "http.server", "--bind", "127.0.0.1")


def add_with_experiment(board, name, server, **more):
    node = {"name": "one", "address": server.address, "driver": {"process": {"pid": server.pid}}}
    board.api("POST", "services", {"name": name, "kind": "http", "nodes": [node], **more})
    return {
        "name": f"{name} hangs",
        "target": name,
        "steady_state": [{"probe": "http", "every": "200ms", "timeout": "10s"}],
        "baseline": "1s",
        "faults": [{"at": "0s", "for": "2s", "pause": {"nodes": ["one"]}}],
        "recovery": {"timeout": "20s", "stable": "500ms"},
    }


def query(board, statement, *values):
    with closing(sqlite3.connect(board.state / "db.sqlite3", timeout=30)) as database, database:
        return database.execute(statement, values).fetchall()


def start_by_schedule(board, application):
    """Backdates a new schedule, so that it catches up with this minute at once. Returns its key and assessment."""
    sent = {"application": application, "cron": f"{datetime.now(UTC).minute} * * * *", "catch_up": "newest"}
    key = board.api("POST", "schedules", sent)["id"]
    until(lambda: query(board, "SELECT 1 FROM schedules_schedule WHERE id = ? AND planned_at NOTNULL", key))
    backdate = (
        "UPDATE schedules_schedule SET since = datetime('now', '-5 minutes'), planned_at = NULL WHERE id = ?"
    )
    query(board, backdate, key)
    board.api("PUT", f"schedules/{key}", {})  # calls the scheduler
    slots = "SELECT assessment_id, reason FROM schedules_slot WHERE schedule_id = ?"
    until(lambda: query(board, slots, key))
    ((assessment, reason),) = query(board, slots, key)
    assert assessment, reason
    return key, assessment


def times_of_faults(board, run):
    """Returns when each fault of the run was injected, and when its rollback was verified."""
    events = board.api("GET", f"runs/{run}/events")["events"]
    starts = [e["data"]["started_at"] for e in events if e["kind"] == "phase" and "started_at" in e["data"]]
    return [
        [
            datetime.fromisoformat(starts[0]) + timedelta(seconds=fault[at])
            for at in ("injected_at", "healed_at")
        ]
        for fault in board.api("GET", f"runs/{run}/result")["faults"]
    ]


def test_a_list_survives_a_killed_worker_a_freeze_period_and_a_halt(board, server, backend):
    documents = [
        add_with_experiment(board, "stock", backend),
        add_with_experiment(board, "kiosk", server, depends_on=["stock"]),
    ]
    experiments = [board.api("POST", "experiments", document)["id"] for document in documents]
    schedule, key = start_by_schedule(board, "kiosk")
    nodes = [psutil.Process(server.pid), psutil.Process(backend.pid)]

    def is_fault_active():
        return any(node.status() == psutil.STATUS_STOPPED for node in nodes)

    def assessment():
        return board.api("GET", f"assessments/{key}")

    def wait_until_it_has_stopped(reason):
        until(lambda: (now := assessment())["state"] != "running" and not now["run"])
        assert (assessment()["state"], is_fault_active()) == ("stopped", False)
        assert reason in assessment()["reason"]

    until(is_fault_active)
    for worker in board.workers():
        os.kill(worker.pid, signal.SIGKILL)
    until(lambda: not is_fault_active())

    until(is_fault_active)  # a new worker has gone on
    period = {"name": "Sale", "starts_at": "2001-01-01T00:00", "ends_at": "2100-01-01T00:00"}
    board.post("/schedules/freezes/add/", period)
    try:
        wait_until_it_has_stopped("Freeze period: Sale.")
    finally:
        for (freeze,) in query(board, "SELECT id FROM schedules_freeze"):
            board.post(f"/schedules/freezes/{freeze}/delete/", {})
        board.post(f"/schedules/{schedule}/delete/", {})
    board.api("POST", f"assessments/{key}/resume")

    until(is_fault_active)
    board.api("POST", "halt", {"reason": "a real incident"})
    wait_until_it_has_stopped("a real incident")
    board.api("POST", "resume")
    board.api("POST", f"assessments/{key}/resume")

    until(lambda: assessment()["state"] != "running")
    assert (assessment()["state"], assessment()["steps_done"]) == ("done", 2), assessment()
    runs = [run for one in experiments for run in board.api("GET", f"runs?experiment={one}")["runs"]]
    assert [run["ending"] for run in runs].count("finished") == 2
    assert any("worker stopped responding" in run["headline"] for run in runs)
    faults = sorted(fault for run in runs for fault in times_of_faults(board, run["id"]))
    assert len(faults) >= 4
    assert all(ended <= began for (_, ended), (began, _) in pairwise(faults))
