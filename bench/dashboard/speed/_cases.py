"""What some routes need beyond their arguments, and why others are not timed. Keys have no `api/v1/` and no final slash."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from django.core.files.base import ContentFile

from bench.dashboard.speed import _rows as rows
from tests.support.rows import factories


@dataclass(frozen=True)
class Case:
    query: str = ""  # may name a value of FIELDS, as in `service={service}`
    body: dict[str, Any] = field(default_factory=dict)
    row: Callable[[], Any] | None = None  # in place of the usual `pk`; what it changes is rolled back
    status: int = 0  # an error that is the right answer


def queries(*texts: str) -> list[Case]:
    return [Case(text) for text in ("", *texts)]


def sent(row: Callable[[], Any] | None = None, **body: Any) -> list[Case]:
    return [Case(body=body, row=row)]


def changed(row: Callable[[], Any], **fields: Any) -> Callable[[], Any]:
    """Returns a function that brings the row into the state that a request needs."""

    def change() -> Any:
        type(found := row()).objects.filter(pk=found.pk).update(**fields)
        return found

    return change


# The values of the keys that an API operation requires
FIELDS: dict[str, Any] = {
    "assignee": "admin",
    "cron": "0 4 * * *",
    "days": 7,
    "experiment": lambda: rows.experiment().pk,
    "name": "timed",
    "reason": "Timed.",
    "run": lambda: rows.run().pk,
    "runs": lambda: [rows.run().pk],
    "schedule": "30 2 * * *",
    "service": lambda: rows.service().pk,
    "service_name": lambda: rows.service().name,
    "steps": rows.JOURNEY["steps"],
    "text": "Timed.",
    "alerts": [{"status": "firing", "labels": {"alertname": "Timed"}}],
    "checksum": lambda: rows.fetch(f"/api/v1/applications/{rows.service().pk}/recovery").json()["checksum"],
    "findings": [],
    "tests": rows.listed_tests,
    "yaml": rows.application_file,
}
IN_FORMS = ("assignee", "days", "name", "reason", "text")  # a form ignores those that it lacks
DOCUMENT = factories.document(
    name="timed", faults=[{"at": "0s", "for": "1s", "pause": {"nodes": ["n1"]}}]
) | {"target": FIELDS["service_name"]}
RUN_FILTERS = ("q=recovered", "q=nowhere", "verdict=violated&fault=kill", "tag=tag-10", "by=person+3")
PERIODS = ("period=month", "period=year")

# A key that begins with a method is only for that operation of the API.
CASES: dict[str, list[Case]] = {
    "": queries("period=30"),
    "overview": queries("period=30"),
    "search": queries("q=service", "q=recovered", "q=nowhere"),
    "runs": queries(*RUN_FILTERS),
    "GET runs": [Case(f"limit=100&{query}") for query in RUN_FILTERS],
    "audit": queries("q=nowhere"),
    "services/incidents": queries("q=refused"),
    "services/{pk}/latency": queries(*PERIODS),
    "services/{pk}/metrics": queries(*PERIODS),
    "runs/compare": [Case("runs={run},1")],
    "GET applications/export": [Case("application={service}")],
    "DELETE services/{pk}": sent(rows.unused_service),
    "POST services": sent(kind="memory", nodes=[{"name": "n1", "address": "127.0.0.1:9"}], force=True),
    "POST experiments": sent(**DOCUMENT),
    "PUT experiments/{pk}": sent(**DOCUMENT),
    "experiments/plan": sent(**DOCUMENT),
    **dict.fromkeys(("runs/{pk}/abort", "runs/{pk}/note"), sent(rows.open_run)),
    "services/{pk}/templates/{name}/start": sent(lambda: rows.service().depends_on.first()),
    "runs/act": sent(do="archive", all="1"),
    "runs/{pk}/regression": [Case("against={run}")],
    "attachments/add": sent(
        run=lambda: rows.run_without_attachments().pk, file=lambda: ContentFile(b"Timed.", "notes.txt")
    ),
    "services/journeys/add": [Case("service={service}")],
    "services/{pk}/journeys/read": sent(text="curl http://127.0.0.1:9/"),
    "POST discovery": sent(text="services: {web: {image: nginx}}"),
    **dict.fromkeys(
        ("experiments/{pk}/delete", "DELETE experiments/{pk}"),
        sent(lambda: factories.experiment(rows.service())),
    ),
    **dict.fromkeys(
        ("experiments/{pk}/search/progress", "experiments/{pk}/search/stop"),
        sent(lambda: rows.search().experiment),
    ),
    "searches/{pk}": sent(rows.search),
    "searches": sent(experiment=rows.RUNNABLE),
    "assessments/{pk}/stop": sent(changed(rows.assessment, state="running")),
    "assessments/{pk}/resume": sent(changed(rows.assessment, state="stopped"), allow_data_loss=True),
    **dict.fromkeys(
        ("findings/{pk}/again", "findings/{pk}/verify"),
        sent(allow_data_loss=True),
    ),
    "findings/{pk}/reopen": sent(changed(rows.finding, state="accepted")),
    "applications/{pk}/run": sent(tests=lambda: " ".join(map(str, rows.listed_tests()))),
    "POST applications/{pk}/run": sent(),
    "runs/{pk}/extend": sent(rows.open_run, what="recovery", seconds="10s"),
    "applications/{pk}/recovery/sign": sent(checksum=FIELDS["checksum"]),
    "schedules/freezes/add": sent(starts_at="2100-01-01T00:00", ends_at="2100-01-02T00:00"),
    "POST schedules": sent(experiment=rows.RUNNABLE),
    "POST notifications": sent(name="timed", url="json://127.0.0.1:9/"),
    "POST tags": sent(add=["timed"]),
    "readyz": [Case(status=503)],  # there is no Redis
}
NOT_TIMED = {
    "runs/{pk}/stream": "It never ends. `bench.live` times it.",
    "runs/{pk}/judge": "It only sends a message through Redis.",
    "runs/{pk}/violation": "It is a part of the report, and no recorded run has a violation.",
    "runs/{pk}/dashboard": "It only redirects to Grafana.",
    "services/{pk}/backend": "It needs Docker or Kubernetes.",
    "assessments/{pk}/restart": "It needs a service that stays broken after a fault.",
    "assessments/{pk}/continue": "It needs the nodes on which the recorded assessment ran.",
    "schedules/calendars/add": "Its time is that of another server.",
    "undo": "It restores what the same session has just deleted.",
    **dict.fromkeys(("login/sso", "login/sso/callback"), "It needs an identity provider."),
    **dict.fromkeys(
        (
            "account/two-factor/app/remove",
            "account/two-factor/passkeys/{pk}/remove",
            "account/two-factor/codes",
            "password/{uidb64}/{token}",
        ),
        "It needs a second factor or a link, and reads only the rows of one user.",
    ),
}
