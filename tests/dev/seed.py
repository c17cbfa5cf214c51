"""Fills an empty dashboard, and writes the address of each page to `pages.json` in the state directory."""

import json
from datetime import timedelta

from django.conf import settings
from django.contrib.auth.models import User
from django.db import transaction
from django.urls import reverse
from django.utils import timezone

from apps.accounts import services as accounts
from apps.accounts import teams
from apps.accounts.roles import Role
from apps.applications.recovery import services as recovery
from apps.applications.recovery.report import Report
from apps.assessments import finding_list, findings
from apps.assessments.models import Finding
from apps.audit.origin import acting
from apps.dashboard.models import OverviewShare, Period, Setup
from apps.experiments.services import save_experiment
from apps.histories import services as histories
from apps.hours.periods import quick_choices
from apps.journeys import services as journeys
from apps.monitors import heartbeats
from apps.monitors.maintenance import plans
from apps.monitors.models import Heartbeat
from apps.notifications.models import Route
from apps.notifications.services import save_route
from apps.reports import services as reports
from apps.runs import transitions
from apps.runs.controls import approvals
from apps.runs.models import Run
from apps.runs.pages import bulk_actions
from apps.schedules.models import Freeze, Schedule
from apps.schedules.services import save_schedule
from apps.status.models import StatusPage
from apps.targets.dependencies import needed_first
from apps.targets.models import Environment, Target
from apps.targets.services import save_target
from tests.dev import clock, monitoring, recorded_runs, stand_ins
from tests.support import HISTORIES
from tests.support.dashboard.pages import addresses

NOW = timezone.now()
PEOPLE = {
    "anna": ("voting", Role.OWNER),
    "ben": ("platform", Role.OPERATOR),
    "carla": ("voting", Role.VIEWER),
}
RECEIVER = "webhooks"


def ago(**time):
    return NOW - timedelta(**time)


def service(name):
    return Target.objects.get(name=name)


def add_people():
    admin = User.objects.get(username="admin")
    admin.set_password((settings.CHAOSBOARD_STATE / "password").read_text())
    admin.save()
    by_name = {name: teams.save(name) for name in ("platform", "voting")}
    for name, (team, role) in PEOPLE.items():
        teams.set_role(User.objects.create_user(name), role, by_name[team])
    accounts.make_token(admin, "CI")
    return admin


def add_services(documents):
    for document in needed_first(documents):
        if document["name"] != RECEIVER:
            save_target(document, force=True, by="admin")
    Environment.objects.filter(name="production").update(confirmation=Environment.Confirmation.APPROVAL)
    journeys.save({"name": "browse", "steps": [{"get": "/product"}]}, service("shop"), "admin")
    return journeys.save({"name": "vote", "steps": [{"get": "/"}, {"post": "/"}]}, service("nginx"), "anna")


def add_runs():
    """One of the witness's scenes every 13 hours. Returns the two runs of the experiment that has two."""
    scenes = [
        files for files in recorded_runs.folders(recorded_runs.WITNESS).values() if "events.jsonl" in files
    ]
    for i, files in enumerate(scenes):
        recorded_runs.store(files, ago(hours=13 * (len(scenes) - i) - 11), "ben" if i % 3 else "anna")
    pair = Run.objects.filter(target__name="postgres").order_by("pk")
    bulk_actions.tag(pair, ["upgrade"])
    reports.note(pair[1], "The same outage as before the upgrade.", "note", "ben")
    return list(pair)


def add_experiment(target, node):
    """One that can run on the stand-ins."""
    document = {
        "name": f"Pause {node}",
        "target": target,
        "steady_state": [{"probe": "http", "every": "200ms", "tolerance": {"availability": ">= 60%"}}],
        "baseline": "3s",
        "faults": [{"at": "0s", "for": "5s", "pause": {"nodes": [node]}}],
        "recovery": {"timeout": "30s", "stable": "2s"},
    }
    return save_experiment(document, by="anna")


def add_unbegun_run(experiment):
    run = Run.objects.create(
        version=experiment.current,
        target=experiment.target,
        target_document=experiment.target.to_engine().to_dict(),
        requested_by="anna",
    )
    transitions.cancel(run.pk, "aborted", "Not started: aborted by anna")
    return run


def add_destinations(documents):
    (receiver,) = next(each["nodes"] for each in documents if each["name"] == RECEIVER)
    for name, team in {"On call": None, "Voting team": service("vote").team}.items():
        route = Route(name=name, team=team, created_by="admin")
        save_route(route, f"json://{receiver['address']}/")
    return route


def add_incidents():
    monitoring.store_good_checks(NOW)
    monitoring.store_outage({service("gitea"): ["gitea"]}, ago(days=3), 90)
    failing = {service("result"): ["result-1"], service("nginx"): ["nginx-1"]}
    incident = monitoring.store_outage(failing, ago(hours=5), 240)
    incident.logs = {"result-1": [{"source": "stderr", "text": 'ERROR column "choice" does not exist'}]}
    incident.save(update_fields=["logs"])
    monitoring.answer(incident, "anna", "The deploy of result failed. Rolling it back.")
    monitoring.store_last_minutes(NOW, service("payments"), "payments-3")
    return incident


