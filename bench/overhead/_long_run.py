"""Makes the recording of a long run for `bench.runs`, by repeating that of a short one."""

import json
import math
import shutil
import subprocess
import sys
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import numpy as np

from chaosboard import ports
from engine.journeys import recorded
from engine.judge import recording
from engine.records import samples
from engine.runtime.clock import NS
from tests.support.dashboard.board import Board
from tests.support.harness.deadline import until

SECONDS = 1200
GAP_EVERY, GAP = 4 * NS, NS // 2  # a busy host skips checks so often, and for so long


def add_short_experiment(board: Board, stack: ExitStack) -> int:
    """Adds an experiment that pauses one of three web servers under a journey, and returns its ID."""
    chosen = ports.choose(3)
    nodes = []
    for number, port in enumerate(chosen):
        argv = [sys.executable, "-m", "http.server", "--bind", "127.0.0.1", str(port)]
        server = stack.enter_context(
            subprocess.Popen(
                argv, cwd=board.state.parent, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
            )
        )
        stack.callback(server.kill)
        driver = {"process": {"pid": server.pid}}
        nodes.append({"name": f"n{number}", "address": f"127.0.0.1:{port}", "driver": driver})
    until(lambda: not any(map(ports.free, chosen)))
    service = board.api("POST", "services", {"name": "web", "kind": "http", "nodes": nodes})["id"]
    journey = {"name": "browse", "steps": [{"get": "/"}], "timeout": "2s", "rate": "10/s"}
    board.api("POST", f"services/{service}/journeys", journey)
    document = {
        "name": "long",
        "target": "web",
        "steady_state": [{"probe": "http", "timeout": "2s", "tolerance": {"availability": ">= 60%"}}],
        "baseline": "5s",
        "faults": [{"at": "0s", "for": "3s", "pause": {"nodes": "n0"}}],
        "recovery": {"stable": "2s"},
    }
    return int(board.api("POST", "experiments", document)["id"])


def lengthen(short: Path, long: Path) -> None:
    """Writes a recording in which all from the baseline to the end of the short run repeats for SECONDS."""
    run = recording.load(short)
    assert run.zero, "The short run has not begun."
    period = run.end - run.zero
    shifts = [turn * period for turn in range(math.ceil(SECONDS * NS / period))]
    shutil.copytree(short, long)
    for name in ("samples.bin", recorded.PASSES):
        rows = samples.load(short / name)
        rows = rows[(rows["scheduled"] >= run.zero) & (rows["scheduled"] < run.end)]
        repeated = np.tile(rows, len(shifts))
        repeated["scheduled"] += np.repeat(shifts, len(rows))
        _replace_rows(long / name, repeated)
    for file in long.glob("*.jsonl"):
        lines = _read_lines(file)
        if lines and all(isinstance(line, dict) and "time" in line for line in lines):
            _write_lines(file, ({**line, "time": line["time"] + ns} for ns in shifts for line in lines))
    events = _repeat_events(_read_lines(short / "events.jsonl"), [ns / NS for ns in shifts])
    _write_lines(long / "events.jsonl", ({**event, "n": n} for n, event in enumerate(events, 1)))


def add_gaps(quiet: Path, busy: Path) -> None:
    """Writes the same recording as a busy host would have made it."""
    run = recording.load(quiet)
    assert run.zero
    shutil.copytree(quiet, busy)
    starts = range(run.zero + GAP_EVERY - GAP, run.end, GAP_EVERY)
    _write_lines(busy / "stalls.jsonl", ({"from": start, "to": start + GAP} for start in starts))
    for name in ("samples.bin", recorded.PASSES):
        rows = samples.load(quiet / name)
        _replace_rows(busy / name, rows[(rows["scheduled"] - run.zero) % GAP_EVERY < GAP_EVERY - GAP])


def _repeat_events(events: list[Any], shifts: list[float]) -> list[Any]:
    """Repeats the intervals and the fault, and moves the recovery and the start of the analysis behind them."""
    phases = [event["data"].get("phase") for event in events]
    recovery, judging = phases.index("recovery"), phases.index("judging")
    repeating = [event for event in events if event["kind"] in ("interval", "fault")]
    first = [event for event in events[:recovery] if event not in repeating]
    last = [event for event in events[recovery : judging + 1] if event not in repeating]
    middle = [_shift(event, seconds) for seconds in shifts for event in repeating]
    return [*first, *middle, *(_shift(event, shifts[-1]) for event in last)]


def _shift(event: Any, seconds: float) -> Any:
    times = {k: v + seconds for k, v in event["data"].items() if v and (k == "t" or k.endswith("_at"))}
    data = event["data"] | times
    if event["kind"] == "fault":
        data["id"] += f".{seconds:.0f}"
    return {**event, "at": event["at"] + seconds, "data": data}


def _replace_rows(file: Path, rows: samples.Samples) -> None:
    header = file.read_bytes()[: file.stat().st_size - samples.load(file).nbytes]
    file.write_bytes(header + rows.tobytes())


def _read_lines(file: Path) -> list[Any]:
    return [json.loads(line) for line in file.read_bytes().splitlines()]


def _write_lines(file: Path, lines: Iterable[Any]) -> None:
    file.write_text("".join(f"{json.dumps(line)}\n" for line in lines), encoding="utf-8")
