"""Checks that chaosboard could not make. They are no samples, since they say nothing about the service."""

from collections.abc import Sequence
from pathlib import Path

import orjson

from engine.records.samples import UNTESTED_FILE, LineTail, Status, Writer
from engine.runtime.clock import NS

MAX_REASON = 300  # characters


class Sink:
    """Passes the results of checks to `writer`, and writes the untested ones to `untested.jsonl` instead."""

    def __init__(self, writer: Writer, directory: Path) -> None:
        self._writer = writer
        self._file = (directory / UNTESTED_FILE).open("ab", buffering=0)

    def add(self, scheduled: int, latency: int, probe: int, node: int, status: int, error: str = "") -> None:
        if status != Status.UNTESTED:
            self._writer.add(scheduled, latency, probe, node, status, error)
            return
        line = {"scheduled": scheduled, "probe": probe, "node": node, "why": error[:MAX_REASON]}
        self._file.write(orjson.dumps(line) + b"\n")

    def close(self) -> None:
        self._file.close()


def last_reason(probes: Sequence[str], directory: Path, until: int, over: float) -> str:
    """Returns why a probe could not check in the `over` seconds before `until` (monotonic ns), or ""."""
    lines = LineTail(directory / UNTESTED_FILE).read()
    if not lines or lines[-1]["scheduled"] < until - over * NS:
        return ""
    return f"Probe {probes[lines[-1]['probe']]} can't check: {lines[-1]['why'].rstrip('.')}."
