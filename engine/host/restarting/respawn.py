"""Capturing how a process of this host was started, and starting it again the same way."""

import contextlib
import os
import select
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Callable, Collection, Sequence
from pathlib import Path
from typing import Required, TypedDict

import psutil

from engine import ROOT
from engine.errors import EngineError, NodeNotStarted, Refused, Unreachable
from engine.host import under_exec
from engine.host.control_groups.own_group import scopes
from engine.host.process_tracking import command_check, descriptors
from engine.host.processes import Identity, describe, identity, link, status, wait_for_exec
from engine.host.restarting import kernel_attributes as standing
from engine.host.restarting import restartable, start_directory
from engine.host.restarting.command_lines import REMEDY, HiddenCommandLine, read_original_command
from engine.state import OWNER, PART, usual_umask

_children: "deque[tuple[Identity, subprocess.Popen[bytes]]]" = deque(maxlen=256)  # the latest of `start`


class Launch(TypedDict, total=False):
    """How a process was started. `program` is what it runs, where `argv` has only a name of it."""

    argv: Required[list[str]]
    cwd: Required[str]
    started_in: str  # where that is not `cwd`
    environ: Required[dict[str, str]]
    uid: int | None  # None: ours
    gid: int | None
    program: str
    output: str  # the files that it writes to; "" where these are none
    errors: str
    standing: standing.Standing
    scope: scopes.Scope


def capture(
    pid: int,
    restart_command: list[str] | None = None,
    login: tuple[str, str] = ("", ""),
    told: Sequence[str] = (),
) -> Launch:
    """Returns all that is needed to start the process again as it was. The environment may hold secrets.

    `restart_command`, `login` and `told` are as in `read_original_command`. Raises Unreachable if the process is gone,
    and Refused if it could not be restarted.
    """
    try:
        process = psutil.Process(pid)
        wait_for_exec(process)
        why = restartable.why_not(pid) if sys.platform == "linux" else ""
        if why and not restart_command:
            raise Refused(f"{describe(pid)} {why}, so chaosboard would not be able to restart it.", REMEDY)
        as_root = bool(why) or restartable.was_root(pid)
        argv, environ = read_original_command(pid, restart_command, login, told)
        with process.oneshot():
            launch: Launch = {
                "argv": argv,
                "cwd": process.cwd(),
                "environ": environ,
                "uid": None
                if as_root
                else process.uids().real,  # a setuid program changes it by itself again
                "gid": None if as_root else process.gids().real,
            }
    except (psutil.NoSuchProcess, FileNotFoundError, ProcessLookupError):
        raise Unreachable(f"There is no process with pid {pid}.", "Enter its current pid.") from None
    except psutil.AccessDenied:
        raise Refused(
            f"{describe(pid)} belongs to another user, so chaosboard can't change it.",
            "Run chaosboard as that user.",
        ) from None
    if not launch["argv"]:
        raise Refused(f"{describe(pid)} has no command line, so chaosboard would not be able to restart it.")
    if (
        not restart_command
        and (first := start_directory.find_start_directory(argv, environ, launch["cwd"])) != launch["cwd"]
    ):
        launch["started_in"] = first
    launch["program"] = link(f"/proc/{pid}/exe").removesuffix(" (deleted)") or launch["argv"][0]
    if restart_command:
        _check_restart_command(pid, launch)
    elif sys.platform == "linux":
        _check_own_command(pid, launch)
    if not restart_command and (before := under_exec.prefix(pid)):
        launch["argv"], launch["program"] = [*before, executable(launch) or argv[0], *argv[1:]], ""
    launch["output"] = _linked_regular_file(f"/proc/{pid}/fd/1")
    launch["errors"] = _linked_regular_file(f"/proc/{pid}/fd/2")
    _check_logs(pid, launch)
    launch["standing"] = standing.capture(pid)
    if scope := scopes.scope_with_limits(pid):
        launch["scope"] = scope
    return launch


