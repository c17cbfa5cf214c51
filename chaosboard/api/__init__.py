"""The REST API, which calls the same services as the pages. Every error is
{"error": message, "problems": [{"where", "message"}]}."""

from functools import cached_property
from typing import Any

from ninja import NinjaAPI
from ninja.openapi.schema import OpenAPISchema

from chaosboard.api import (
    _heartbeats,
    _incidents,
    _maintenance,
    _node_metrics,
    _notifications,
    _overview,
    active_faults,
    alerts,
    application_files,
    applications,
    approvals,
    assessments,
    discovery,
    experiments,
    findings,
    histories,
    journeys,
    recovery_reports,
    reports,
    retention,
    runs,
    schedules,
    searches,
    services,
    tags,
)
from chaosboard.api.access import CALLERS
from chaosboard.api.answers import install


class Api(NinjaAPI):
    """Makes its OpenAPI document once: that takes a tenth of a second, and callers need no login for it."""

    @cached_property
    def _document(self) -> OpenAPISchema:
        return super().get_openapi_schema()

    def get_openapi_schema(self, **_path: Any) -> OpenAPISchema:
        return self._document


api = Api(
    title="chaosboard",
    version="1",
    description="Inject faults, measure recovery, verify data. Send tokens in `Authorization: Bearer`.",
    docs_url=None,
    auth=CALLERS,
    urls_namespace="api",
)
api.add_router("/overview", _overview.router, tags=["overview"])
api.add_router("/applications", applications.router, tags=["applications"])
api.add_router("/services", services.router, tags=["services"])
api.add_router("/services", journeys.router, tags=["journeys"])
api.add_router("/services", _node_metrics.router, tags=["services"])
api.add_router("/services", _maintenance.router, tags=["services"])
api.add_router("/services", _heartbeats.router, tags=["heartbeats"])
api.add_router("/applications", application_files.router, tags=["applications"])
api.add_router("/applications", recovery_reports.router, tags=["applications"])
api.add_router("/discovery", discovery.router, tags=["services"])
api.add_router("/incidents", _incidents.router, tags=["incidents"])
api.add_router("/experiments", experiments.router, tags=["experiments"])
api.add_router("/runs", runs.router, tags=["runs"])
api.add_router("/approvals", approvals.router, tags=["runs"])
api.add_router("", assessments.router, tags=["assessments"])
api.add_router("/findings", findings.router, tags=["assessments"])
api.add_router("/histories", histories.router, tags=["histories"])
api.add_router("/schedules", schedules.router, tags=["schedules"])
api.add_router("/notifications", _notifications.router, tags=["notifications"])
api.add_router("/searches", searches.router, tags=["searches"])
api.add_router("", reports.router, tags=["reports"])
api.add_router("", tags.router, tags=["review"])
api.add_router("", retention.router, tags=["review"])
api.add_router("", alerts.router, tags=["runs"])
api.add_router("", active_faults.router, tags=["faults"])
api.add_router("", runs.halt_router, tags=["halt"])
install(api)

__all__ = ["api"]
