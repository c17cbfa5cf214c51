"""The dead-man's switch: a process that heals on expiry, silence or a halt, whatever else has died.

One warden serves a state directory. It ends when there was nothing to watch for a while, unless it
is told to stay; before each injection, a run makes sure that there is one.
"""

import argparse
import contextlib
import os
import signal
import sys
import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import IO

from engine import state as files
from engine import undo
from engine.errors import TimedOut
from engine.host import locks
from engine.host.network.sweeping import Sweeper
from engine.host.restarting.respawn import start_part
from engine.runtime.clock import hurry
from engine.undo import foreign

POLL_INTERVAL = 0.05  # seconds between two checks of the leases
RECORDS_PER_SECOND = 100  # that are read: with many faults, the interval grows up to that without any
IDLE_POLL_INTERVAL = 0.25  # seconds, while there are no faults; a new fault has a longer lease than that
MIN_RETRY_DELAY = 0.25  # seconds before a fault that did not heal is healed again; doubled after each try
MAX_RETRY_DELAY = 5.0  # seconds
LOCK_TIMEOUT = 0.3  # seconds; `watching` holds the lock for a moment
START_TIMEOUT = 30.0  # seconds; a busy machine needs more than ten to start Python
SWEEP_INTERVAL = 5.0  # seconds between two searches for kernel rules whose record is lost
PRUNE_INTERVAL = 3600.0  # seconds between two deletions of old records
IDLE_TIMEOUT = 20.0  # seconds without anything to watch before the warden ends, or rests if it stays
RESTING_POLL_INTERVAL = 1.0  # seconds; a third of a lease
RESTING_SWEEP_INTERVAL = (
    120.0  # seconds, also during faults; the rules that a sweep removes have no effect any more
)


def ensure(state: Path) -> None:
    """Makes sure that a warden watches `state`: starts one if there is none, or only a frozen one. Raises EngineError."""
    if watching(state) and not end_frozen(state):
        return
    start_part("engine.undo.warden", "warden", state)
    end = time.monotonic() + START_TIMEOUT
    while not watching(state):
        if time.monotonic() > end:
            raise TimedOut(
                "The rollback watchdog did not start, so no fault was injected.",
                f"See {state / 'warden.log'}.",
            )
        time.sleep(0.01)


def watching(state: Path) -> bool:
    """Returns whether a warden is running for the state directory."""
    return files.is_locked(state / "warden.lock")


def end_frozen(state: Path) -> bool:
    """Kills the warden of `state` if it is stopped (SIGSTOP), since it keeps others from watching. Returns whether it
    did.
    """
    with contextlib.suppress(OSError), open(state / "warden.lock") as file:
        frozen = [pid for pid in locks.holders(file) if locks.is_stopped(pid)]
        for pid in frozen:
            os.kill(pid, signal.SIGKILL)
        return bool(frozen)
    return False


