"""What a board costs on which nothing happens: `python -m bench.idle [SECONDS] [--peer COMMIT|DIRECTORY]`.

All processes of `make up` count, with its Redis. The peer is another version of chaosboard, on the same libraries.
A start lasts until all parts are up. Memory is measured on a new board, and again after four runs at once and their pages.
With `--from-nothing ROUNDS`, it compares the first start of `make demo` with that of `make up` instead.
With `--memory`, it measures only the memory of `make up`, and of two sites without their PostgreSQL and Redis.
The peer must then be an earlier version, since this one upgrades its tables.
"""

import argparse
import compileall
import os
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import psutil

from bench.overhead import _first_start, _sites
from chaosboard import ports, processes
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from engine.lab.programs import VALKEY
from tests.support.dashboard.board import Board, Command, clear
from tests.support.databases.postgres import empty_database
from tests.support.harness.deadline import until

SETTLE = 25.0  # seconds after a start or a run that are not measured
RUNS = 4  # at once
BOUND, MEMORY_BOUND, START_BOUND = 0.01, 400.0, 8.0  # of a core, MB, seconds
MEMORY_GOALS = {"up": 300.0, "sites": 800.0}  # MB
PAGES = ("/", "/services/", "/experiments/", "/runs/", "/schedules/", "/consistency/", "/metrics")


@dataclass
class Figure:
    value: float
    unit: str
    detail: str = ""

    def __str__(self) -> str:
        return f"{self.value:.3g} {self.unit}" if self.value < 100 else f"{self.value:.0f} {self.unit}"


def members(command: Command, state: Path) -> dict[psutil.Process, str]:
    found = {psutil.Process(command.process.pid), *processes.find_processes(state)}
    return {process: processes.part(process) or "supervisor" for process in found}


def spent(board: Board) -> Counter[str]:
    """Seconds of processor time so far, by part."""
    seconds: Counter[str] = Counter()
    for process, part in members(board.command, board.state).items():
        seconds[part] += sum(process.cpu_times()[:4])
    return seconds


def memory(parts: dict[psutil.Process, str]) -> Figure:
    """PSS as if the board were alone: a library that other programs have loaded too, such as this one, counts whole."""
    by_part: Counter[str] = Counter()
    files: Counter[str] = Counter()
    private = 0
    for process, part in parts.items():
        rollup = dict(
            line.split()[:2] for line in Path(f"/proc/{process.pid}/smaps_rollup").read_text().splitlines()
        )
        by_part[part] += int(rollup["Pss:"]) * 1024
        private += (int(rollup["Pss:"]) - int(rollup["Pss_File:"])) * 1024
        files |= Counter({mapped.path: mapped.rss - mapped.anonymous for mapped in process.memory_maps()})
    sizes = ", ".join(f"{part} {size / 1e6:.0f}" for part, size in by_part.most_common())
    alone = max(private + files.total(), by_part.total())
    return Figure(alone / 1e6, "MB", f"PSS beside other programs {by_part.total() / 1e6:.0f} MB: {sizes}")


def idling(board: Board, seconds: float) -> Figure:
    before = spent(board)
    time.sleep(seconds)
    used = spent(board) - before
    parts = ", ".join(f"{part} {own / seconds:.2%}" for part, own in used.most_common())
    return Figure(100 * used.total() / seconds, "% of a core", parts)


def start(state: Path, root: Path) -> Figure:
    began = time.monotonic()
    command = Command(state, ports.choose(1)[0], root=root)
    try:
        command.wait_for("Press Ctrl-C")
        seconds = time.monotonic() - began
        used = sum(sum(process.cpu_times()[:4]) for process in members(command, state))
    finally:
        command.end()
    return Figure(seconds, "s", f"processor time {used:.1f} s")


