"""Whether the parts that systemd runs on one machine make a whole board, without the supervisor."""

from collections.abc import Callable
from pathlib import Path

import psutil

from chaosboard import processes
from chaosboard.supervisor import links, parts
from tests.support.harness.deadline import until
from tests.support.hosts.bare_machine import Machine

PARTS = {part.name for part in (*parts.board(Path(), "", 0), links.part(Path()))}
STATE = Path("/var/lib/chaosboard")
PYTHON = "runuser -u chaosboard -- .venv/bin/python"
DOWNLOAD = 'from apps import sites, uploads; print(sites.ask(*sites.others(), uploads.read, "histories/1", 0, seconds=50))'


def check_parts(machine: Machine, first_web: Callable[[], bool], second_web: Callable[[], bool]) -> str:
    """`first_web` and `second_web` tell whether that web process is ready."""
    until(lambda: first_web() and second_web())
    family = psutil.Process(machine.init).children(recursive=True)
    marked = {processes.part(process) for process in processes.find_processes(STATE) if process in family}
    assert marked >= PARTS, "faults must not hit a part"

    machine.run(f"echo uploaded | install -D -m 644 /dev/stdin {STATE}/histories/1")
    machine.run("install -d -o chaosboard /var/lib/other")  # another state directory stands for another host
    assert "uploaded" in machine.run(
        f"CHAOSBOARD_STATE=/var/lib/other {PYTHON} manage.py shell -c '{DOWNLOAD}'"
    )

    refusal = machine.run(f"{PYTHON} -m chaosboard.supervisor --port 8003 2>&1 || echo status $?")
    assert "already running" in refusal, refusal
    assert refusal.endswith("status 1"), refusal

    machine.systemctl("kill", "--signal=KILL", "chaosboard-web@8001")
    machine.systemctl("stop", "chaosboard-web@8001")  # or systemd would start it again
    until(second_web)  # a part that has stalled counts as missing for a moment
    return "parts: all are marked and share their files, and one web process may die"