def add_status_page():
    page = StatusPage.objects.create(title="Voting", key="voting", public=True, created_by="anna")
    for name, shown in {"nginx": "Website", "vote": "Voting", "result": "Results"}.items():
        page.services.create(target=service(name), name=shown)
    return page


def add_histories():
    """A worker analyzes them after the start."""
    for which in ("register/concurrent-read.held", "list-append/read-skew.violated", "set/lost.violated"):
        spec, _, name = which.partition("/")
        file = HISTORIES / f"{which}.jsonl"
        history = histories.keep([file.read_bytes()], file.name, "ben", name=f"{spec}: {name}", spec=spec)
    return history


def decide_on_findings():
    of_runs = list(Finding.objects.filter(assessment=None))
    finding_list.assign(of_runs[0], "admin", "anna")
    findings.accept(of_runs[-1], "A second node is planned for the next quarter.", "ben")


def fill():
    """Returns the addresses of the pages, by their names."""
    documents = json.loads((settings.CHAOSBOARD_STATE / stand_ins.FILE).read_text())
    with clock.at(ago(days=30)):
        admin = add_people()
        journey = add_services(documents)
        runnable, guarded = add_experiment("vote", "vote-1"), add_experiment("payments", "payments-1")
    with clock.at(ago(days=7)):
        unbegun = add_unbegun_run(runnable)
    runs = add_runs()
    assessment = recorded_runs.store_assessment(ago(hours=1), "admin")
    decide_on_findings()

    route = add_destinations(documents)
    incident = add_incidents()
    schedule = save_schedule({"experiment": runnable, "cron": "30 9 * * 1-5"}, by="anna")
    Freeze.objects.create(
        name="Election day", starts_at=ago(days=-10), ends_at=ago(days=-11), created_by="anna"
    )
    schedule.slots.create(fire_time=runs[0].created_at - timedelta(minutes=3), state="started", run=runs[0])
    schedule.slots.create(fire_time=ago(days=8), state="skipped", reason="Freeze period: Release.")
    Schedule.objects.create(
        experiment=guarded,
        cron="0 3 * * 0",
        enabled=False,
        created_by="dora",
        stop_reason="dora is deactivated.",
    )
    scope = approvals.scope(guarded.target.environment, [guarded.target_id])
    approval = approvals.ask(guarded.current, "anna", "hand", operator="", covers=scope, on_page=True)
    status_page = add_status_page()
    heartbeat = heartbeats.save(
        Heartbeat(target=journey.target), {"name": "Nightly count", "schedule": "30 2 * * *"}
    )
    plans.add(journey.target, "first sunday of the month at 3:00 for 30m", "Europe/Berlin")
    overview = OverviewShare.objects.create(
        user=admin, made_by="admin", period=Period.WEEK, ends_at=ago(days=-7)
    )
    Setup.objects.create(target=journey.target, requested_by="admin", state=Setup.State.DONE, journey=journey)
    report = Report.from_present_figures(assessment.target, quick_choices()["Last 30 days"])
    signed = recovery.sign_report(report, report.checksum, "Reviewed with the team.", "anna")

    pages = addresses(
        service=journey.target_id,
        experiment=runs[0].version.experiment_id,
        schedule=schedule.pk,
        runs=[run.pk for run in runs],
        history=add_histories().pk,
        shared=reports.share(runs[1], 7, "ben").get_absolute_url(),
        incident=incident.pk,
        route=route.pk,
        status=status_page.pk,
        status_page=status_page.get_absolute_url(),
        journey=journey.pk,
    )
    return pages | {
        "experiments:edit": reverse("experiments:edit", args=[runnable.pk]),
        **{
            f"applications:{tab}": reverse(f"applications:{tab}", args=[assessment.target_id])
            for tab in ("detail", "map", "findings", "history", "edit", "recovery")
        },
        "applications:signed": signed.get_absolute_url(),
        "shared_recovery": recovery.share_report(report, 7, "anna").get_absolute_url(),
        "assessments:detail": assessment.get_absolute_url(),
        "assessments:shared": assessment.shares.create(
            made_by="ben", ends_at=ago(days=-7)
        ).get_absolute_url(),
        "assessments:finding": assessment.findings.first().get_absolute_url(),
        "assessments:detail calls": f"{assessment.get_absolute_url()}#calls",
        "monitors:edit_heartbeat": reverse("monitors:edit_heartbeat", args=[heartbeat.pk]),
        "runs:report unbegun": reverse("runs:report", args=[unbegun.pk]),
        "runs:approval": approval.get_absolute_url(),
        "targets:environment": reverse("targets:environment", args=[guarded.target.environment_id]),
        "roles": reverse("roles", args=[User.objects.get(username="anna").pk]),
        "reset_second_factor": reverse("reset_second_factor", args=[admin.pk]),
        "delete_team": reverse("delete_team", args=[service("vote").team_id]),
        "deactivate": reverse("deactivate", args=[User.objects.get(username="anna").pk]),
        "setup": reverse("setup", args=[journey.target_id]),
        "shared_overview": overview.get_absolute_url(),
    }


if __name__ == "__main__":
    with transaction.atomic(), acting("admin", "make dev"):
        (settings.CHAOSBOARD_STATE / "pages.json").write_text(json.dumps(fill(), indent=1))
