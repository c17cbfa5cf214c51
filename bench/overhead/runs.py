"""What a run costs from *Start* to its report: `python -m bench.runs [ROUNDS] [--peer COMMIT|DIRECTORY]`.

A dashboard performs the demo's etcd experiment. The start lasts from the request until the fault is active, without the
baseline. Processor time counts all processes of the dashboard until the report has been served, but not those of etcd.
The long run repeats a recorded pause under a journey for 20 minutes. A new process analyzes it, also with the gaps of a busy
host, and the dashboard exports its full PDF.
The peer is another version of chaosboard, on the same libraries. The two take turns, and the figures are medians.
"""

import argparse
import compileall
import os
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from contextlib import ExitStack
from pathlib import Path

import yaml

from bench.overhead import _long_run
from bench.overhead.idle import Figure, checkout, spent
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from engine.judge import recording
from engine.lab.cluster import Cluster
from engine.lab.systems import REGISTRY
from tests.support.dashboard.board import Board, clear
from tests.support.harness.deadline import until

EXPERIMENT = ROOT / "chaosboard" / "demo" / "etcd.yaml"
RUN_TIMEOUT = 120.0  # seconds
ANALYZE = """
import pathlib, sys, time
from engine.judge import judge
began = time.process_time()
result = judge(pathlib.Path(sys.argv[1]))
result.to_dict()
print(time.process_time() - began, result.verdict.value, result.headline)
"""
STORE = """
import json, pathlib, shutil, sys, django
django.setup()
from apps.runs.models import Event, Run
from engine.judge import judge
run = Run.objects.get(pk=sys.argv[1])
shutil.copytree(sys.argv[2], run.directory, dirs_exist_ok=True)
run.events.all().delete()
events = map(json.loads, (run.directory / "events.jsonl").read_bytes().splitlines())
Event.objects.bulk_create(Event(run=run, n=e["n"], at=e["at"], kind=e["kind"], data=e["data"]) for e in events)
Run.objects.filter(pk=run.pk).update(result=judge(run.directory).to_dict())
"""


def open_board(root: Path, state: Path, stack: ExitStack) -> Board:
    for package in ("apps", "chaosboard", "engine"):
        compileall.compile_dir(root / package, quiet=2)
    state.mkdir(mode=0o700)  # so that this version makes the tables
    stack.callback(clear, state)
    board = Board(state, root=root)
    stack.callback(board.command.end)
    return board


def perform(board: Board, experiment: int) -> Path:
    """Starts a run, opens its report at the end, and returns its directory. It waits without asking the dashboard."""
    run = board.api("POST", f"experiments/{experiment}/start")["id"]
    directory = board.state / "runs" / str(run)
    until((directory / "result.json").exists, RUN_TIMEOUT)
    while board.api("GET", f"runs/{run}")["state"] != "done":
        time.sleep(0.2)
    board.client.get(f"/runs/{run}/report/").raise_for_status()
    return directory


def record_short_run(board: Board) -> Path:
    with ExitStack() as servers:
        return perform(board, _long_run.add_short_experiment(board, servers))


def measure_run(board: Board, experiment: int) -> dict[str, Figure]:
    before, asked = spent(board), time.monotonic()
    directory = perform(board, experiment)
    used = spent(board) - before
    run = recording.load(directory)
    assert run.faults, run.events[-2].data
    start = run.first_injection / 1e9 - asked - run.experiment.baseline
    parts = ", ".join(f"{part} {seconds:.2f}" for part, seconds in used.most_common() if seconds >= 0.01)
    return {
        "start": Figure(start, "s", f"the baseline began after {run.ns(0) / 1e9 - asked:.2f} s"),
        "processor time": Figure(used.total(), "s", f"{parts}. {run.events[-2].data['headline']}"),
    }


def measure_analysis(root: Path, directory: Path) -> Figure:
    output = subprocess.check_output([sys.executable, "-c", ANALYZE, directory], cwd=root, text=True)
    seconds, verdict = output.strip().split(maxsplit=1)
    return Figure(float(seconds), "s", verdict)


