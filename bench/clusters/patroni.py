"""Real Patroni with etcd and HAProxy: `python -m bench.patroni [RUNS]`.

Kills, pauses and restarts the leader under a set workload. An observer of its own checks that Patroni started every
server, that the cluster is whole after each run, and that the run counts the same lost writes. A paused leader that
was replaced meanwhile answers as a primary until Patroni demotes it: that time is shown, and is no disagreement.
"""

import itertools
import os
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from tests.support.databases import patroni_runs
from tests.support.databases.patroni import TTL, running_cluster
from tests.support.runs.wardens import end_warden

RUNS = 30
ATTEMPTS = 3  # on a busy machine, a run may find no steady state and inject nothing
LEADER = {"nodes": "leader"}
KEPT_DOWN = {"for": "12s", "kill": {**LEADER, "keep_down": True}}
CASES: list[tuple[str, dict[str, Any], bool]] = [  # name, fault, whether replication hangs before it
    ("kill", {"for": "5s", "kill": LEADER}, False),
    ("kill, keep_down", KEPT_DOWN, False),
    ("restart", {"for": "5s", "restart": LEADER}, False),
    ("long pause", {"for": f"{TTL + 8}s", "pause": LEADER}, False),
    ("kill, keep_down, lag", KEPT_DOWN, True),
    ("short pause", {"for": "5s", "pause": LEADER}, False),
]


def main(runs: int) -> int:
    outcomes, began = [], time.monotonic()
    with running_cluster() as cluster, tempfile.TemporaryDirectory(prefix="chaosboard-bench-") as folder:
        os.environ["CHAOSBOARD_STATE"] = f"{folder}/state"
        for number, (name, fault, lagging) in zip(range(1, runs + 1), itertools.cycle(CASES)):
            for _ in range(ATTEMPTS):
                outcome = patroni_runs.run(cluster, fault, lagging=lagging)
                if outcome.result["faults"]:
                    break
                print(f"    {name:<21} {outcome.result['headline']}", flush=True)
            outcomes.append(outcome)
            print(f"{number:>3} {name:<21} {_line(outcome)}", flush=True)
            if outcome.problems:
                print(outcome.output)
        end_warden(Path(folder, "state"))
    agreed = sum(not outcome.problems for outcome in outcomes)
    print(
        f"patroni: {agreed} of {runs} runs agree with the observer and left the cluster whole; "
        f"{sum(o.failed_over for o in outcomes)} failovers, {sum(o.lost for o in outcomes)} lost writes in "
        f"{sum(o.lost > 0 for o in outcomes)} runs ({(time.monotonic() - began) / 60:.0f} min)"
    )
    return 0 if agreed == runs else 1


def _line(outcome: patroni_runs.Outcome) -> str:
    counted = (outcome.result["operations"] or {}).get("lost")
    parts = [
        f"lost {counted} (observer: {outcome.lost} of {outcome.acknowledged})",
        "failover" if outcome.failed_over else "same leader",
        *([] if outcome.two_primaries is None else [f"two primaries for {outcome.two_primaries:.2f} s"]),
        f"{outcome.result['verdict']}: {outcome.result['headline']}",
        *(f"WRONG: {problem}" for problem in outcome.problems),
    ]
    return "; ".join(parts)


if __name__ == "__main__":
    sys.exit(main(int(sys.argv[1]) if sys.argv[1:] else RUNS))
