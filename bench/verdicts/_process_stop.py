"""Stops a process for exactly SECONDS and prints when: `python bench/verdicts/_process_stop.py PID SECONDS`."""

import json
import os
import signal
import sys
import time

BUSY_WAIT = 0.002  # seconds before the end in which it polls the clock instead of sleeping


def main(pid: int, seconds: float) -> None:
    stopped = time.monotonic_ns()
    os.kill(pid, signal.SIGSTOP)
    try:
        end = stopped + round(seconds * 1e9)
        time.sleep(seconds - BUSY_WAIT)
        while time.monotonic_ns() < end:
            continue
    finally:
        continued = time.monotonic_ns()
        os.kill(pid, signal.SIGCONT)
    print(json.dumps({"stopped": stopped, "continued": continued}))


if __name__ == "__main__":
    main(int(sys.argv[1]), float(sys.argv[2]))
