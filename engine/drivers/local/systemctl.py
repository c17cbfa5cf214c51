"""The properties of a systemd unit, and orders to it, through `systemctl`."""

import contextlib
import os
import shutil
import subprocess
from collections.abc import Sequence
from pathlib import Path

from engine.errors import EngineError, Unreachable
from engine.formats import units
from engine.host.exits import exit_status
from engine.host.process_tracking import host_snapshot

GROUPS = Path("/sys/fs/cgroup")
SHOWN = (
    "Id",
    "LoadState",
    "ActiveState",
    "SubState",
    "MainPID",
    "ControlGroup",
    "FreezerState",
    "CPUQuotaPerSecUSec",
    "MemoryMax",
    "DropInPaths",
    "Result",
    "ExecMainStatus",
    "ExecMainCode",
    "ExecMainPID",
    "ExecMainExitTimestampMonotonic",
    "InvocationID",
    "Job",
    "Transient",
)
UP = ("active", "reloading")
LIFELINES = {
    "ssh",
    "sshd",
    "dbus",
    "dbus-broker",
    "docker",
    "containerd",
    "networking",
    "NetworkManager",
    "wpa_supplicant",
    "polkit",
    "init",
}
ORDER_TIMEOUT = 60.0  # seconds; a start waits until the unit is ready
Unit = dict[str, str]  # its properties


def why_not_available(user: bool) -> str:
    if not shutil.which("systemctl"):
        return "There is no systemctl on this host."
    if not user and not Path("/run/systemd/system").is_dir():
        return "This host was not booted with systemd."
    return ""


def run_systemctl(user: bool, *arguments: str) -> str:
    """Runs `systemctl` and returns its output. Raises Unreachable if systemd is silent, else EngineError."""
    if why := why_not_available(user):
        raise Unreachable(why, "Use the process driver.")
    command = ["systemctl", "--no-pager", "--no-ask-password", *(["--user"] if user else []), *arguments]
    environ = {**os.environ, "LC_ALL": "C"}
    environ.setdefault("XDG_RUNTIME_DIR", f"/run/user/{os.geteuid()}")
    try:
        done = subprocess.run(
            command,
            env=environ,
            capture_output=True,
            text=True,
            timeout=ORDER_TIMEOUT,
            stdin=subprocess.DEVNULL,
        )
    except subprocess.TimeoutExpired:
        raise Unreachable(f"systemctl {arguments[0]} did not end within {ORDER_TIMEOUT:g} s.") from None
    if done.returncode != 0:
        words = done.stderr.strip().splitlines() or ["no reason given"]
        kind = Unreachable if "connect to bus" in done.stderr else EngineError
        raise kind(f"systemctl {' '.join(arguments)} failed: {words[0].rstrip('.')}.")
    return done.stdout


def start(user: bool, unit: str, *flags: str) -> None:
    """Starts a unit at once, even if it has hit its start limit or is waiting for its RestartSec.

    A plain `start` waits with it, for hours where RestartSec says so.
    """
    if show(user, unit)["Transient"] != "yes":  # systemd would forget it
        with contextlib.suppress(EngineError):
            run_systemctl(user, "reset-failed", "--", unit)
    waits = show(user, unit)["SubState"] == "auto-restart"
    run_systemctl(user, "restart" if waits else "start", *flags, "--", unit)


def is_up(unit: Unit) -> bool:
    """Returns whether the unit runs and has no pending job, such as a stop that waits for other units."""
    return unit["ActiveState"] == "reloading" or (unit["ActiveState"] == "active" and not unit["Job"])


def is_starting(unit: Unit) -> bool:
    """Returns whether the unit is starting now, rather than waiting for its RestartSec."""
    return unit["ActiveState"] == "activating" and unit["SubState"] != "auto-restart"


def is_lifeline(unit: str) -> bool:
    """Returns whether the unit keeps this host reachable, as sshd and the network do."""
    name = unit.rpartition(".")[0]
    return name in LIFELINES or name.startswith(("systemd-", "user@", "getty@", "serial-getty@"))


@host_snapshot.once
def show(user: bool, unit: str) -> dict[str, str]:
    """Returns the unit's properties. LoadState is `not-found` if there is no such unit."""
    return parse_properties(run_systemctl(user, "show", f"--property={','.join(SHOWN)}", "--", unit))


def parse_properties(printed: str) -> dict[str, str]:
    properties = dict.fromkeys(SHOWN, "")
    properties.update(line.partition("=")[::2] for line in printed.splitlines() if "=" in line)
    return properties