def _check_logs(pid: int, launch: Launch) -> None:
    """Raises Refused if this user can't write to the process's log files. Another user may have opened them, as in `sudo
    -u app server > log`.
    """
    for log in (launch["output"], launch["errors"]):
        if log and os.path.exists(log) and not os.access(log, os.W_OK):
            raise Refused(
                f"{describe(pid)} logs to {log}. chaosboard may not write there, so it could not restart the process.",
                "Make that file writable for chaosboard's user, or run chaosboard as root.",
            )


def _check_own_command(pid: int, launch: Launch) -> None:
    """Raises Refused unless the command line starts the program that runs, with its script."""
    argv, folder, running = launch["argv"], launch.get("started_in") or launch["cwd"], launch["program"]
    program = command_check.program_of(executable(launch) or argv[0], folder, launch["environ"])
    if not program and os.path.sep in argv[0]:
        why = f"can't be run as {os.path.normpath(os.path.join(folder, argv[0]))} now"
    elif not program or not _leads_to(argv[0], program, running):
        raise HiddenCommandLine(pid)
    else:
        why = command_check.why_no_input(running, argv, folder) or _why_moved(launch)
    if why:
        raise Refused(f"{describe(pid)} {why}, so chaosboard would not be able to restart it.", REMEDY)


def _leads_to(name: str, program: str, running: str) -> bool:
    """Whether `program` is the running one, its next release, or a wrapper that gave it its own path by `exec -a`."""
    with contextlib.suppress(OSError):
        if os.path.samefile(program, running):
            return True
    is_wrapper = os.path.sep in name and command_check.is_script(program)
    return is_wrapper or os.path.basename(os.path.realpath(program)) == os.path.basename(running)


def _why_moved(launch: Launch) -> str:
    """Returns a reason if the arguments name the process's former directory, which was moved or deleted since, or else
    "".
    """
    before = launch["environ"].get("PWD", "")
    if os.path.isabs(before) and not os.path.exists(before) and f"{before}/" in " ".join(launch["argv"]):
        return f"names a directory that was moved or deleted, {before}"
    return ""


def _check_restart_command(pid: int, launch: Launch) -> None:
    argv, folder, environ = launch["argv"], launch["cwd"], launch["environ"]
    if not os.path.isdir(folder):
        raise Refused(
            f"{describe(pid)} works in a directory that was deleted, {folder}, so chaosboard would not be able to restart it.",
            "Create that directory again.",
        )
    name = executable(launch) or argv[0]
    why = command_check.why_not_started([name, *argv[1:]], folder, environ)
    program = command_check.program_of(name, folder, environ)
    with contextlib.suppress(psutil.Error, OSError):  # it has just ended
        if not why and launch["uid"] is not None and not restartable.user_may_start(pid, program):
            why = f"the user of the process may not run {program}"
    if why:
        raise Refused(
            f"The restart_command of {describe(pid)} would not start it: {why}.",
            "Correct restart_command. Absolute paths are safest.",
        )


def start(launch: Launch, pid_file: Path | None = None) -> Identity:
    """Starts a captured process again, in a session of its own, and returns its identity.

    The new pid is in `pid_file` before the program begins.
    """
    other = (launch["uid"], launch["gid"]) if launch.get("uid") not in (None, os.geteuid()) else (None, None)
    wanted = launch.get("standing", {})
    with (
        open(launch.get("output") or os.devnull, "ab") as output,
        open(launch.get("errors") or launch.get("output") or os.devnull, "ab") as errors,
    ):
        try:
            child = subprocess.Popen(
                launch["argv"],
                executable=executable(launch),
                cwd=launch.get("started_in") or launch["cwd"],
                env=launch["environ"],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=errors,
                start_new_session=True,
                umask=wanted.get("umask", usual_umask()),
                preexec_fn=_make_preexec(pid_file, standing.make_attribute_setter(wanted, *other)),
            )
        except (OSError, subprocess.SubprocessError) as error:
            why = (
                error.strerror
                if isinstance(error, OSError)
                else f"chaosboard can't switch to its user {launch['uid']}"
            )
            raise NodeNotStarted(
                f"{launch['argv'][0]} could not be started: {why}.", "Start it by hand."
            ) from None
    started = identity(child.pid)
    _children.append((started, child))
    threading.Thread(target=_reap, args=[child], daemon=True).start()
    if "scope" in launch:
        scopes.restore(launch["scope"], child.pid)
    return started


