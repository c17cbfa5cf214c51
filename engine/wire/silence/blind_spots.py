"""The periods in which a service recovered while a run held its requests back. Times are monotonic ns."""

from contextlib import suppress
from pathlib import Path

import orjson

from engine.records.samples import LineTail

FILE = "blind-spots.jsonl"


def write_blind_spot(directory: Path, instrument: str, start: int, end: int) -> None:
    """Appends a blind spot of a probe or journey to the run's file, which several processes share."""
    with suppress(OSError), (directory / FILE).open("ab") as file:
        file.write(orjson.dumps({"instrument": instrument, "from": start, "to": end}) + b"\n")


def read_blind_spots(directory: Path, instrument: str) -> list[tuple[int, int]]:
    rows = LineTail(directory / FILE).read()
    return [(row["from"], row["to"]) for row in rows if row["instrument"] == instrument]
