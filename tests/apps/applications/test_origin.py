"""Each report names who requested and approved its run, and the schedule that started it."""

import csv
import json
from importlib import import_module
from types import SimpleNamespace

import pytest
from django.apps import apps
from django.contrib.auth.models import User
from django.db import connection
from django.test import Client
from django.utils import timezone

from apps.assessments import services
from apps.assessments.lists import running
from apps.reports.files import exports, pdf
from apps.reports.services import share
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Approval, Origin, Run
from apps.runs.services import approve, request_run
from apps.schedules.models import Schedule
from apps.targets.models import Environment
from tests.apps.applications.conftest import FAILED, perform
from tests.apps.applications.test_schedule import sale, tick
from tests.apps.applications.test_schedule import schedule as schedule
from tests.apps.reports.test_evidence import words
from tests.support.rows import factories
from tests.support.rows.stored_assessments import end


@pytest.fixture
def approved(schedule):
    """Returns the assessment that ada's schedule has started and bob has approved."""
    factories.user("bob")
    Environment.objects.update(confirmation="approval")
    assessment = tick().assessment
    approve(Approval.objects.get(), "bob")
    assessment.refresh_from_db()
    return assessment


def origins():
    return [run.origin for run in Run.objects.order_by("pk")]


def test_every_form_of_a_report_names_them_after_they_are_gone(approved, schedule, admin_client, monkeypatch):
    perform(approved)
    number = schedule.pk
    Schedule.objects.all().delete()
    Approval.objects.all().delete()
    User.objects.filter(username__in=("ada", "bob")).update(is_active=False)
    assert origins() == [Origin("ada", "bob", number)] * 3
    monkeypatch.setattr(
        pdf, "first_pages", lambda name, context, _: pdf.render_to_string(name, context | {"paper": True})
    )
    for run in (Run.objects.first(), Run.objects.last()):  # the saved experiment, and a step
        shared = Client().get(share(run, 1, "admin").get_absolute_url()).text
        page = admin_client.get(f"/runs/{run.pk}/report/").text
        for text in (page, shared, exports.as_html(run), exports.as_pdf(run)):
            assert "by a schedule of ada, approved by bob" in words(text)
        assert f"Schedule {number} of ada (assessment {approved.pk})" in page
        for answer in (json.loads(exports.as_json(run)), admin_client.get(f"/api/v1/runs/{run.pk}").json()):
            assert (answer["requested_by"], answer["approved_by"], answer["schedule"]) == (
                "ada",
                "bob",
                number,
            )
        assert f"approved_by,Approver,bob,bob\r\n{run.pk},schedule," in b"".join(exports.as_csv(run)).decode()
        assert '<property name="approved_by" value="bob" />' in exports.as_junit(run)


def test_each_run_keeps_the_approval_that_it_started_under(approved, schedule):
    services.stop(approved, "ada")
    type(approved).objects.update(approved_until=timezone.now())
    services.resume(approved, factories.user("eve"))
    approve(Approval.objects.first(), factories.user("carl").username)
    expected = [Origin("ada", "bob", schedule.pk), Origin("eve", "carl", None)]
    assert origins() == expected

    Run.objects.update(approved_by="", assessment_schedule=None)
    migration = import_module("apps.runs.migrations.0022_origin")
    migration.copy_origins(apps, SimpleNamespace(connection=connection))
    assert origins() == expected


def test_a_run_without_an_approval_names_no_approver(test_list):
    perform(running.start(test_list, by="ada"))
    assert set(origins()) == {Origin("ada", "", None)}


def test_only_the_page_links_to_the_approval_and_the_table_has_its_words(test_list, admin_client):
    Environment.objects.update(confirmation="approval")
    with pytest.raises(ApprovalNeeded) as needed:
        request_run(sale(), by="ada")
    run = approve(needed.value.approval, factories.user("bob").username)
    end(run, FAILED)
    run.refresh_from_db()
    address = needed.value.approval.get_absolute_url()
    assert f'<a href="{address}">approved</a> by bob' in admin_client.get(f"/runs/{run.pk}/report/").text
    shared = Client().get(share(run, 1, "admin").get_absolute_url()).text
    assert ("by ada, approved by bob" in shared, address in shared) == (True, False)

    Run.objects.update(impact="down", ending="failed")
    (row,) = csv.DictReader(admin_client.get("/runs/export/").getvalue().decode().splitlines())
    assert list(row.items())[21:] == [
        ("impact", "down"),
        ("approved_by", "bob"),
        ("schedule", ""),
        ("state_text", "Done"),
        ("verdict_text", "Failed"),
        ("ending_text", "Errored"),
        ("trigger_text", "Manual"),
        ("impact_text", "Down for users"),
    ]
    log = csv.DictReader(admin_client.get("/audit/export/?action=approved").getvalue().decode().splitlines())
    assert {(row["action"], row["action_text"]) for row in log} == {("approved", "Approved")}