def exit_code(process: Identity) -> int | None:
    """The exit status, or the negative signal, of a process that `start` has started here; else None."""
    return next((child.returncode for started, child in list(_children) if started == process), None)


def _reap(child: "subprocess.Popen[bytes]") -> None:
    """Waits for the end of `child`, so that it leaves no zombie while we live.

    `wait` alone would also return when `traced` stops the child, which then would not hear of it.
    """
    with contextlib.suppress(OSError, AttributeError):  # Linux before 5.3, macOS
        end = descriptors.of_process(child.pid)
        try:
            poll = select.poll()
            poll.register(end, select.POLLIN)
            poll.poll()
        finally:
            os.close(end)
    child.wait()


def find_unrecorded_start(launch: Launch, old: Identity, but: Collection[int] = ()) -> Identity | None:
    """Returns a process that was started from `launch` after `old` by a starter that died before recording it, or None.

    `but` are processes of other nodes.
    """
    for pid in (pid for pid in psutil.pids() if pid not in but):
        try:
            # Cheap checks first: reading the environment of a process is slow where memory is short.
            # A forked worker leads no session.
            if os.getsid(pid) != pid or (candidate := identity(pid))["started"] <= old["started"]:
                continue
            process = psutil.Process(pid)
            if process.cwd() not in (launch["cwd"], launch.get("started_in")) or status(candidate) == "gone":
                continue
            if read_original_command(pid) == (launch["argv"], launch["environ"]):
                return candidate
        except (EngineError, OSError, psutil.Error):
            continue
    return None


def executable(launch: Launch) -> str | None:
    """Returns the program's path if the command has only its name, or else None. A script runs by its own name, so that
    its interpreter is found as before.
    """
    program = launch.get("program") or ""
    first = launch["argv"][0]
    if os.path.sep in first or not program:
        return None
    return program if os.path.basename(program) == os.path.basename(first) else None


def _make_preexec(pid_file: Path | None, assume: Callable[[], None] | None) -> Callable[[], None] | None:
    """Returns the function that a new process runs before exec: it writes the pid file, and then calls `assume`."""
    if pid_file is None:
        return assume

    def write_and_assume() -> None:
        with contextlib.suppress(OSError):
            write_pid(pid_file, os.getpid())
        if assume:
            assume()

    return write_and_assume


def write_pid(file: Path, pid: int) -> None:
    """Overwrites the pid file in place, so that a kill leaves no other file behind, and readers see one of the two pids.

    A file that holds more than a pid is the program's own, as PostgreSQL's: that one is left to it.
    """
    with contextlib.suppress(OSError, UnicodeDecodeError):
        if len(file.read_text().split()) > 1:
            return
    file.parent.mkdir(parents=True, exist_ok=True)
    is_new = not file.exists()
    descriptor = os.open(file, os.O_WRONLY | os.O_CREAT, 0o644)
    try:
        if is_new:  # whatever our umask: a program of another user, as PostgreSQL, must read it to start
            os.fchmod(descriptor, 0o644)
        os.ftruncate(descriptor, os.write(descriptor, f"{pid}\n".encode()))
    finally:
        os.close(descriptor)


def start_part(module: str, part: str, folder: Path) -> None:
    """Starts `python -m MODULE` on a state directory, in a session of its own; it logs to `PART.log`."""
    folder.mkdir(parents=True, exist_ok=True)
    environ = {**os.environ, OWNER: str(folder), PART: part}
    with open(folder / f"{part}.log", "ab") as log:
        subprocess.Popen(
            [sys.executable, "-m", module, "--state", str(folder)],
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            env=environ,
            start_new_session=True,
            cwd=ROOT,
        )


def _linked_regular_file(path: str) -> str:
    file = link(path).removesuffix(" (deleted)")
    return file if file.startswith("/") and os.path.isfile(file) else ""
