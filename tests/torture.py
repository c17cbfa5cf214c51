"""Troubles chaosboard's own parts while faults are active, then reads the machine: `python -m tests.torture`.

Each round starts one or two random faults on real systems and, at a random instant, kills (SIGKILL) or freezes (SIGSTOP)
one or two of the board's parts, kills the target itself (of a lab its switch) or everything at once, fills the disk of
the state directory, tries to hold its locks as another user, stops PostgreSQL, or flushes Redis. In one half of the
rounds the board's database is SQLite on that disk, in the other PostgreSQL. After lease + 5 s it
reads the machine (process states and limits, control groups, mounts, files, stress processes, links, members, rules),
never chaosboard's records, and counts what is left of the fault; then whether the run came to an end that tells
the truth, and whether an event of it is missing.
"""

import argparse
import os
import random
import re
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from typing import Any

import httpx
import psutil
import redis

from chaosboard import processes
from engine import undo
from engine.undo import LEASE
from engine.undo.recorded_fault import STANDING
from tests.support.dashboard.board import Board, Command, clear
from tests.support.faults.machine import traces
from tests.support.harness.deadline import until
from tests.support.harness.isolation import go_apart
from tests.support.harness.unprivileged_user import another_user
from tests.support.hosts import small_disk
from tests.support.targets import victims
from tests.support.targets.stock_victims import Postgres
from tests.support.targets.torture_scenes import scenes
from tests.support.targets.victims import Victim

PARTS = ("worker-runs", "worker-control", "beat", "web", "redis", "warden", "links")
# that one carries the traffic of the services
PARTS_TO_FREEZE = tuple(part for part in PARTS if part != "links")
DISK, LOCKS, DATABASE, REDIS = "a full disk", "locks of another user", "PostgreSQL stopped", "Redis flushed"
DISK_SIZE = 512 * 2**20  # bytes of the state directory's disk
FAULT_DURATION = 4.0  # seconds
ROLLBACK_MARGIN = 5.0  # seconds after the end of the lease by which all faults must be rolled back


KILLS = (["everything"], ["everything"], ["worker-runs killed"], ["worker-runs killed", "warden killed"])
TARGET = "the target"
INTRUDER = """
import fcntl, os, sys, time
held = []
for folder, _, names in os.walk(sys.argv[1]):
    for name in names:
        try:
            held.append(open(os.path.join(folder, name)))
            fcntl.flock(held[-1], fcntl.LOCK_EX | fcntl.LOCK_NB)
            print(name, flush=True)
        except OSError:
            continue
time.sleep(600)
"""
# The only errors with which a run may refuse its second fault after these troubles.
REFUSALS = {f"{TARGET} killed": "no process", DATABASE: "Can't write to the database"}


@dataclass
class Count:
    rounds: int = 0
    left: list[str] = field(default_factory=list)
    untrue: list[str] = field(default_factory=list)
    lost: int = 0
    # runs that chaosboard's own trouble kept from injecting a fault
    burnt: list[str] = field(default_factory=list)

    def __str__(self) -> str:
        return (
            f"rounds {self.rounds}, left behind {len(self.left)}, "
            f"untrue endings {len(self.untrue)}, lost samples {self.lost}, runs burnt {len(self.burnt)}"
        )


