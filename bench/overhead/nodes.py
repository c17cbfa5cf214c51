"""What monitoring shows of nodes: `python -m bench.nodes [kernel] [cluster] [page] [--minutes 30]`. Needs root.

kernel   Runs the faults `cpu` and `memory` on a process and on a container. The charts of each run must be within 10% of
         the kernel's counters, which the benchmark reads by itself.
cluster  A real dashboard monitors a Redis under Sentinel and a PostgreSQL pair, both with writes. A failover by hand must
         appear within two check intervals. A stopped replication must open one incident, and close it. Then the healthy
         clusters must open none for `--minutes`.
page     Stores 90 days of samples for 200 services, and gives their size. Chromium must draw a service's charts within 1 s.
"""

import argparse
import sys
import tempfile
from pathlib import Path

from bench.overhead import _cluster_incidents, _service_page
from tests.support.hosts import docker_engine
from tests.support.runs import kernel_counters
from tests.support.runs.wardens import end_warden

PARTS = ("kernel", "cluster", "page")
TOLERANCE = 0.1
UNITS = {"cpu": (1, "cores"), "memory": (2**20, "MiB")}


def agrees_with_kernel(folder: Path) -> bool:
    for kind in ("process", "container"):
        (folder / kind).mkdir()
    results = {"process": kernel_counters.in_process(folder / "process")}
    end_warden(folder / "process" / "state")
    with docker_engine.running() as engine:
        results["container"] = kernel_counters.in_container(folder / "container", engine)
    ratios = []
    for kind, faults in results.items():
        for fault, figures in faults.items():
            for figure, (size, unit) in UNITS.items():
                chart, kernel = (value / size for value in figures[figure])
                ratios.append(chart / kernel)
                print(
                    f"nodes: {kind} under {fault}: ours {chart:.3f} {unit}, kernel {kernel:.3f}, ratio {ratios[-1]:.3f}"
                )
    return all(abs(ratio - 1) <= TOLERANCE for ratio in ratios)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.nodes", description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="|".join(PARTS))
    parser.add_argument("--minutes", type=float, default=30)
    arguments = parser.parse_args()
    if unknown := set(arguments.parts) - set(PARTS):
        parser.error(f"Unknown part {min(unknown)}.")
    parts, results = arguments.parts or PARTS, []
    with tempfile.TemporaryDirectory(prefix="chaosboard-nodes-") as name:
        if "kernel" in parts:
            results.append(agrees_with_kernel(Path(name)))
        if "cluster" in parts:
            results.append(_cluster_incidents.measure(Path(name), arguments.minutes * 60))
        if "page" in parts:
            results.append(_service_page.measure(Path(name)))
    return int(not all(results))


if __name__ == "__main__":
    sys.exit(main())