def experiment(board: Board, stack: ExitStack, name: str) -> int:
    """Pauses a new Redis under a workload, whose history is analyzed."""
    port = ports.choose(1)[0]
    argv = [VALKEY.get(), "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    server = stack.enter_context(subprocess.Popen(argv, stdout=subprocess.DEVNULL, cwd=board.state.parent))
    stack.callback(server.kill)
    until(lambda: not ports.free(port))
    node = {"name": "one", "address": f"127.0.0.1:{port}", "driver": {"process": {"pid": server.pid}}}
    board.api("POST", "services", {"name": name, "kind": "redis", "nodes": [node]})
    document = {
        "name": name,
        "target": name,
        "steady_state": [{"probe": "redis", "tolerance": {"availability": ">= 50%"}}],
        "workload": {"register": {"keys": 5, "clients": 3, "rate": "50/s"}},
        "baseline": "3s",
        "faults": [{"at": "0s", "for": "1s", "pause": {"nodes": ["one"]}}],
        "recovery": {"timeout": "20s", "stable": "1s"},
        "expect": {"linearizable": True},
    }
    return int(board.api("POST", "experiments", document)["id"])


def use(board: Board) -> Figure:
    """Runs experiments at once and opens pages. Returns the time from the requests until all runs measure."""

    def all_runs(field: str, *values: str) -> bool:
        time.sleep(0.1)
        return all(board.api("GET", f"runs/{run}")[field] in values for run in runs)

    with ExitStack() as stack:
        experiments = [experiment(board, stack, f"cache-{number}") for number in range(RUNS)]
        began = time.monotonic()
        runs = [board.api("POST", f"experiments/{pk}/start")["id"] for pk in experiments]
        until(lambda: all_runs("phase", "baseline", "fault", "recovery"), 120)
        seconds = time.monotonic() - began
        until(lambda: all_runs("state", "done"), 120)
    assert all_runs("verdict", "held"), [board.api("GET", f"runs/{run}")["headline"] for run in runs]
    for page in (*PAGES, *(f"/runs/{run}/{rest}" for run in runs for rest in ("", "report/"))):
        board.client.get(page).raise_for_status()
    return Figure(seconds, "s")


def measure(root: Path, folder: Path, seconds: float) -> dict[str, Figure]:
    new, used = folder / "new", folder / "used"
    folder.mkdir()
    used.mkdir(mode=0o700)  # so that this version makes the tables
    try:
        figures = {"first start": start(new, root)}
        board = Board(used, root=root)
        try:
            time.sleep(SETTLE)
            figures["idle"] = idling(board, seconds)
            figures["memory"] = memory(members(board.command, board.state))
            figures[f"start of {RUNS} runs"] = use(board)
            time.sleep(SETTLE)
            figures["memory after use"] = memory(members(board.command, board.state))
        finally:
            board.command.end()
        figures["later start"] = start(used, root)
    finally:
        clear(new)
        clear(used)
    return figures


def memory_of_up(root: Path, state: Path) -> Figure:
    command = Command(state, ports.choose(1)[0], root=root)
    try:
        command.wait_for("Press Ctrl-C")
        time.sleep(SETTLE)
        return memory(members(command, state))
    finally:
        command.end()
        clear(state)


def memory_of_sites(root: Path, folder: Path, database: str) -> Figure:
    with _sites.run_sites(root, Path(tempfile.mkdtemp(dir=folder)), database) as states:
        time.sleep(SETTLE)
        return memory(
            {each: processes.part(each) for state in states for each in processes.find_processes(state)}
        )


def measure_memory(root: Path, folder: Path, database: str, cases: Iterable[str]) -> dict[str, Figure]:
    for package in ("apps", "chaosboard", "engine"):
        compileall.compile_dir(root / package, quiet=1)
    return {
        case: memory_of_up(root, folder / "up") if case == "up" else memory_of_sites(root, folder, database)
        for case in cases
    }


def checkout(peer: str, folder: Path) -> Path:
    if Path(peer).is_dir():
        return Path(peer).resolve()
    folder.mkdir()
    files = subprocess.run(["git", "archive", peer], cwd=ROOT, check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-x"], cwd=folder, input=files, check=True)
    return folder


def main(seconds: float = 60.0, peer: str = "", from_nothing: int = 0, cases: list[str] | None = None) -> int:
    os.environ.setdefault(PORTS, "1")  # the overview would connect to every local port
    if from_nothing:
        return _first_start.compare(from_nothing)
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="chaosboard-idle-")))
        code = checkout(peer, folder / "code") if peer else None
        if cases is None:
            bounds = {"idle": 100 * BOUND, "memory": MEMORY_BOUND, "later start": START_BOUND}
            theirs = measure(code, folder / "peer", seconds) if code else {}
            ours = measure(ROOT, folder / "ours", seconds)
        else:
            bounds = {case: MEMORY_GOALS[case] for case in cases or MEMORY_GOALS}
            database = stack.enter_context(empty_database()) if "sites" in bounds else ""
            theirs = measure_memory(code, folder, database, bounds) if code else {}
            ours = measure_memory(ROOT, folder, database, bounds)
    for name, figure in ours.items():
        other = theirs.get(name)
        beside = f", peer {peer} {other}, ratio {figure.value / other.value:.2f}" if other else ""
        print(f"{name}: ours {figure}{beside}" + (f", bound {bounds[name]:g}" if name in bounds else ""))
        for who, each in (("ours", figure), ("peer", other)):
            if each and each.detail:
                print(f"  {who}: {each.detail}")
    return int(any(ours[name].value > bound for name, bound in bounds.items()))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seconds", nargs="?", type=float, default=60.0, help="of measuring processor time")
    parser.add_argument("--peer", default="", help="a commit, or the directory of a checkout")
    parser.add_argument(
        "--from-nothing", type=int, default=0, metavar="ROUNDS", help="time make demo and make up"
    )
    parser.add_argument(
        "--memory",
        dest="cases",
        nargs="*",
        choices=MEMORY_GOALS,
        help="measure only memory; default: of both",
    )
    sys.exit(main(**vars(parser.parse_args())))
