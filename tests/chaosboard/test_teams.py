"""Every page and API call against every role in two teams: what the other team has is not found.

`test_every_answer.py` searches the answers about the rows of the own team.
"""

import json
from datetime import timedelta

import pytest
from django.apps import apps
from django.db import transaction
from django.test import Client
from django.urls import get_resolver
from django.utils import timezone

from apps.accounts import teams, visibility
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.accounts.visibility import VisibleManager, way_to_team
from apps.applications.models import RecoveryShare, SignedReport
from apps.applications.recovery.report import Report
from apps.experiments.models import Experiment, ExperimentVersion, SavedTemplate
from apps.histories.models import History
from apps.hours.periods import read_period
from apps.journeys.models import Journey
from apps.monitors.models import Heartbeat, Incident, PlannedMaintenance
from apps.notifications.models import Route
from apps.reports.models import Attachment, Share
from apps.runs.models import Approval, Injection, Label, Run
from apps.runs.scoring import metrics
from apps.schedules.models import Schedule, Slot
from apps.searches.models import Search
from apps.status.models import ShownService, StatusPage
from apps.targets.models import Environment, Node, Target
from engine.formats.document import dump
from engine.judge.result import Result
from tests.chaosboard.test_access import API, OPEN, api_calls, needed, pages
from tests.support.rows import factories, stored_assessments
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]

PK = 700000  # as the calls of the table have it
NAME = "crimson"  # is in all that the team has
# An operator reads what a viewer does, and is refused much as well.
ROLES = (pytest.param(Role.VIEWER, marks=pytest.mark.sweep), Role.OPERATOR, Role.OWNER)
OF_THE_BOARD = (  # for whose changes no role in a team counts
    "/demo/",
    "/demo/delete/",
    "/runs/retention/",
    f"{API}retention",
    "/schedules/freezes/add/",
    "/schedules/calendars/add/",
    f"/schedules/freezes/{PK}/delete/",
    f"/schedules/calendars/{PK}/delete/",
)
BACKEND = "django.contrib.auth.backends.ModelBackend"


def fill(team: Team, pk: int = PK, name: str = NAME) -> None:
    """One row of each kind, all with the same number."""
    production, _ = Environment.objects.get_or_create(name="production")
    of = Target.objects.create(pk=pk, name=name, kind="memory", environment=production, team=team)
    Node.objects.create(
        target=of, name=f"{name}-1", address="127.0.0.1:9", control="memory", control_params={"cluster": name}
    )
    document = factories.document(name, name=f"{name} pauses")
    experiment = Experiment.objects.create(pk=pk, name=document["name"], target=of)
    version = ExperimentVersion.objects.create(
        experiment=experiment, number=1, document=document, text=dump(document)
    )
    Search.objects.create(pk=pk, experiment=experiment, seed="1", max_runs=3, state="stopped", reason=name)
    now = timezone.now()
    result = Result.from_dict({"verdict": "held", "ending": "finished"})
    run = Run.objects.create(
        pk=pk,
        version=version,
        target=of,
        target_document=of.to_engine().to_dict(),
        requested_by=f"{name}-operator",
        state="done",
        verdict="held",
        started_at=now,
        finished_at=now,
        headline=f"{name} recovered",
        result=result.to_dict(),
    )
    metrics.store(run, result)
    Label.objects.create(run=run, sort="tag", name=name)
    Injection.objects.create(run=run, step="f0", node=f"{name}-1", line=f"pause {name}", state="stuck")
    Approval.objects.create(
        pk=pk, version=version, requested_by="eva", trigger="hand", ends_at=now + timedelta(hours=1)
    )
    schedule = Schedule.objects.create(pk=pk, experiment=experiment, cron="0 3 * * *")
    Slot.objects.create(schedule=schedule, fire_time=now, state="refused", reason=name)
    assessment = stored_assessments.finished(of, run, pk, needed=NAME)
    assessment.shares.create(pk=pk, ends_at=now + timedelta(days=1))
    steps = [{"get": f"/{name}"}]
    Journey.objects.create(
        pk=pk, target=of, name=f"{name} visit", document={"name": f"{name} visit", "steps": steps}
    )
    Incident.objects.create(pk=pk, target=of, status="down", answer=name, began_at=now, seen_at=now)
    Heartbeat.objects.create(pk=pk, target=of, name=f"{name} job", key=f"{name}{pk}", schedule="1h", grace=60)
    PlannedMaintenance.objects.create(pk=pk, target=of, when=name, timezone="UTC", next_at=now)
    SavedTemplate.objects.create(pk=pk, name=f"{name} template", kind="memory", document=document, team=team)
    History.objects.create(
        pk=pk, name=f"{name} history", filename="a.jsonl", size=1, state="judged", team=team
    )
    Route.objects.create(pk=pk, name=f"{name} route", url="", shown_url="json://host/", team=team)
    page = StatusPage.objects.create(pk=pk, title=f"{name} page", key=f"page{pk}", team=team)
    ShownService.objects.create(page=page, target=of, name=name)
    Share.objects.create(pk=pk, run=run, ends_at=now + timedelta(days=1))
    Attachment.objects.create(pk=pk, run=run, filename=f"{name}.txt", size=1)
    report = Report.from_present_figures(of, read_period("", ""))
    about = {"pk": pk, "entry": of, "first_day": report.period.first, "last_day": report.period.last}
    SignedReport.objects.create(**about, application=name, document=json.dumps(report.document), runs=[])
    RecoveryShare.objects.create(**about, ends_at=now + timedelta(days=1))


