"""`python -m engine.undo.actor MARK [KIND]`: carries out the fault of an undo record until its lease ends.

`engine.host.actor` starts this process and ends it. With the KIND of the fault, it first stands by.
"""

import os
import sys
import threading
import time
from collections.abc import Callable

from engine import drivers, faults, state, undo
from engine.errors import EngineError
from engine.host import actor
from engine.undo import _doubt

CHECK_INTERVAL = 1.0  # seconds between two checks of the lease
GRACE = 10.0  # seconds for a fault to end by itself after its lease
IN_PLACE = ("injecting", "active")  # states of an undo record


def main(mark: str) -> int:
    """Carries out the fault of undo record `mark` while its lease lasts. Returns the exit status."""
    folder = state.root()
    record = undo.record_of(folder, mark)
    if record is None:
        print(f"Unknown fault {mark}.")
        return 1
    if record.state not in IN_PLACE:  # this process was slow to start, and the record has lost its `captured`
        print(f"{record.line}: rolled back before it began. If this host is busy, try again later.")
        return 1
    actor.prefer_for_oom_kill()

    def is_fault_in_place() -> bool:
        current = undo.record_of(folder, mark)
        if current is None or current.state not in IN_PLACE:
            return False
        return not undo.expired(folder, current)

    threading.Thread(target=_exit_after_lease, args=[mark, is_fault_in_place], daemon=True).start()
    _doubt.note_before_injection(folder, record)
    fault, driver, node = undo.parts(record)
    try:
        fault.act(driver, node, record.captured, is_fault_in_place)
    except (EngineError, OSError) as error:
        print(error, flush=True)
        return 1
    return 0


def _stand_by(kind: str) -> bool:
    """Loads the code of the fault, and waits for the order to begin. Returns False if its run has ended instead."""
    faults.REGISTRY.get(kind).load_actor()
    drivers.REGISTRY.list_for_kind()
    os.write(1, actor.LOADED)
    return bool(os.read(0, 1))


def _exit_after_lease(mark: str, alive: Callable[[], bool]) -> None:
    """Ends this process soon after the lease, even if the fault hangs: nobody else may be left to do so."""
    while alive():
        time.sleep(CHECK_INTERVAL)
    time.sleep(GRACE)
    actor.end(mark)
    os._exit(1)


if __name__ == "__main__":
    if len(sys.argv) == 2 or _stand_by(sys.argv[2]):
        sys.exit(main(sys.argv[1]))
