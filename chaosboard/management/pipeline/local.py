"""This host's dashboard, which the command reaches through its database. Django must be set up."""

import getpass
from collections.abc import Iterator
from contextlib import contextmanager

from django.db import Error, connection
from django.urls import reverse

from apps import links
from apps.applications import lookup
from apps.assessments import services
from apps.assessments.lists import proposals, running
from apps.assessments.models import Assessment
from engine.assessment.result import Report
from engine.errors import Unreachable
from engine.formats.json_object import Json


@contextmanager
def _reporting_database_errors() -> Iterator[None]:
    try:
        yield
    except Error:
        connection.close()  # the next try then opens a new one
        raise Unreachable(
            "Can't use the database of this host's dashboard.",
            "Start it, or set CHAOSBOARD_URL and CHAOSBOARD_TOKEN to use another.",
        ) from None


class LocalDashboard:
    @_reporting_database_errors()
    def find_application(self, name: str, environment: str) -> int:
        return lookup.find(name, environment).pk

    @_reporting_database_errors()
    def read_application(self, application: int) -> Json:
        found = lookup.get_application(application)
        active = services.active_of(found.entry)
        return {
            "name": found.name,
            "environment": found.entry.environment.name,
            "confirmation": found.entry.environment.confirmation,
            "active_assessment": active.pk if active else None,
        }

    @_reporting_database_errors()
    def start_tests(self, application: int, version: str, confirmation: str) -> int:
        test_list, by = proposals.list_of(lookup.get_application(application).entry), getpass.getuser()
        return running.start(
            test_list, by=by, trigger="command", confirmation=confirmation, version=version
        ).pk

    @_reporting_database_errors()
    def read_progress(self, assessment: int) -> Json:
        row = Assessment.objects.defer("plan", "report").get(pk=assessment)
        columns = {name: getattr(row, name) for name in ("state", "reason", "steps", "steps_done")}
        run = services.current_run(row)
        return columns | {"run_state": run.state if run else None}

    @_reporting_database_errors()
    def read_report(self, assessment: int) -> Report:
        return services.report_with_resolutions(Assessment.objects.get(pk=assessment))

    @_reporting_database_errors()
    def stop_tests(self, assessment: int) -> None:
        services.stop(Assessment.objects.get(pk=assessment), getpass.getuser())

    def link_to(self, assessment: int) -> str:
        return links.absolute(reverse("assessments:detail", args=[assessment]))
