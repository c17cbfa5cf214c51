"""Stored findings with evidence. Each private field has the word PLANTED."""

from dataclasses import replace
from typing import Any

from apps.assessments.models import Assessment, Finding
from engine.assessment.result import CodeLine, Excerpt

PLANTED = "planted"
LOCATION = "planted/prices.py:41"
TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"
TRACEBACK = "\n".join(
    [
        "Traceback (most recent call last):",
        '  File "/app/planted/prices.py", line 41, in price',
        "    return requests.get(url)",
        *(f'  File "/venv/site-packages/requests/api.py", line {line}, in get' for line in range(35, 47)),
        "requests.exceptions.ConnectionError: </textarea><img src=planted>",
    ]
)


def explain(row: Finding, **changes: Any) -> Finding:
    """Gives evidence to the finding, also in the report of its assessment."""
    service = changes.get("service", row.shown.service)
    found = replace(
        row.shown,
        cause=f"8 of 8 threads waited at {LOCATION}, in <requests.get>.",
        location=LOCATION,
        code=(CodeLine(40, "def price():"), CodeLine(41, "get(<planted>)")),
        missing="Install planted-spy.",
        library="planted-requests",
        fix="Pass `timeout=<planted>` to <each> call.",
        evidence=(
            Excerpt("exit", "web1", 9.0, "web1 exited with status 1 (planted)", service),
            Excerpt("log", "web1", 8.1, TRACEBACK, service, count=1200),
            Excerpt("response", "web1", 8.0, "GET /prices\n503 planted", service, trace_id=TRACE),
        ),
    )
    row.data = replace(found, **changes).to_dict()
    row.save()
    assessment = Assessment.objects.get(findings=row)
    assessment.report |= {"findings": [row.data], "unconfirmed": [row.data]}
    assessment.save()
    return row
