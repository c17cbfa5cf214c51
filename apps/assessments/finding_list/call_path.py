"""The path from the failed call of a finding to the users."""

from apps.assessments.models import Finding
from apps.reports.page import CallMap, call_map
from engine.assessment import Plan, paths
from engine.assessment.questions import get_question
from engine.judge.result_parts import traced_calls


def call_path(row: Finding) -> CallMap | None:
    """Returns a map of the calls from the user's journey to the finding's failed call.

    Prefers the calls that the journey was seen to make. Returns None if no user noticed, or a node had the fault.
    """
    finding = row.shown
    if not row.assessment or not finding.question or get_question(finding.question).of_nodes:
        return None
    plan = Plan.from_dict(row.assessment.plan)
    start = next((journey.service for journey in plan.journeys if journey.name == finding.journey), None)
    if start is None or (finding.service, finding.dependency) not in paths.calls(plan):
        return None
    traced = map(traced_calls.TracedCall.from_dict, row.assessment.report.get("calls", ()))
    seen = [(call.service, call.dependency) for call in traced if call.journey == finding.journey]
    chain = paths.shortest_chain(seen, start, finding.service) or paths.path(plan, start, finding.service)
    if chain is None:
        return None
    names = [start, *(called for _, called in chain), finding.dependency]
    return call_map(paths.calls(plan), names, finding.call)
