"""The log patterns on the page of a run.

Logs are not events, so they never pass through the event table or the websocket. While a run is active, the page
asks for what the recording has gained, at the host that has the file. A finished run has its patterns in its result.
"""

import json
from collections.abc import Iterable
from contextlib import suppress

from celery import shared_task

from apps import sites
from apps.runs.models import Run
from engine import collectors
from engine.formats.json_object import Json

MAX_READ = 2**19  # bytes of the recording for one answer, plus the rest of the last line
MAX_PATTERNS = 200  # on the page
LEVELS = ("error", "warning")  # the worst first


def patterns_after(run: Run, offset: int = 0) -> Json:
    """Returns the visible log patterns after byte `offset`. Raises Unreachable if the run's host is silent.

    An answer that is `final` replaces all earlier ones.
    """
    part: Json = {"rows": [], "offset": offset, "more": False}
    if run.done:
        part["rows"] = rows_of((run.result or {}).get("measurements", {}), "logs")
    elif run.phase and (zero := _baseline_start(run)) is not None:  # a run with a phase knows its services
        part = sites.ask(run.site, read, run.pk, offset, zero)
        part["rows"] = run.veil.result({"measurements": {"logs": part["rows"]}})["measurements"]["logs"]
    rows = part.pop("rows")
    patterns = sorted(merge_patterns(rows), key=rank)
    return part | {
        "final": run.done,
        "limit": MAX_PATTERNS,
        "patterns": patterns[:MAX_PATTERNS],
        "unlisted": sum(row["count"] for row in patterns[MAX_PATTERNS:]),
        "dropped": sum(row.get("dropped", 0) for row in rows),
        "missing": [{"node": row["node"], "why": why_missing(row)} for row in rows if row.get("missing")],
        "hidden": run.veil.watched,
    }


def _baseline_start(run: Run) -> int | None:
    """Returns the start of the baseline on the monotonic clock of the run's host."""
    phases = run.events.filter(kind="phase").values_list("data", flat=True)
    return next((phase["ns"] for phase in phases if "ns" in phase), None)


@shared_task(name="runs.logs")  # type: ignore[untyped-decorator]  # Celery has no types
def read(run_id: int, offset: int, zero: int) -> Json:
    """Returns the complete log entries after byte `offset`, as rows like those of the result."""
    data = b""
    path = Run(pk=int(run_id)).directory / collectors.file_name("logs")
    with suppress(FileNotFoundError), path.open("rb") as file:
        file.seek(offset)
        data = file.read(MAX_READ) + file.readline()
    complete, rows = data[: data.rfind(b"\n") + 1], []
    for line in complete.splitlines():
        with suppress(ValueError):  # a wrong offset begins within a line
            entry = json.loads(line)
            at = max((entry["time"] - zero) / 1e9, 0.0)
            rows.append({**entry["data"], "service": entry["service"], "node": entry["node"], "at": at})
    return {
        "rows": [*merge_patterns(rows), *(row for row in rows if "missing" in row or "dropped" in row)],
        "offset": offset + len(complete),
        "more": len(complete) >= MAX_READ,
    }


def rows_of(measurements: Json, collector: str) -> list[Json]:
    rows = measurements.get(collector)
    return [row for row in rows if isinstance(row, dict)] if isinstance(rows, list) else []


def why_missing(row: Json) -> str:
    """Returns why a node's data is missing, without the node, so that a page can group nodes by reason."""
    return str(row.get("why") or _why_of_old_row(row))


def _why_of_old_row(row: Json) -> str:
    """Returns why data is missing, from the sentence in a row of release 0.3.0 or earlier."""
    return str(row["missing"]).removeprefix(f"No stack of {row['node']}: ")


def merge_patterns(rows: Iterable[Json]) -> list[Json]:
    """Returns one row for each node and pattern, with its first example. Withheld texts are left out."""
    patterns: dict[tuple[str, str, str], Json] = {}
    for row in sorted((row for row in rows if "pattern" in row and row.get("count")), key=lambda r: r["at"]):
        first = {key: row.get(key, "") for key in ("service", "node", "pattern", "at", "level", "text")}
        pattern = patterns.setdefault((row["service"], row["node"], row["pattern"]), first)
        pattern["count"] = pattern.get("count", 0) + row["count"]
        pattern["new"] = bool(pattern.get("new") or row.get("new"))
    return list(patterns.values())


def rank(row: Json) -> tuple[bool, int, float]:
    """Returns a sort key: new patterns first, then by level, then by time."""
    level = row.get("level")
    return not row.get("new"), LEVELS.index(level) if level in LEVELS else len(LEVELS), row["at"]