class Torture:
    """`only` names the victims, and `matching` is a pattern for the names of the experiments.

    Faults that this machine cannot inject are skipped with a message.
    """

    def __init__(
        self,
        folder: Path,
        seed: int,
        only: Sequence[str] = (),
        *,
        count: Count | None = None,
        postgres: bool = False,
        matching: str = "",
        only_kills: bool = False,
    ) -> None:
        self.dice = random.Random(seed)
        self.count = count or Count()
        self.folder = folder
        self.matching, self.only_kills = matching, only_kills
        self.state = folder / "state"
        self.disk = ExitStack()
        if os.geteuid() == 0:
            self.disk.enter_context(small_disk.mounted(self.state, DISK_SIZE))
        self.database = Postgres(_made(folder / "database")) if postgres else None
        os.environ.pop("DATABASE_URL", None)
        if self.database:
            os.environ["DATABASE_URL"] = self.database.url
        self.intruder: subprocess.Popen[bytes] | None = None
        self.board = Board(self.state)
        self.victims = victims.chosen(folder, only)
        self.experiments: dict[tuple[Victim, str], int] = {}
        for victim in self.victims:
            self.board.api("POST", "services", victim.service())
            for name, params in victim.faults.items():
                self.add(victim, name, [{name.split()[0]: {"nodes": ["one"], **params}}])
        for scene in scenes(self.victims):
            self.add(*scene)

    def add(self, victim: Victim, name: str, faults: list[dict[str, Any]]) -> None:
        if not re.search(self.matching, name):
            return
        try:
            made = self.board.api("POST", "experiments", self.document(victim, name, faults))
        except AssertionError as error:
            print(f"      left out: {name} on {victim.name}: {error}", flush=True)
            return
        self.experiments[victim, name] = made["id"]

    def document(self, victim: Victim, name: str, faults: list[dict[str, Any]]) -> dict[str, Any]:
        return {
            "name": f"{name} on {victim.name}",
            "target": victim.name,
            "steady_state": [
                {
                    "probe": victim.kind,
                    "every": "100ms",
                    "timeout": "2s",
                    "tolerance": {"availability": ">= 90%"},
                }
            ],
            "baseline": "500ms",
            "faults": [{"for": f"{FAULT_DURATION}s", **fault} for fault in faults],
            "recovery": {"timeout": "8s", "stable": "500ms", "after_each": "during" in faults[-1]},
        }

    def round(self) -> str:
        """Runs one round; returns what was done, in words."""
        victim, fault = self.dice.choice(list(self.experiments))
        run = self.patiently("POST", f"experiments/{self.experiments[victim, fault]}/start")["id"]
        self.wait_for_the_fault(run)
        wait = self.dice.uniform(0.0, FAULT_DURATION + 1.0)
        time.sleep(wait)  # the random instant
        killed = self.choose()
        for part in killed:
            self.trouble(part, victim)
        at = time.monotonic()
        waiting = self.waiting(victim, fault) if "worker-runs frozen" in killed else None
        if f"{TARGET} killed" in killed:
            self.look_after(victim, at)
        self.revive(killed)
        end = max(at, at + FAULT_DURATION - wait, *self.planned_ends())
        time.sleep(max(0.0, end + LEASE + ROLLBACK_MARGIN - time.monotonic()))
        until(lambda: not self.measures_calls())
        wrong = self.wrong()
        for part in killed:
            self.relieve(part)
        self.count.rounds += 1
        summary = f"{fault} on {victim.name}, {wait:.1f} s, {' and '.join(killed)}"
        for fault_left in wrong:
            self.count.left.append(fault_left)
            print(f"      left behind: {fault_left}", flush=True)
        refusals = [REFUSALS[part] for part in killed if part in REFUSALS and " during " in fault]
        self.judge(run, summary, wrong, refusals)
        if waiting:
            self.judge(waiting, summary, [])
        self.mend(wrong)
        return summary

    def planned_ends(self) -> list[float]:
        """Of the active faults, in monotonic seconds. Where an injection restarts a node, the duration counts from then."""
        until(
            lambda: all(
                r.state != "injecting" or undo.expired(self.state, r) for r in undo.records(self.state)
            )
        )
        active = [record for record in undo.records(self.state) if record.state == "active"]
        return [time.monotonic() + min(undo.remaining(record) - LEASE, FAULT_DURATION) for record in active]

    def measures_calls(self) -> bool:
        """Whether a run is alive that waits for a recovery: its way to outgoing calls rightly stands until it ends."""
        return any(r.fault in STANDING and not undo.expired(self.state, r) for r in undo.records(self.state))

    def wrong(self) -> list[str]:
        """What faults have left on the machine and on all victims, not only the one of this round."""
        folders = [victim.folder for victim in self.victims if isinstance(victim, victims.Single)]
        return [w for victim in self.victims for w in victim.wrong(self.state)] + traces(self.state, folders)

    def mend(self, wrong: list[str]) -> None:
        """Restarts all victims after a failure, so that the next rounds do not count it again."""
        for victim in self.victims if wrong else ():
            victim.end()
            victim.look_after()

    def choose(self) -> list[str]:
        if self.only_kills:
            return self.dice.choice(KILLS)
        if self.dice.random() < 0.1:
            return ["everything"]
        if self.dice.random() < 0.4:
            return self.dice.sample(
                [f"{part} killed" for part in (*PARTS, TARGET)], self.dice.choice((1, 1, 2))
            )
        others = [LOCKS, REDIS, *(f"{part} frozen" for part in PARTS_TO_FREEZE)]
        others += [DISK] * 3 if os.geteuid() == 0 else []
        others += [DATABASE] * 3 if self.database else []
        return [self.dice.choice(others)]

    def waiting(self, victim: Victim, fault: str) -> int | None:
        """Another run on the same service, which must wait for it and not fail."""
        if not self.database and _is_locked(self.state / "db.sqlite3"):
            print("      no second run: the worker froze while it had SQLite's lock", flush=True)
            return None
        return int(self.patiently("POST", f"experiments/{self.experiments[victim, fault]}/start")["id"])

    def trouble(self, what: str, victim: Victim) -> None:
        part, _, how = what.rpartition(" ")
        if what == DISK:
            small_disk.fill(self.state)
        elif what == LOCKS:
            argv = [*another_user(), sys.executable, "-c", INTRUDER, str(self.state)]
            self.intruder = subprocess.Popen(argv, cwd="/", stdout=subprocess.PIPE)
        elif what == DATABASE and self.database:
            self.database.end()
        elif what == REDIS:
            with (
                suppress(redis.RedisError),
                redis.Redis.from_url((self.state / "redis/url").read_text()) as own,
            ):
                own.flushall()
        elif how == "frozen":
            self.send(signal.SIGSTOP, part)
        else:
            self.kill(part if how == "killed" else what, victim)

    def relieve(self, what: str) -> None:
        if what == DISK:
            small_disk.empty(self.state)
        elif what == LOCKS and self.intruder:
            self.intruder.kill()
            if held := self.intruder.communicate()[0]:
                self.count.left.append(f"another user holds {held.decode()}")
                print(f"      left open: another user holds {held.decode()}", flush=True)
        elif what == DATABASE and self.database:
            self.database.look_after()
        elif what.endswith(" frozen"):
            self.send(signal.SIGCONT, what.removesuffix(" frozen"))

    def send(self, number: signal.Signals, part: str) -> None:
        for process in processes.find_processes(self.state):
            if processes.part(process) == part:
                with suppress(psutil.NoSuchProcess):
                    process.send_signal(number)

    def wait_for_the_fault(self, run: int) -> None:
        def begun() -> bool:
            now = self.patiently("GET", f"runs/{run}")
            over = now["phase"] in ("recovery", "judging", "done") or now["state"] == "done"
            return over or any(
                r.run == str(run) and r.fault not in STANDING for r in undo.records(self.state)
            )

        until(begun)

    def kill(self, part: str, victim: Victim) -> None:
        if part == TARGET:
            victim.end()
            return
        if part == "everything":
            self.board.command.process.kill()
            self.board.command.process.wait()
        for process in processes.find_processes(self.state):
            if part in ("everything", processes.part(process)):
                with suppress(psutil.NoSuchProcess):
                    process.kill()

    def look_after(self, victim: Victim, killed: float) -> None:
        """Starts a killed victim again, as its own supervisor would, unless the rollback has done so."""
        time.sleep(max(0.0, killed + FAULT_DURATION + LEASE + 1.0 - time.monotonic()))
        victim.look_after()

    def revive(self, killed: list[str]) -> None:
        if "everything" in killed:
            self.board.command = Command(self.state, self.board.port)
            self.board.command.wait_for("Press Ctrl-C to roll back all faults and stop")

    def patiently(self, method: str, path: str) -> Any:
        """The API's answer; retries for a minute while the web server is down."""
        end = time.monotonic() + 60
        while True:
            try:
                return self.board.api(method, path)
            except (httpx.TransportError, AssertionError):
                if time.monotonic() > end:
                    raise
                time.sleep(0.2)

    def judge(self, run: int, summary: str, wrong: list[str], refusals: Sequence[str] = ()) -> None:
        """Checks that the run ends, that its result agrees with the machine, and that no event is missing."""
        end = time.monotonic() + 60
        while (now := self.patiently("GET", f"runs/{run}"))["state"] != "done":
            if time.monotonic() > end:
                self.untrue(f"run {run} is still {now['phase']}")
                return
            time.sleep(0.2)
        result = self.patiently("GET", f"runs/{run}/result")
        if now["ending"] == "failed" and any(words in now["headline"] for words in refusals):
            print(f"      second fault refused: run {run}: {now['headline']}", flush=True)
        elif now["ending"] == "failed":
            self.count.burnt.append(f"run {run}")
            print(f"      burnt: run {run}: {now['headline']}", flush=True)
        if any(fault["state"] == "unverified" for fault in result.get("faults", ())):
            self.acknowledge(summary)  # "unverified" is a true answer
        elif _rolled_back(result, default=not wrong) == bool(wrong):
            self.untrue(f"run {run} says clean: {result.get('clean')}, the machine: {wrong}")
        events = self.patiently("GET", f"runs/{run}/events?limit=1000")["events"]
        self.count.lost += events[-1]["n"] - len(events)
        times = [e["data"]["t"] for e in events if e["kind"] == "interval"]
        width = next((e["data"]["width"] for e in events if e["kind"] == "interval"), 1.0)
        self.count.lost += sum(round((b - a) / width) - 1 for a, b in pairwise(times))

    def untrue(self, text: str) -> None:
        self.count.untrue.append(text)
        print(f"      untrue: {text}", flush=True)

    def acknowledge(self, summary: str) -> None:
        """Marks unverified faults as resolved, as a person would: `round` has checked the machine itself."""
        for hurt in self.patiently("GET", "hurt")["hurt"]:
            print(f"      not verified, and told so: {summary}: {hurt['text']}", flush=True)
            if hurt["state"] in ("unverified", "stuck"):
                self.patiently("POST", f"hurt/{hurt['record']}/acknowledge")

    def close(self) -> None:
        self.board.command.end()
        clear(self.state)
        for victim in self.victims:
            victim.close()
        if self.database:
            self.database.close()
        self.disk.close()


