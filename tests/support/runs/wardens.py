"""The warden of a state directory, as a process that a test ends."""

import contextlib
from pathlib import Path

import psutil

from tests.support.harness.deadline import until


def warden_processes(state: Path) -> list[psutil.Process]:
    """The processes that watch `state`, or wait for their turn to do so."""
    return [
        process
        for process in psutil.process_iter(["cmdline"])
        if {"engine.undo.warden", str(state)} <= set(process.info["cmdline"] or [])
    ]


def end_warden(state: Path) -> None:
    """Ends the warden of `state`, if there is one, and returns when it has ended."""
    for process in warden_processes(state):
        with contextlib.suppress(psutil.NoSuchProcess):
            process.terminate()
    until(lambda: not warden_processes(state))
