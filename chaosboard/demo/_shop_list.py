"""What the demo does on the shop's page, through the functions behind its buttons."""

from django.db import transaction
from django.db.models import Q, QuerySet

from apps.assessments import services as assessments
from apps.assessments.finding_list import verifying
from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Assessment, Finding
from apps.dashboard.demo.services import BY, SHOP
from apps.schedules.models import Schedule
from apps.schedules.services import save_schedule
from apps.targets.models import Target

API = f"{SHOP} api"
QUESTIONS = {"payments": "lost-response", "recommendations": "errors"}  # by the dependency of the API
DOUBLE_CHARGE = "duplicate-effect"
WHEN = "mondays at 6:00"


def run_list(shop: Target) -> Assessment:
    """Adds the demo's tests to the list, and runs them. Tests that a user added or removed stay as they are."""
    test_list = proposals.list_of(shop)
    running.propose(test_list, BY)
    editing.add(test_list, _own_tests(shop).filter(state=ListedTest.State.PROPOSED), BY)
    return running.start(test_list, by=BY, chosen=[test.pk for test in _own_tests(shop)], trigger="demo")


def _own_tests(shop: Target) -> QuerySet[ListedTest]:
    own = Q(experiment__created_by=BY)
    for dependency, question in QUESTIONS.items():
        own |= Q(service__name=API, dependency__name=f"{SHOP} {dependency}", question=question)
    return ListedTest.objects.existing().filter(own, test_list__entry=shop)


def find_double_charge(assessment: Assessment) -> Finding | None:
    return next(
        (row for found, row in assessments.findings_of(assessment) if found.kind == DOUBLE_CHARGE), None
    )


def verify_fix(finding: Finding) -> Assessment:
    verifying.verify(finding, BY, trigger="demo")
    check: Assessment = finding.checks.latest("pk")
    return check


@transaction.atomic
def schedule_list(shop: Target) -> Schedule | None:
    """Returns the list's schedule, and creates one unless the list has tests that a user has added."""
    schedule: Schedule | None = Schedule.objects.filter(test_list__entry=shop).first()
    if schedule or ListedTest.objects.listed().filter(test_list__entry=shop).exclude(pk__in=_own_tests(shop)):
        return schedule
    return save_schedule({"application": shop, "cron": WHEN}, by=BY)
