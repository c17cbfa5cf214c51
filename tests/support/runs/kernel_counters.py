"""Runs the faults `cpu` and `memory` on a node, and compares the run's charts with counters that it reads by itself.

`python -m tests.support.runs.kernel_counters FOLDER [CONTAINER_ID]` prints {fault: {figure: [chart, kernel]}}.
"""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path
from statistics import mean

import numpy as np
import psutil

from engine import ROOT

FAULTS = {"cpu": {"workers": 1, "load": "50%"}, "memory": {"size": "128MiB"}}
SECONDS, SETTLING = 9, 2.5
# Only the child works and holds memory.
FAMILY = """
import os, time
if os.fork():
    os.wait()
held = b"x" * 2**27
while True:
    end = time.process_time() + 0.03
    while time.process_time() < end:
        pass
    time.sleep(0.07)
"""


def of_family(pid):
    """The scheduler's nanoseconds and VmRSS, neither of which chaosboard reads."""
    pids = [pid, *(child.pid for child in psutil.Process(pid).children())]
    cpu = sum(int(Path(f"/proc/{one}/schedstat").read_text().split()[0]) for one in pids)
    sizes = (Path(f"/proc/{one}/status").read_text().partition("VmRSS:")[2].split()[0] for one in pids)
    return cpu / 1e9, sum(map(int, sizes)) * 1024


def working_set(group, usage, inactive):
    stat = dict(map(str.split, (group / "memory.stat").read_text().splitlines()))
    return int((group / usage).read_text()) - int(stat[inactive])


def of_container(id):
    """Memory is what `docker stats` shows. Whether a file's cache counts for the container depends on who read it first."""
    groups = Path("/sys/fs/cgroup")
    for group in groups.glob(f"*/{id}"):  # v2
        seconds = int((group / "cpu.stat").read_text().split()[1]) / 1e6
        return seconds, working_set(group, "memory.current", "inactive_file")
    cpu, memory = (next(groups.glob(f"{name}/*/{id}")) for name in ("cpuacct", "memory"))
    seconds = int((cpu / "cpuacct.usage").read_text()) / 1e9
    return seconds, working_set(memory, "memory.usage_in_bytes", "total_inactive_file")


def compare(folder, driver, read):
    experiment = {
        "name": "Pressure",
        "target": "jobs",
        "targets": [{"name": "jobs", "kind": "worker", "nodes": [{"name": "n1", "driver": driver}]}],
        "steady_state": [{"probe": "worker", "every": "200ms", "tolerance": {"availability": ">= 1%"}}],
        "baseline": "2s",
        "faults": [
            {"at": f"{i * (SECONDS + 2)}s", "for": f"{SECONDS}s", name: {"nodes": "all", **settings}}
            for i, (name, settings) in enumerate(FAULTS.items())
        ],
        "recovery": {"timeout": "20s", "stable": "1s"},
    }
    (file := folder / "experiment.yaml").write_text(json.dumps(experiment))
    command = [sys.executable, "-m", "engine", "run", str(file), "--json", str(folder / "result.json")]
    environ, readings = {**os.environ, "CHAOSBOARD_STATE": str(folder / "state")}, []
    with subprocess.Popen(command, cwd=ROOT, env=environ, stdout=sys.stderr) as run:
        while run.poll() is None:
            readings.append((time.monotonic(), *read()))
            time.sleep(0.1)  # the interval of the readings
    events = [
        json.loads(line) for line in next(folder.glob("state/runs/*/events.jsonl")).read_text().splitlines()
    ]
    zero = next(event["data"]["ns"] for event in events if event["data"].get("ns")) / 1e9
    intervals = [event["data"] for event in events if event["kind"] == "interval"]
    samples = [
        (zero + one["t"] + one["width"] / 2, own) for one in intervals for own in one.get("resources", ())
    ]
    (times, cpu, memory), figures = zip(*readings, strict=True), {}
    for fault in json.loads((folder / "result.json").read_text())["faults"]:
        start, end = zero + fault["injected_at"] + SETTLING, zero + fault["healing_at"] - 0.5
        (first, _), *during = [(at, own) for at, own in samples if start < at < end]
        spans = np.diff([first, *(at for at, _ in during)])
        used = np.diff(np.interp([first, during[-1][0]], times, cpu))[0]
        figures[fault["name"]] = {
            "cpu": [np.average([own["cpu"] for _, own in during], weights=spans), used / spans.sum()],
            "memory": [
                mean(own["memory"] for _, own in during),
                np.interp([at for at, _ in during], times, memory).mean(),
            ],
            "limits": [during[0][1].get("cpu_limit"), during[0][1].get("memory_limit")],
        }
    return figures


def in_process(folder):
    with ExitStack() as stack:
        parent = stack.enter_context(subprocess.Popen([sys.executable, "-Sc", FAMILY], process_group=0))
        stack.callback(os.killpg, parent.pid, signal.SIGKILL)
        return compare(folder, {"process": {"pid": parent.pid}}, lambda: of_family(parent.pid))


def in_container(folder, engine):
    """The run must see the container's processes, so it starts in the namespaces of the engine."""
    script = "while :; do i=0; while [ $i -lt 8000 ]; do i=$((i+1)); done; sleep 0.1; done"
    container = engine.run("jobs", f"sh -c '{script}'", mem_limit="400m", nano_cpus=1_500_000_000)
    inside = ["nsenter", "--all", "--target", str(engine.pid), f"--wd={ROOT}", "--", sys.executable]
    command = [*inside, "-m", __spec__.name, str(folder), container.id]
    return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)


if __name__ == "__main__":
    id = sys.argv[2]
    print(json.dumps(compare(Path(sys.argv[1]), {"docker": {"container": id}}, lambda: of_container(id))))