def store_long_run(root: Path, board: Board, run: str, directory: Path) -> None:
    """Replaces the files, the events and the result of a run with those of the recording in `directory`."""
    environ = os.environ | {
        "CHAOSBOARD_STATE": str(board.state),
        "DJANGO_SETTINGS_MODULE": "chaosboard.settings",
    }
    subprocess.run([sys.executable, "-c", STORE, run, directory], cwd=root, env=environ, check=True)


def measure_pdf(board: Board, run: str) -> Figure:
    """Subtracts totals, since the time of a renderer that has ended moves to the part that started it."""
    before, asked = spent(board).total(), time.monotonic()
    pdf = board.client.get(f"/runs/{run}/report/pdf-full").raise_for_status().content
    assert pdf.startswith(b"%PDF"), pdf[:200]
    detail = f"{len(pdf) / 1000:.0f} kB after {time.monotonic() - asked:.1f} s"
    return Figure(spent(board).total() - before, "s", detail)


def measure(roots: dict[str, Path], folder: Path, rounds: int) -> dict[str, dict[str, list[Figure]]]:
    """Returns the figures of all rounds, by their name and by version. The first version records the long run."""
    figures: dict[str, dict[str, list[Figure]]] = defaultdict(lambda: defaultdict(list))
    quiet, busy = folder / "quiet", folder / "busy"
    with ExitStack() as stack:
        etcd = Cluster(REGISTRY.get("etcd")(), folder / "etcd", name="etcd demo")
        stack.callback(etcd.stop)
        etcd.start()
        boards = {who: open_board(root, folder / who, stack) for who, root in roots.items()}
        experiments = {}
        for who, board in boards.items():
            board.api("POST", "services", etcd.documents()[0])
            experiments[who] = board.api("POST", "experiments", yaml.safe_load(EXPERIMENT.read_bytes()))["id"]
        short_runs = {who: record_short_run(board) for who, board in boards.items()}  # also as a warm-up
        _long_run.lengthen(next(iter(short_runs.values())), quiet)
        for who, root in roots.items():
            store_long_run(root, boards[who], short_runs[who].name, quiet)
        _long_run.add_gaps(quiet, busy)
        for _ in range(rounds):
            for who, root in roots.items():
                measured = measure_run(boards[who], experiments[who])
                measured["analysis of a long run"] = measure_analysis(root, quiet)
                measured["the same with gaps"] = measure_analysis(root, busy)
                for name, figure in measured.items():
                    figures[name][who].append(figure)
                    print(f"{who}, {name}: {figure}; {figure.detail}", flush=True)
        for _ in range(rounds):  # last, so that no renderer ends during a run
            for who, board in boards.items():
                figures["its full PDF"][who].append(figure := measure_pdf(board, short_runs[who].name))
                print(f"{who}, its full PDF: {figure}; {figure.detail}", flush=True)
    return figures


def main(rounds: int = 3, peer: str = "") -> None:
    os.environ.setdefault(PORTS, "1")  # the overview would connect to every local port
    with tempfile.TemporaryDirectory(prefix="chaosboard-runs-") as folder:
        peers = {"peer": checkout(peer, Path(folder, "code"))} if peer else {}
        figures = measure({**peers, "ours": ROOT}, Path(folder), rounds)
    for name, by_version in figures.items():
        medians = {who: sorted(each, key=lambda f: f.value)[rounds // 2] for who, each in by_version.items()}
        ours, other = medians["ours"], medians.get("peer")
        beside = f", peer {peer} {other}, ratio {ours.value / other.value:.2f}" if other else ""
        print(f"{name}: ours {ours}{beside}")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rounds", nargs="?", type=int, default=3, help="runs of each version")
    parser.add_argument("--peer", default="", help="a commit, or the directory of a checkout")
    main(**vars(parser.parse_args()))
