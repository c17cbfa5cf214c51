"""A recovery report as PDF, CSV and JSON."""

import json
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, NamedTuple

from django.http import HttpResponseBase
from django.utils.text import slugify

from apps.applications.recovery.drawing import draw_chart
from apps.applications.recovery.report import Report
from apps.reports.files import pdf
from apps.spreadsheet import Content, download, format_rows
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json

STYLE = "css/recovery.css"
SECTIONS = {  # the lists of the JSON, and the word in the CSV for each of their rows
    "objectives": "objective",
    "changes_of_objectives": "change of objectives",
    "tests": "test",
    "runs": "run",
    "findings": "finding",
    "incidents": "incident",
    "skipped_runs": "skipped run",
}
COLUMNS = (
    "kind", "name", "result", "text", "at", "run", "runs", "failed", "recovery_time", "has_recovered", "needed_rollback",
    "rto", "lost", "lost_for", "rpo", "max_lost_writes", "version", "requested_by", "approved_by", "is_scheduled",
    "is_rolled_back", "is_counted", "limit", "worst", "fix", "verified_at", "verified_in", "duration", "exceeds_rto",
)  # fmt: skip


def as_data(report: Report) -> Json:
    """Returns the content of the JSON file, which is also the answer of the API."""
    document, signed = report.document, report.signed
    signature = signed and {
        "id": signed.pk,
        "by": signed.signed_by,
        "at": signed.signed_at.isoformat(),
        "comment": signed.comment,
    }
    return {
        **{key: document[key] for key in ("application", "environment", "headline", "time_zone", "is_over")},
        "from": report.period.first.isoformat(),
        "to": report.period.last.isoformat(),
        "checksum": signed.checksum if signed else report.checksum,
        "signature": signature,
        **document["records"],
        "not_covered": document["not_covered"],
    }


def _as_json(report: Report, is_public: bool) -> bytes:
    return json.dumps(as_data(report), indent=1, ensure_ascii=False).encode()


def _as_csv(report: Report, is_public: bool) -> Iterator[bytes]:
    return format_rows(chain([COLUMNS], map(_cells_of, _csv_rows(report))))


def _cells_of(row: Json) -> Iterable[Any]:
    return [str(cell).lower() if isinstance(cell, bool) else cell for cell in map(row.get, COLUMNS)]


def _csv_rows(report: Report) -> Iterator[Json]:
    data = as_data(report)
    about = f"{data['environment']}, {data['from']} to {data['to']} ({data['time_zone']})"
    yield {"kind": "report", "name": data["application"], "result": data["headline"], "text": about}
    if signature := data["signature"]:
        yield {
            "kind": "signature",
            "name": signature["by"],
            "at": signature["at"],
            "text": signature["comment"],
        }
    for key, kind in SECTIONS.items():
        yield from ({**row, "kind": kind} for row in data[key])
    yield from ({"kind": "not covered", "text": text} for text in data["not_covered"])


def _as_pdf(report: Report, is_public: bool) -> bytes:
    chart = report.document["chart"]
    context = {"report": report, "is_public": is_public, "drawing": chart and draw_chart(chart)}
    style = (pdf.STATIC / STYLE).read_text(encoding="utf-8")
    return pdf.render_pdf("applications/recovery/paper.html", context, style)


class File(NamedTuple):
    """A file format. `write` also gets whether it is for a shared link, and may raise Refused for a PDF."""

    media: str
    write: Callable[[Report, bool], Content]


FILES = {
    "pdf": File("application/pdf", _as_pdf),
    "csv": File("text/csv; charset=utf-8", _as_csv),
    "json": File("application/json", _as_json),
}


def download_file(report: Report, form: str, *, is_public: bool = False) -> HttpResponseBase:
    """Returns the report as a download in the format `form`. Raises BadInput or Refused."""
    if form not in FILES:
        raise BadInput([Problem("form", f"Unknown format. Use {', '.join(FILES)}.")])
    parts = ("recovery", slugify(report.document["application"]), report.period.first, report.period.last)
    name = "-".join(str(part) for part in (*parts, report.signed and f"signed-{report.signed.pk}") if part)
    return download(f"{name}.{form}", FILES[form].write(report, is_public), FILES[form].media)