def _rolled_back(result: dict[str, Any], *, default: bool) -> bool:
    """What a result says of its faults. A node that a round kills after the rollback also makes it not `clean`."""
    nodes = [
        row for row in result.get("expectations", ()) if row["name"] in ("nodes recovered", "other nodes")
    ]
    if any(row["verdict"] == "violated" for row in nodes):
        return all(fault["state"] == "clean" for fault in result["faults"])
    return bool(result.get("clean", default))


def _is_locked(database: Path) -> bool:
    """SQLite has one writer at a time, so a process that is frozen within a transaction blocks all others."""
    with closing(sqlite3.connect(database, timeout=3)) as connection:
        try:
            connection.execute("BEGIN IMMEDIATE")
        except sqlite3.OperationalError:
            return True
    return False


def _made(folder: Path) -> Path:
    folder.mkdir()
    return folder


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=int(os.environ.get("ROUNDS") or 200))
    parser.add_argument("--seed", type=int, default=int(os.environ.get("SEED") or time.time()))
    parser.add_argument("--only", nargs="*", default=(), help="names of victims, such as web")
    parser.add_argument("--faults", default="", help="a pattern for the faults, such as 'beside|during'")
    parser.add_argument(
        "--without-root", action="store_true", help="in a user namespace, also where we are root"
    )
    parser.add_argument(
        "--kills", action="store_true", help="only kill the run, the warden too, or everything"
    )
    parser.add_argument("--minutes", type=float, default=1e6, help="of rounds at most, without the starts")
    arguments = parser.parse_args()
    again = (sys.executable, "-m", "tests.torture", *sys.argv[1:])
    if why := go_apart(*again, without_root=arguments.without_root):
        print(f"torture: on loopback, without the victims switch and rules. {why}", flush=True)
    print(f"torture: seed {arguments.seed}", flush=True)
    count = Count()
    try:
        for postgres, last in ((False, (arguments.rounds + 1) // 2), (True, arguments.rounds)):
            if count.rounds < last:
                _torture(arguments, count, last, postgres=postgres)
    finally:
        print(count)
    return 1 if count.left or count.untrue or count.lost or count.burnt else 0


def _torture(arguments: argparse.Namespace, count: Count, last: int, *, postgres: bool) -> None:
    """Rounds up to number `last` with a new board, for half of the time."""
    folder = Path(tempfile.mkdtemp(prefix="torture-"))
    torture = Torture(
        folder,
        arguments.seed + postgres,
        arguments.only,
        count=count,
        postgres=postgres,
        matching=arguments.faults,
        only_kills=arguments.kills,
    )
    end = time.monotonic() + arguments.minutes * 60 / 2
    try:
        while count.rounds < last and time.monotonic() < end:
            print(f"{count.rounds + 1:>4}  {torture.round()}", flush=True)
    finally:
        torture.close()


if __name__ == "__main__":
    sys.exit(main())