def sent(client: Client, method: str, path: str) -> tuple[int, str]:
    """The answer to a call, which changes nothing."""
    with transaction.atomic():
        answer = client.generic(method, path, "", content_type="application/json")
        text = "" if answer.streaming else answer.content.decode(errors="replace")
        transaction.set_rollback(True)
    return answer.status_code, text


@pytest.mark.slow
@pytest.mark.parametrize("role", ROLES)
def test_another_team_finds_nothing_and_the_own_one_what_its_role_allows(role: Role) -> None:
    own, other = Team.objects.create(name="red"), Team.objects.create(name="blue")
    fill(own)
    clients = {}
    for team in (own, other):
        clients[team] = Client(raise_request_exception=False)
        user = factories.user(f"of {team}", None)
        teams.set_role(user, role, team)
        clients[team].force_login(user, BACKEND)
    wrong, found = [], 0
    for method, path in (*pages(get_resolver().url_patterns), *api_calls()):
        if path == "/logout/":
            continue  # would end the sessions of the other rows
        need = Role(needed(method, path))
        held = Role.VIEWER if path in OF_THE_BOARD else role
        allowed = path in (*OPEN, "/metrics") or held.includes(need)
        status, text = sent(clients[other], method, path)
        if NAME in text or (str(PK) in path and status not in ((404, 405) if allowed else (403,))):
            wrong.append(f"{role} of another team: {method} {path} -> {status}")
        if str(PK) not in path:
            continue  # as for users without a team: see test_access
        status, _ = sent(clients[own], method, path)
        if (status == 403) == allowed:
            wrong.append(f"{role} of the team: {method} {path} -> {status}")
        found += status not in (403, 404, 405)
    assert not wrong, "\n".join(wrong)
    assert found > 20


def test_all_that_belongs_to_a_team_is_found_by_its_members_alone() -> None:
    owned = [
        model for model in apps.get_models() if way_to_team(model) and model.__module__.startswith("apps.")
    ]
    of_accounts = {"accounts.Member", "accounts.RoleInEnvironment"}  # which administrators alone see
    open_to_all = {m._meta.label for m in owned if not isinstance(m._default_manager, VisibleManager)}
    assert open_to_all == of_accounts
    assert len(owned) > 20


def test_a_constant_is_limited_also_if_its_module_was_imported_while_all_rows_were_visible(db) -> None:
    factories.target("theirs")
    Target.objects.update(team=Team.objects.create(name="owners of theirs"))
    with visibility.everything():  # as when a task builds a link, and so imports the views
        constant = Target.objects.select_related("environment")

    def view(request):
        visibility.enter(visibility.Sight(frozenset(), frozenset(), frozenset()))
        with visibility.everything():
            unlimited = Target.objects.all()
        return list(constant.all()), [target.name for target in unlimited.all()]

    assert visibility.Middleware(view)(None) == ([], ["theirs"])
