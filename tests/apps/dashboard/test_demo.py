"""The demo's data while the demo is off, and its removal."""

import json
from datetime import timedelta

import pytest
from django.conf import settings
from django.utils import timezone

from apps.accounts.models import Team
from apps.assessments.lists import editing, proposals
from apps.audit.models import Entry
from apps.dashboard.demo import progress, services
from apps.experiments.models import Experiment
from apps.monitors.models import Incident
from apps.notifications.models import Notice, Route
from apps.runs.models import Injection, Run
from apps.runs.services import request_run
from apps.schedules.models import Schedule
from apps.schedules.services import tick
from apps.targets.models import Environment, Target
from apps.targets.services import save_target
from engine.errors import Refused
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]

REMOVE = "/demo/delete/"
NEEDS_DEMO = [
    {"watch": ["etcd demo"]},
    {"faults": [{"for": "1s", "service": "etcd demo", "pause": {"nodes": "all"}}]},
    {"faults": [{"for": "1s", "latency": {"to": "etcd demo"}}]},
]


def service_in(folder, name):
    """A service as the demo of 0.4.0 stored it."""
    service = factories.target(name)
    service.environment, _ = Environment.objects.get_or_create(name="demo")
    service.save()
    service.nodes.update(control="process", control_params={"pid_file": f"{folder}/demo/etcd/e1.pid"})
    return service


@pytest.fixture
def demo(state):
    service = service_in(settings.CHAOSBOARD_STATE, "etcd demo")
    services.turn_off()
    return Target.objects.get(pk=service.pk)


def names(rows):
    return sorted(rows.values_list("name", flat=True))


def test_an_older_demo_is_recognized_by_its_files_and_not_by_names():
    here = settings.CHAOSBOARD_STATE
    renamed, moved = service_in(here, "renamed"), service_in("/old", "valkey demo")
    own = service_in("/srv", "etcd demo")
    service_in(here, "my copy")
    progress.folder(here).mkdir(parents=True)
    progress.systems_file(here).write_text(json.dumps({moved.name: [moved.to_engine().to_dict()]}))
    for service in (renamed, own):
        service.incidents.create(status="down", began_at=timezone.now(), seen_at=timezone.now())
    queued = factories.run(factories.experiment(renamed))
    services.turn_off()
    assert (
        names(Target.objects.filter(paused=True))
        == names(services.demo_services())
        == ["renamed", "valkey demo"]
    )
    assert Incident.objects.get(ended_at=None).target == own
    assert Run.objects.get(pk=queued.pk).ending == "aborted"


def test_the_demo_does_not_overwrite_a_users_service():
    own = factories.target("etcd demo")
    with pytest.raises(Refused, match="already called “etcd demo”"):
        services.turn_on([own.to_engine().to_dict()])
    assert not services.demo_services()


def test_a_demo_service_with_other_servers_becomes_the_users(demo):
    save_target({"name": demo.name, "nodes": [{"address": "127.0.0.1:9"}]}, instance=demo, force=True)
    services.turn_off()
    assert not services.demo_services()


@pytest.mark.slow
@pytest.mark.parametrize("parts", [{}, *NEEDS_DEMO])
def test_what_needs_the_demo_does_not_run_and_sends_no_notification(demo, parts):
    experiment = factories.experiment(None if parts else demo, **parts)
    Route.objects.create(name="team", url="")
    Schedule.objects.create(
        experiment=experiment, cron="* * * * *", since=timezone.now() - timedelta(hours=1)
    )
    assert [(slot.state, slot.reason) for slot in tick()] == [("skipped", "The demo is off.")]
    assert not Notice.objects.exists()
    with pytest.raises(Refused, match="the demo is off"):
        request_run(experiment)


@pytest.mark.slow
def test_the_button_removes_the_demos_data_and_nothing_else(demo, admin_client):
    own = factories.target("etcd demo 2")
    own.depends_on.add(demo)
    added, moved = factories.experiment(demo, name="added"), factories.experiment(own, name="moved")
    kept = [factories.experiment(own, name=f"kept {i}", **parts) for i, parts in enumerate(NEEDS_DEMO)]
    gone, *runs = (factories.run(experiment, state="done") for experiment in (added, moved, *kept))
    gone.directory.mkdir(parents=True)
    Experiment.objects.filter(pk=moved.pk).update(target=demo)
    for experiment in (added, *kept):
        Schedule.objects.create(experiment=experiment, cron="0 3 * * *")
    test_list = proposals.list_of(demo)
    editing.add_experiment(test_list, added, "ada")
    Schedule.objects.create(experiment=added, test_list=test_list, cron="0 3 * * *")
    assert REMOVE in admin_client.get("/").text
    asked = admin_client.get(REMOVE).context
    assert (list(asked["added"]), asked["kept"]) == ([added, moved], kept)
    entries = set(Entry.objects.all())

    assert REMOVE not in admin_client.post(REMOVE, follow=True).text
    assert (names(Target.objects), names(Environment.objects)) == ([own.name], ["default"])
    assert set(Run.objects.all()) == set(runs)
    assert [schedule.experiment for schedule in Schedule.objects.all()] == kept
    assert all(admin_client.get(one.get_absolute_url()).status_code == 200 for one in (moved, *kept))
    assert not gone.directory.exists()
    assert entries < set(Entry.objects.all())
    assert Entry.objects.get(kind="demo").by == "admin"


def test_a_destination_for_the_demo_environment_keeps_that_limit(demo, admin_client):
    route = Route.objects.create(name="team", url="")
    route.environments.add(demo.environment)
    assert admin_client.post(REMOVE).status_code == 302
    assert names(route.environments) == ["demo"]


@pytest.mark.slow
@pytest.mark.parametrize("cause", ["still running", "not an owner", "not verified"])
def test_a_refused_removal_removes_nothing(demo, client, cause):
    run = factories.run(factories.experiment(demo), state="done")
    if cause == "still running":
        Target.objects.update(demo="on")
    elif cause == "not an owner":
        Target.objects.update(team=Team.objects.create(name="other"))
    else:
        Injection.objects.create(run=run, step="f0", node="e1", state="stuck")
    client.force_login(factories.user())
    answer = client.post(REMOVE)
    assert (answer.status_code, Run.objects.count()) == (409, 1)
    assert cause in answer.context["refusal"]


def test_a_viewer_gets_no_button(demo, client):
    client.force_login(factories.user(role="viewer"))
    page = client.get("/").text
    assert "The demo is off" in page
    assert REMOVE not in page


def test_the_empty_overview_shows_progress_and_failures(admin_client):
    progress.report(settings.CHAOSBOARD_STATE, "shop demo", progress.Stage.FETCHING, "Downloading HAProxy")
    progress.report(settings.CHAOSBOARD_STATE, "etcd demo", progress.Stage.ERRORED, "apt says <no>")
    page = admin_client.get("/").text
    assert "Downloading HAProxy" in page
    assert "apt says &lt;no&gt;" in page
