"""The link proxy, which outlives the board: services keep using their links while no board runs."""

import sys
from pathlib import Path

import psutil

from chaosboard import processes
from chaosboard.supervisor.part import Keeper, Part
from engine import ROOT, proxy
from engine.errors import EngineError
from engine.formats.text import count
from engine.runtime.installation import ENGINE

SUCCESSION_INTERVAL = 5.0  # seconds between tries to replace the program of a running proxy
LISTED = 3  # links that are named at the end


def part(state: Path) -> Part:
    return Part("links", _command(state), lambda _log: _hello(state) is not None)


def _command(state: Path) -> tuple[str, ...]:
    return (sys.executable, "-m", "engine.proxy.server", "--state", str(state))


def _hello(state: Path) -> proxy.Answer | None:
    """The proxy's pid, version and links; None if none answers."""
    try:
        return proxy.call(state, {"do": "hello"})
    except EngineError:
        return None


class Adopted:
    """A process that another one started, with what `Keeper` uses of a `subprocess.Popen`."""

    returncode = 0  # unknown

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self._process = psutil.Process(pid)

    def poll(self) -> int | None:
        return None if processes.is_alive(self._process) else self.returncode


class LinkKeeper(Keeper):
    """Adopts the proxy that an earlier board left, and brings its program up to date."""

    succession_due = 0.0

    def start(self, now: float) -> None:
        running = _hello(self.state)
        if running is None:
            super().start(now)
            return
        self.process, self.started, self.up = Adopted(running["pid"]), now, True
        self.say(f"  {self.part.name:<16}{count(len(running['links']), 'link')} still open")

    def check(self, now: float) -> None:
        super().check(now)
        if self.up and now >= self.succession_due:
            self.succession_due = now + SUCCESSION_INTERVAL
            self._bring_up_to_date()

    def _bring_up_to_date(self) -> None:
        running = _hello(self.state)
        if running is None or running["version"] == proxy.version():
            self.succession_due = float("inf")
            return
        try:
            proxy.call(self.state, {"do": "succeed", "command": _command(self.state), "folder": str(ROOT)})
        except EngineError:
            return  # a fault is active on a link: at the next try
        self.say(f"  {self.part.name:<16}replaced by this version; its links stay open")


def others(marked: list[psutil.Process], state: Path) -> list[psutil.Process]:
    """The processes without the link proxy, unless it hangs or is of a version that cannot be adopted."""
    adoptable = (_hello(state) or {}).get("pid")
    return [process for process in marked if process.pid != adoptable]


def release(state: Path) -> list[str]:
    """Ends the proxy if it has no link. Returns the messages about links that stay open."""
    running = _hello(state)
    if running is None:
        return []
    links = [f"{listen} -> {upstream}" for listen, upstream in running["links"].items()]
    if not links:
        processes.stop([psutil.Process(running["pid"])])
        return []
    named = ", ".join(links[:LISTED]) + (f" and {len(links) - LISTED} more" if len(links) > LISTED else "")
    stay = f"{count(len(links), 'link')} {'stays' if len(links) == 1 else 'stay'} open: {named}."
    return [stay, f"Close links with: {ENGINE} links close --all --state {state}"]