def main(state: Path, *, stay: bool = False) -> int:
    """Rolls back expired faults until SIGTERM. Without `stay`, it also ends after IDLE_TIMEOUT without any fault.

    While another warden watches, this one waits to take its place; without `stay` it ends.
    """
    state.mkdir(parents=True, exist_ok=True)
    ending: list[int] = []
    signal.signal(signal.SIGTERM, lambda number, frame: ending.append(number))
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C ends the board, which ends the warden last
    hurry()  # healing comes first on a busy machine, too; processes that it starts get their normal priority
    lock = _take_lock(state, stay, ending)
    if lock is None:
        print("A rollback watchdog is already running for this state directory.")
        return 0
    say(f"watching {state}")
    healings: dict[str, Healing] = {}  # by the id of the record
    busy_at = time.monotonic()
    pruned_at = -PRUNE_INTERVAL
    swept_at = -RESTING_SWEEP_INTERVAL
    sweeper = Sweeper(files.state_id(state), lambda mark: undo.exists(state, mark))
    sweep: Future[None] | None = None
    loader = foreign.Loader(state)
    loading: Future[None] | None = None
    pool = ThreadPoolExecutor(max_workers=undo.MAX_PARALLEL, thread_name_prefix="heal")
    while not ending:
        try:
            records = undo.records(state)
        except OSError as error:  # of the disk: the warden must outlive it
            say(f"can't read the rollback records: {error}")
            time.sleep(IDLE_POLL_INTERVAL)
            continue
        healings = {record.id: healings[record.id] for record in records if record.id in healings}
        halted = bool(records) and files.current_halt(state) is not None
        for record in records:
            if due(state, record, healings, halted):  # in the pool: a stuck fault must not delay the others
                before = healings.get(record.id)
                tries = before.tries + 1 if before else 1
                healings[record.id] = Healing(pool.submit(heal, state, record), tries)
        if (loading is None or loading.done()) and loader.questions():
            loading = pool.submit(loader.answer)
        if records or (loading and not loading.done()):
            busy_at = time.monotonic()
        resting = time.monotonic() - busy_at > IDLE_TIMEOUT
        if time.monotonic() - pruned_at > PRUNE_INTERVAL:
            pruned_at = time.monotonic()
            undo.prune(state)
        sweep_interval = RESTING_SWEEP_INTERVAL if resting or records else SWEEP_INTERVAL
        if time.monotonic() - swept_at > sweep_interval and (sweep is None or sweep.done()):
            swept_at = time.monotonic()
            sweep = pool.submit(_remove_orphaned_rules, sweeper)
        if resting and not stay:
            break
        interval = min(max(POLL_INTERVAL, len(records) / RECORDS_PER_SECOND), IDLE_POLL_INTERVAL)
        time.sleep(interval if records else RESTING_POLL_INTERVAL if resting else IDLE_POLL_INTERVAL)
    pool.shutdown(wait=True, cancel_futures=True)
    lock.close()
    return 0


def _remove_orphaned_rules(sweeper: Sweeper) -> None:
    try:
        for mark in sweeper.sweep():
            say(f"the rules of {mark}: they had no record, their time was over; removed")
    except Exception as error:  # such rules have no effect any more, and the next sweep tries again
        say(f"rules without a record could not be looked for: {error!r}")


def _take_lock(state: Path, stay: bool, ending: list[int]) -> IO[str] | None:
    """Takes the warden's lock. Returns None if another warden holds it, unless `stay` makes this one wait."""
    end = time.monotonic() + LOCK_TIMEOUT
    while not ending and (stay or time.monotonic() < end):
        lock = files.lock(state / "warden.lock", "warden")
        if not isinstance(lock, str):
            return lock
        time.sleep(POLL_INTERVAL)
    return None


@dataclass
class Healing:
    """The `tries`-th attempt to heal a record; `ended` is when it was first seen done, in monotonic seconds."""

    future: "Future[None]"
    tries: int = 1
    ended: float | None = None

    def blocks_retry(self) -> bool:
        """Returns whether this attempt at a rollback still runs, or ended less than its retry delay ago."""
        if not self.future.done():
            return True
        self.ended = self.ended or time.monotonic()
        return time.monotonic() - self.ended < self.retry_delay()

    def retry_delay(self) -> float:
        """Seconds until the next attempt: few at first, since the obstacle may be gone in a moment."""
        return min(MAX_RETRY_DELAY, MIN_RETRY_DELAY * 2.0 ** min(self.tries - 1, 10))


def due(state: Path, record: undo.UndoRecord, healings: dict[str, Healing], halted: bool) -> bool:
    """Returns whether to roll the fault back now: it has expired or all is halted, and no attempt is too recent."""
    if not (halted or undo.expired(state, record)):
        return False
    return record.id not in healings or not healings[record.id].blocks_retry()


def heal(state: Path, record: undo.UndoRecord) -> None:
    """Rolls back an expired fault, and logs the result or the error."""
    try:
        healed = undo.heal(state, record.id)
    except Exception as error:  # the other faults must be healed all the same, and this one is tried again
        say(f"{record.line}: rollback failed: {error!r}")
        return
    if healed:
        say(f"{record.line}: its time was over; {healed.state}: {healed.text}")


def say(text: str) -> None:
    with contextlib.suppress(OSError):  # its log may be on a full disk
        print(f"{datetime.now().isoformat(timespec='milliseconds')} {text}", flush=True)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Rolls back the faults recorded in a state directory.")
    parser.add_argument("--state", type=Path, required=True)
    parser.add_argument("--stay", action="store_true", help="also while there is nothing to watch")
    arguments = parser.parse_args()
    sys.exit(main(arguments.state.absolute(), stay=arguments.stay))