def describe_exit(unit: dict[str, str]) -> str:
    """Describes how a unit failed, such as "exit code 1". Returns "" after a normal stop."""
    status = unit["ExecMainStatus"]
    return {
        "oom-kill": "out of memory",
        "exit-code": f"exit code {status}",
        "signal": f"signal {status}",
        "core-dump": f"signal {status}",
        "timeout": "timeout",
        "watchdog": "watchdog timeout",
    }.get(unit["Result"], "")


def last_exit(unit: Unit) -> tuple[exit_status.Exit, ...]:
    """Returns the main process's exit as a tuple of one, or (). systemd forgets it at the next start."""
    code, number = int(unit["ExecMainCode"] or 0), int(unit["ExecMainStatus"] or 0)
    if not code:
        return ()
    status, signal = (number, None) if code == os.CLD_EXITED else (None, exit_status.signal_name(number))
    at = int(unit["ExecMainExitTimestampMonotonic"]) * 1000
    return (
        exit_status.Exit(unit["ExecMainPID"], at, None, status, signal, unit["Result"] == "oom-kill" or None),
    )


def pids(group: str) -> list[int]:
    """The processes of a control group and those within it, on cgroup v2 or v1."""
    for root in (GROUPS, GROUPS / "systemd", GROUPS / "unified"):
        folder = root / group.lstrip("/")
        if group.strip("/") and (folder / "cgroup.procs").exists():
            files = [folder / "cgroup.procs", *folder.glob("**/*/cgroup.procs")]
            return [int(pid) for file in files for pid in _lines(file)]
    return []


def folders(group: str) -> list[str]:
    """Returns the directories with a control group's CPU and memory limits, on cgroup v2 or v1."""
    roots = [GROUPS] if has_only_cgroup_v2() else [GROUPS / "cpu", GROUPS / "memory"]
    return [str(root / group.strip("/")) for root in roots if group.strip("/")]


def _lines(file: Path) -> list[str]:
    try:
        return file.read_text().split()
    except OSError:
        return []  # the group went away meanwhile


def has_only_cgroup_v2() -> bool:
    return (GROUPS / "cgroup.controllers").exists()


def is_freezable(group: str) -> bool:
    """Returns whether the kernel can freeze the whole control group, which needs cgroup v2."""
    return (GROUPS / group.strip("/") / "cgroup.freeze").exists()


def unit_of(pid: int) -> tuple[bool, str]:
    """Returns (is a user unit, service name) for the service whose main process is `pid`, or "" as name."""
    user, unit = group_of(pid)
    try:
        return user, unit if unit and main_pids(user, [unit]).get(unit) == pid else ""
    except EngineError:
        return user, ""


def group_of(pid: int) -> tuple[bool, str]:
    """Returns (is a user unit, service name) for the service that contains `pid`, or "" as name."""
    try:
        groups = [line.split(":", 2)[1:] for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines()]
    except OSError:
        return False, ""
    path = next((path for name, path in groups if name in ("", "name=systemd") and path != "/"), "")
    unit, user = path.rpartition("/")[2], "/user@" in path
    return user, unit if unit.endswith(".service") and not why_not_available(user) else ""


def main_pids(user: bool, units: Sequence[str]) -> dict[str, int]:
    """Maps each running unit to its main pid. Raises EngineError."""
    return {unit["Id"]: pid for unit in show_all(user, units) if (pid := int(unit["MainPID"] or 0))}


def find_services(user: bool, pattern: str) -> list[dict[str, str]]:
    """The properties of the services whose names match the pattern, without those that were stopped. Raises EngineError."""
    states = "--state=active,reloading,activating,deactivating,failed"
    listed = run_systemctl(
        user, "list-units", "--plain", "--full", "--no-legend", "--type=service", states, "--", pattern
    )
    names = [line.split()[0] for line in listed.splitlines() if line.strip()]
    return show_all(user, names)


@host_snapshot.once
def show_all(user: bool, units: Sequence[str], more: Sequence[str] = ()) -> list[Unit]:
    """Returns the usual and `more` properties of each unit."""
    if not units:
        return []
    printed = run_systemctl(user, "show", f"--property={','.join((*SHOWN, *more))}", "--", *units)
    return [parse_properties(block) for block in printed.split("\n\n")]


def to_cpu_quota(shown: str) -> str:
    """Converts a CPUQuotaPerSecUSec value such as `200ms` to a CPUQuota= percentage, or "" for no limit."""
    if shown in ("", "infinity"):
        return ""
    seconds = units.parse(shown, "duration")
    return f"{seconds * 100:.6g}%"
