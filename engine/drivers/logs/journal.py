"""The journal of a systemd unit, through `journalctl`."""

import os
import subprocess
import time

from engine.drivers.logs.reading import BLOCK
from engine.drivers.logs.stream import LogStream
from engine.errors import Refused

TIMEOUT = 10.0  # seconds for journalctl to open the journal


def follow_journal(user: bool, unit: str, stream: LogStream) -> None:
    """Copies the unit's journal into the stream. journalctl exits by itself when its reader dies."""
    command = ["journalctl", "--no-pager", "--all", f"--{'user-' * user}unit={unit}"]
    start = [f"--lines={stream.history}"] if stream.history else ["--no-tail", f"--since=@{time.time():.6f}"]
    _require_access(command, user)
    with (
        subprocess.Popen(
            [*command, "--output=cat", "--quiet", "--follow", *start],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
        ) as reader,
        stream.connected(reader.kill),
    ):
        while reader.stdout and (data := os.read(reader.stdout.fileno(), BLOCK)):
            stream.write(f"journal of {unit}", data)


def _require_access(command: list[str], user: bool) -> None:
    try:
        done = subprocess.run(
            [*command, "--lines=0"], stdin=subprocess.DEVNULL, capture_output=True, timeout=TIMEOUT
        )
    except FileNotFoundError:
        raise Refused("This host has no journalctl.", "Name the log files under `logs`.") from None
    if b"No journal files were found" in done.stderr:
        raise Refused("This host keeps no journal.", "Name the log files under `logs`.")
    if b"insufficient permissions" in done.stderr or (b"not seeing messages" in done.stderr and not user):
        raise Refused(
            "chaosboard is not allowed to read the journal.",
            "Add chaosboard's user to the group systemd-journal.",
        )
