"""The monitor beside that of the last release, for `bench.monitors`. Both check the same services at the same time."""

import sqlite3
import sys
import time
from contextlib import ExitStack, closing
from pathlib import Path

import psutil

from bench.overhead._web_targets import PORT, address
from engine import ROOT
from tests.promises import releases

# Runs with the code of either version. A service with a pid gets the process driver.
FILL = """
import sys, django
django.setup()
from django.core.management import call_command
from apps.targets.models import Environment, Node, Target
call_command("migrate", verbosity=0)
environment, _ = Environment.objects.get_or_create(name="default")
nodes = [line.split() for line in open(sys.argv[1])]
targets = Target.objects.bulk_create(
    Target(name=f"web {i}", kind="http", environment=environment, collects_logs=False) for i in range(len(nodes))
)
Node.objects.bulk_create(
    Node(target=target, name="web", address=address, control="process", control_params={"pid": int(*pid)})
    if pid else Node(target=target, name="web", address=address)
    for target, (address, *pid) in zip(targets, nodes)
)
"""
WARM_UP = 45.0  # seconds, in which both find the processes
WRITE_INTERVAL = 180.0  # seconds between two writes of 2,000 services; the measured time must include one
MAX_RATIO = 1.5


def _spent(process: psutil.Process) -> float:
    return sum(process.cpu_times()[:4])


def _end(process: psutil.Popen) -> None:
    for member in (process, *process.children(recursive=True)):
        member.kill()
    process.wait()


def compare(count: int, with_resources: int, seconds: float, folder: Path) -> bool:
    """The servers of `_web_targets` must be running. Each node with resources is a shell with one child."""
    versions = {"ours": ROOT, releases.RELEASES[-1]: releases.unpack(releases.RELEASES[-1], folder)}
    with ExitStack() as stack:

        def start(*argv: str, **how: object) -> psutil.Popen:
            stack.callback(_end, process := psutil.Popen(argv, **how))
            return process

        pids = [start("sh", "-c", "sleep 86400; true").pid for _ in range(with_resources)]
        lines = [f"{address(i)}:{PORT} {pids[i] if i < len(pids) else ''}\n" for i in range(count)]
        (folder / "nodes").write_text("".join(lines))
        environments = {
            name: releases.environment(code, folder / f"state-{name}") for name, code in versions.items()
        }
        for name, code in versions.items():
            releases.python(code, environments[name], "-c", FILL, folder / "nodes")
        parents = [
            start(sys.executable, "manage.py", "monitor", cwd=code, env=environments[name])
            for name, code in versions.items()
        ]
        time.sleep(WARM_UP)
        monitors = [parent.children()[0] for parent in parents]
        before = [_spent(monitor) for monitor in monitors]
        time.sleep(seconds := max(seconds, WRITE_INTERVAL))
        ours, theirs = (
            (_spent(monitor) - spent) / seconds for monitor, spent in zip(monitors, before, strict=True)
        )
        with closing(sqlite3.connect(folder / "state-ours" / "db.sqlite3")) as database:
            (sampled,) = database.execute(
                "SELECT count(DISTINCT target_id) FROM monitors_nodebucket"
            ).fetchone()
    print(
        f"monitors: with the resources of {sampled} nodes: ours {ours:.1%} of a core, "
        f"peer {releases.RELEASES[-1]} {theirs:.1%}, ratio {ours / theirs:.2f}"
    )
    return sampled == with_resources and ours <= MAX_RATIO * theirs
