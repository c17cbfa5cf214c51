"""Marking a service as stateless on the plan's page, and what stored plans do without the mark."""

import pytest
from django.core.management import call_command

from apps.assessments import course, services
from apps.assessments.models import Assessment
from apps.audit.models import Entry
from apps.targets.models import Target
from chaosboard.management.commands import assess
from engine.assessment import Options
from tests.apps.assessments.conftest import client_of
from tests.apps.assessments.test_data_loss import ends_db
from tests.support.rows import factories
from tests.support.rows.stored_assessments import perform

pytestmark = pytest.mark.slow
BUTTON = "Mark db as stateless"


@pytest.fixture
def memo(shop) -> Target:
    Target.objects.filter(name="db").update(kind="tcp")
    return Target.objects.get(name="db")


def test_the_plan_offers_the_mark_once(shop, memo, admin_client):
    address = f"/services/{shop.pk}/assess/"
    page = admin_client.get(address)
    assert not ends_db(page.context["plan"])
    assert BUTTON in page.text

    assert admin_client.post(f"/services/{memo.pk}/stateless/")["HX-Trigger"] == "service-marked"
    page = admin_client.get(address)
    assert ends_db(page.context["plan"])
    assert BUTTON not in page.text
    assert "stateless" in str(Entry.objects.order_by("pk").last().changes)


def test_an_operator_sees_the_reason_but_cannot_mark(shop, memo):
    operator = client_of(factories.user("olga", "operator"))
    page = operator.get(f"/services/{shop.pk}/assess/")
    assert "whether db keeps data in memory" in page.text
    assert BUTTON not in page.text
    assert operator.post(f"/services/{memo.pk}/stateless/").status_code == 403


def test_a_running_assessment_stops_before_a_step_that_lacks_its_mark(shop, memo, admin_client):
    """A plan of an earlier release has such steps too."""
    Target.objects.filter(name="db").update(stateless=True)
    assessment = services.begin(shop, Options(only=("all -> cache#down", "db#restart")), by="ada")
    Target.objects.filter(name="db").update(stateless=False)
    perform(assessment, {}, 1)
    course.tick()
    assessment.refresh_from_db()
    assert assessment.state == Assessment.State.STOPPED
    assert "whether db keeps data in memory" in assessment.reason
    assert not assessment.attempts.filter(step="db#restart").exists()

    address = f"/assessments/{assessment.pk}/resume/"
    assert "Data at risk" in admin_client.post(address).text
    admin_client.post(address, {"confirmed": "yes"})
    course.tick()
    assert assessment.attempts.filter(step="db#restart").exists()


def test_the_command_marks_a_service_for_one_assessment_of_one_version(shop, memo, monkeypatch, capsys):
    def work(_):
        run = services.current_run(assessment := Assessment.objects.get())
        run.events.create(
            n=1, at=2.0, kind="note", data={"level": "warn", "text": "This host is overloaded."}
        )
        perform(assessment, {}, 1)

    monkeypatch.setattr(assess, "has_worker", lambda: True)
    monkeypatch.setattr(assess, "sleep", work)
    call_command("assess", "shop", "--only", "db#restart", "--stateless", "db", "--version", "1.4.2")
    attempt = Assessment.objects.get(verdict="held").attempts.get()
    assert (attempt.step, attempt.run.target_version) == ("db#restart", "1.4.2")
    assert not Target.objects.get(name="db").stateless
    assert "     2.0 s  This host is overloaded." in capsys.readouterr().out
