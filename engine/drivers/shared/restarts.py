"""Helps the process driver to start a process again, and reads back whether it works and who started it."""

import os
import shutil

from engine.errors import Unreachable
from engine.formats.text import seconds
from engine.host import managers, processes
from engine.host.processes import Identity, short
from engine.host.restarting import respawn, successors
from engine.target.capabilities import Captured, ReadBack


def explain_down(name: str, captured: Captured) -> ReadBack:
    """Returns the failed rollback check of a node that does not run, with the reason."""
    if manager := managers.from_captured(captured):
        if why := manager.why_not_start():
            return ReadBack(False, f"{name} does not run: {why}")
        delayed = manager.why_delayed()
        text = f"{name} does not run: {manager.name} has not started it"
        return ReadBack(False, f"{text}, since {delayed}" if delayed else text, returning=True)
    why = captured.get("left_down", "")
    return ReadBack(False, f"{name} was not started: {why}" if why else f"{name} does not run")


def check_restarted(name: str, captured: Captured, pid: int) -> ReadBack:
    """Verifies that the node, which runs as `pid`, serves again, and says who started it."""
    text, place, manager = f"{short(pid)} is running", captured.get("place"), managers.from_captured(captured)
    if pid == captured["family"][0]["pid"]:
        return ReadBack(True, text, untouched=True)
    if place is None:
        return ReadBack(True, text)
    try:
        family = processes.tree(pid)
    except Unreachable:
        return ReadBack(False, f"{name} was started again and ended", returning=manager is not None)
    if manager and (why := manager.why_not_ready(pid)):
        return ReadBack(False, f"{text} under {manager.name}, but {why}", returning=True)
    loading = manager is not None and manager.is_loading()
    if not successors.works(place, family, captured.get("released", 0), loading=loading):
        return ReadBack(False, f"{text}, but does not serve yet", returning=True)
    if manager:
        return ReadBack(True, f"{text}, started by {manager.name}{_describe_restart(captured, family[0])}")
    supervisor = successors.supervisor_of(place)
    if successors.is_supervised(place, pid):
        who = "replaced" if "killed" in captured else f"started by {short(supervisor)}"
        return ReadBack(True, f"{text}, {who}{_describe_restart(captured, family[0])}")
    if leader := captured.get("follows"):
        return ReadBack(True, f"{text} read-only, since {leader} is the leader now")
    return ReadBack(True, f"{text}, since {short(supervisor)} did not start it again" if supervisor else text)


def _describe_restart(captured: Captured, process: Identity) -> str:
    if captured.get("asked"):
        return " at chaosboard's request"
    if process["started"] < captured.get("released", 0):
        return " and kept frozen by chaosboard until the rollback"
    return (
        f" after {_format_delay(successors.delay(captured['killed'], process))}"
        if "killed" in captured
        else ""
    )


def _format_delay(delay: float) -> str:
    """Formats a delay as `80 ms` or `1.20 s`. Start times are only known to 10 ms."""
    if delay < 0.01:
        return "< 10 ms"
    return f"{delay * 1000:.0f} ms" if delay < 1 else seconds(delay)


def switch_user_prefix(how: respawn.Launch) -> list[str]:
    """Returns the command prefix that switches to the user of the process, or nothing for the current user."""
    if how.get("uid") in (None, os.geteuid()):
        return []
    setpriv = shutil.which("setpriv") or "setpriv"
    memberships = ",".join(map(str, how["standing"].get("memberships", [])))
    groups = f"--groups={memberships}" if memberships else "--clear-groups"
    return [setpriv, f"--reuid={how['uid']}", f"--regid={how['gid']}", groups, "--"]
