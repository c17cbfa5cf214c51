"""Runs in environments that ask for a person's word first."""

from datetime import timedelta

import pytest
from django.contrib.auth import get_user_model
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.accounts.models import Token
from apps.audit.models import Entry
from apps.experiments.models import Experiment
from apps.runs.models import Approval, Run
from apps.schedules import services as schedules
from apps.targets.models import Environment
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.usefixtures("state")]


@pytest.fixture
def experiment() -> Experiment:
    return factories.experiment()


def needs(confirmation: str) -> None:
    Environment.objects.update(name="production", confirmation=confirmation)


def client_of(name: str) -> Client:
    user = get_user_model().objects.filter(username=name).first() or factories.user(name)
    client = Client()
    client.force_login(user, backend="django.contrib.auth.backends.ModelBackend")
    return client


def start(client: Client, experiment: Experiment) -> str:
    """Returns the address of the approval, or of the run."""
    return client.post(reverse("runs:start", args=[experiment.pk])).headers["Location"]


def test_who_starts_a_run_types_the_name_of_the_environment(experiment: Experiment) -> None:
    needs("typed")
    ada = client_of("ada")
    address = start(ada, experiment)
    assert "Type “production”" in ada.get(address).content.decode()
    wrong = ada.post(address, {"confirm": "staging"})
    assert (wrong.status_code, Run.objects.count()) == (400, 0)
    assert (
        ada.post(address, {"confirm": "production"}).headers["Location"]
        == Run.objects.get().get_absolute_url()
    )


def test_a_second_person_approves_once(experiment: Experiment) -> None:
    needs("approval")
    ada, bert = client_of("ada"), client_of("bert")
    address = start(ada, experiment)
    assert start(ada, experiment) == address
    assert "Another user must approve it." in ada.post(address).content.decode()
    assert f"Approval needed: {experiment}" in bert.get(reverse("home")).content.decode()
    bert.post(address)
    assert "closed or has expired" in bert.post(address).content.decode()
    run = Run.objects.get()
    assert (run.requested_by, run.approvals.get().decided_by) == ("ada", "bert")
    approvals = Entry.objects.filter(kind="approval").order_by("pk").values_list("action", "by")
    assert list(approvals) == [("approval requested", "ada"), ("approved", "bert")]


def test_what_was_refused_expired_or_changed_does_not_start(experiment: Experiment) -> None:
    needs("approval")
    ada, bert = client_of("ada"), client_of("bert")
    refused = start(ada, experiment)
    bert.post(f"{refused}refuse/")
    expired = start(ada, experiment)
    Approval.objects.filter(state="asked").update(ends_at=timezone.now() - timedelta(seconds=1))
    changed = start(ada, experiment)
    experiment.versions.create(number=2, document=factories.document(baseline="2s"), text="")
    assert len({refused, expired, changed}) == 3
    assert [bert.post(address).status_code for address in (refused, expired, changed)] == [400] * 3
    assert "Expired" in bert.get(reverse("runs:approvals")).content.decode()
    assert not Run.objects.exists()


def test_the_api_confirms_or_learns_what_the_run_waits_for(experiment: Experiment) -> None:
    needs("typed")
    ada = factories.user("ada")
    caller = Client(headers={"Authorization": f"Bearer {Token.make(ada, 'CI')[1]}"})
    call = f"/api/v1/experiments/{experiment.pk}/start"
    answer = caller.post(call)
    assert answer.status_code == 409
    assert "Type production at /runs/approvals/" in answer.json()["error"]
    assert caller.post(call, {"confirm": "production"}, "application/json").status_code == 202
    needs("approval")
    waiting = caller.post(call, {"confirm": "production"}, "application/json").json()["approval"]
    address = f"/api/v1/approvals/{waiting['id']}"
    assert caller.post(f"{address}/approve").status_code == 409
    bert = Token.make(factories.user("bert"), "chat")[1]
    started = Client(headers={"Authorization": f"Bearer {bert}"}).post(f"{address}/approve")
    assert started.status_code == 202
    assert caller.get(address).json()["run"] == started.json()["id"]


def test_a_scheduled_run_waits_too(experiment: Experiment) -> None:
    needs("approval")
    schedule = schedules.save_schedule({"experiment": experiment, "cron": "* * * * *"}, by="ada")
    (slot,) = schedules.tick(schedule.since + timedelta(minutes=1))
    assert (slot.state, slot.run) == ("refused", None)
    approval = Approval.objects.get()
    assert approval.get_absolute_url() in slot.reason
    client_of("bert").post(approval.get_absolute_url())
    assert Run.objects.get().trigger == f"schedule {schedule.pk}"
    slot.refresh_from_db()
    assert (slot.state, slot.run, slot.reason) == ("started", Run.objects.get(), "Approved by bert.")
