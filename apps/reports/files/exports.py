"""A report as a file. All of them say what the page says, from the same stored rows."""

import json
from collections.abc import Callable, Iterable, Iterator
from dataclasses import asdict, dataclass
from itertools import chain
from typing import Any

from apps.accounts.visibility import as_this_request
from apps.reports import contents, figures, journeys
from apps.reports.files import _pdf_summary, junit, pdf
from apps.reports.files.rendering.process import take_turn
from apps.runs.models import Run
from apps.spreadsheet import Content, format_rows
from engine.formats.json_object import Json
from engine.judge.result import Fault
from engine.records.events import StoredEvent

FIGURES = ("p50", "p99", "max")
OF_CALLS = ("calls", "per_pass", "wait", "gave_up")
BATCH = 500  # intervals that are read at once


def as_json(run: Run) -> str:
    """The result, with every figure as a value and as the page shows it."""
    result = contents.report(run)
    rows = [asdict(figure) for figure in figures.with_origin(result, run.origin)]
    data = {**result.to_dict(), "run": run.pk, **asdict(run.origin), "figures": rows}
    return json.dumps(data, indent=1, ensure_ascii=False)


def as_csv(run: Run) -> Iterator[bytes]:
    """One row a figure: its key, its name, its value (seconds; shares from 0 to 1), and how people read it.

    Each lost or duplicated mark follows, with its time in the run as the value.
    """
    result = contents.report(run)
    rows: list[list[Any]] = [["run", "key", "name", "value", "text"]]  # all are in the stored result
    for figure in figures.with_origin(result, run.origin):
        value = json.dumps(figure.value) if isinstance(figure.value, bool) else figure.value
        rows.append([run.pk, figure.key, figure.name, value, figure.text])
    for row in journeys.marks(result):
        name = f"{row.effect}: {row.what.lower()}"
        rows.append([run.pk, f"{row.kind}.{row.mark.mark}", name, row.mark.at, row.mark.time])
    return format_rows(rows)


def as_intervals(run: Run) -> Iterator[bytes]:
    """CSV, one row an interval: what each probe and the workload saw, the active faults, and outgoing calls."""
    seen_probes: set[str] = set()
    called: dict[str, None] = {}
    for interval in _stream_intervals(run):  # any of them may add columns
        seen_probes.update(interval["probes"])
        called |= dict.fromkeys(own["to"] for own in interval.get("calls") or ())
    probes, faults = sorted(seen_probes), contents.report(run).faults
    columns = ["start", "width"]
    columns += [f"{name} {key}" for name in probes for key in ("good", "total", *FIGURES)]
    columns += [f"operations {key}" for key in ("ok", "fail", "info", *FIGURES)]
    columns += ["faults", *(f"to {to} {key}" for to in called for key in OF_CALLS)]

    def row_of(interval: Json) -> list[Any]:
        row = [interval["t"], interval["width"]]
        for name in probes:
            reading = interval["probes"].get(name) or {}
            row += [reading.get(key) for key in ("good", "total", *FIGURES)]
        operations = interval.get("ops") or {}
        row += [operations.get(key) for key in ("ok", "fail", "info", *FIGURES)]
        row.append("; ".join(_active(faults, interval["t"], interval["width"])))
        calls = {own["to"]: own for own in interval.get("calls") or ()}
        return [*row, *(calls.get(to, {}).get(key) for to in called for key in OF_CALLS)]

    return format_rows(chain([columns], map(row_of, _stream_intervals(run))))


def _stream_intervals(run: Run) -> Iterator[Json]:
    """Returns the intervals as the present reader may see them, also after the request has ended."""

    def read_batches() -> Iterator[list[StoredEvent]]:
        last = 0
        while events := run.shown_events(BATCH, kind="interval", n__gt=last):
            last = events[-1]["n"]
            yield events

    return (event["data"] for events in as_this_request(read_batches()) for event in events)


def _active(faults: Iterable[Fault], start: float, width: float) -> list[str]:
    """The faults that were active during the interval; one that was never rolled back has no end."""
    return [
        fault.line
        for fault in faults
        if fault.injected_at < start + width and (fault.healed_at is None or fault.healed_at > start)
    ]


def as_html(run: Run) -> str:
    """One file that needs no other."""
    return pdf.as_html(contents.context(run))


@take_turn()
def as_pdf(run: Run) -> bytes:
    """The summary, on at most three pages."""
    return pdf.first_pages(
        "reports/summary.html", _pdf_summary.summary_context(contents.context(run)), _pdf_summary.MAX_PAGES
    )


@take_turn()
def as_full_pdf(run: Run) -> bytes:
    return pdf.as_pdf(contents.context(run))


def as_junit(run: Run) -> str:
    return junit.as_xml(run, contents.report(run))


@dataclass(frozen=True)
class Format:
    """`told` is what a person gets by it."""

    name: str
    make: Callable[[Run], str | Content]
    media: str
    ending: str
    told: str

    def content(self, run: Run) -> Content:
        made = self.make(run)
        return made.encode() if isinstance(made, str) else made

    def filename(self, run: Run) -> str:
        return f"run-{run.pk}{self.ending}"


FORMATS = {
    form.name: form
    for form in (
        Format("pdf", as_pdf, "application/pdf", ".pdf", "PDF"),
        Format("pdf-full", as_full_pdf, "application/pdf", "-full.pdf", "PDF (full evidence)"),
        Format("html", as_html, "text/html; charset=utf-8", ".html", "HTML"),
        Format("json", as_json, "application/json", ".json", "JSON"),
        Format("csv", as_csv, "text/csv; charset=utf-8", ".csv", "CSV (metrics)"),
        Format("intervals", as_intervals, "text/csv; charset=utf-8", "-intervals.csv", "CSV (time series)"),
        Format("junit", as_junit, "application/xml", ".junit.xml", "JUnit XML"),
    )
}
