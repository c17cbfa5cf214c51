"""The consent to data loss: its checkbox in a plan, and the page that asks for it where no plan is shown."""

from django.http import HttpRequest, HttpResponse
from django.shortcuts import render

from apps.targets.models import Target
from apps.targets.names import services_in
from engine.assessment import Plan
from engine.assessment.plans.data_loss import ALLOW, NeedsConsent


def has_risks(plan: Plan) -> bool:
    """Returns whether the checkbox *Allow data loss* changes this plan."""
    gaps = (*plan.not_tested, *plan.refused_restarts)
    is_left_out = any(gap.action == ALLOW for gap in gaps)
    return is_left_out or any(step.may_lose_data for step in (*plan.steps, *plan.repairs))


def render_consent_page(request: HttpRequest, error: NeedsConsent, back: str) -> HttpResponse:
    """Returns a page that sends the same form again, with the consent."""
    fields = [(name, value) for name, value in request.POST.items() if name != "csrfmiddlewaretoken"]
    context = {"why": error.why, "fields": fields, "back": back}
    return render(request, "assessments/data_loss.html", context)


def find_unmarked(plan: Plan, entry: Target) -> list[Target]:
    """Returns the services that get more tests if they are marked as stateless."""
    names = {gap.unmarked for gap in plan.not_tested}
    return [row for row in services_in(entry.environment.name, names).values() if not row.stateless]
