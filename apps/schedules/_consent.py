"""The kills, stops and restarts that a scheduled assessment may perform. Only a person adds to them."""

from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from apps.assessments import agreed_kills, planning
from apps.assessments.planning import Planned
from apps.experiments import outgoing, risk
from apps.experiments.services import check
from apps.schedules.models import Schedule
from engine.assessment import Options
from engine.assessment.cluster import planning as of_store
from engine.errors import EngineError
from engine.formats.text import capitalize

REMEDY = "Edit the schedule, and allow it under “Kills, restarts and changes”."


class Choice(NamedTuple):
    token: str
    label: str
    is_agreed: bool


def _agreed_tokens(schedule: Schedule, planned: Planned) -> set[str]:
    return agreed_kills.default_tokens(planned.involved) if schedule.agreed is None else set(schedule.agreed)


def _plan_for_schedule(schedule: Schedule, *, rehearse: bool) -> Planned:
    """Plans the schedule's assessment with the roles of the present request. Raises BadInput."""
    options = Options.from_dict(schedule.assesses or {})
    return planning.plan_assessment(schedule.experiment.target, options, "", rehearse=rehearse)


def limit_to_consent(schedule: Schedule, planned: Planned) -> Planned:
    return agreed_kills.limit_to_agreed(planned, _agreed_tokens(schedule, planned), REMEDY)


def with_agreed_writes(schedule: Schedule, wanted: Options, plan: Callable[[Options], Planned]) -> Planned:
    """Returns `plan(wanted)`, or a plan without test data if no user has allowed writing to the store."""
    planned = plan(wanted)
    if not agreed_kills.lacks_test_data(planned, _agreed_tokens(schedule, planned)):
        return planned
    planned = plan(replace(wanted, test_data=False))
    gaps = (
        replace(g, remedy=REMEDY) if g.reason == of_store.NO_CONSENT.message else g
        for g in planned.plan.not_tested
    )
    return planned._replace(plan=replace(planned.plan, not_tested=tuple(gaps)))


def choices(schedule: Schedule) -> list[Choice]:
    """Returns a checkbox for each kill or change in the present plan, or none if no plan can be made."""
    try:
        planned = _plan_for_schedule(schedule, rehearse=True)
    except EngineError:
        return []
    agreed = _agreed_tokens(schedule, planned)
    kills = sorted(
        agreed_kills.kills_in_plan(planned.plan, planned.involved).items(), key=lambda item: item[1].service
    )
    return [
        Choice(token, f"{capitalize(kill.verb)} {kill.service} ({kill.question})", token in agreed)
        for token, kill in kills
    ]


def find_risks(schedule: Schedule) -> list[risk.Risk]:
    """Returns the data at risk in the steps that only *Allow data loss* permits. Raises EngineError."""
    if not (schedule.assesses or {}).get("allow_data_loss"):
        return []
    steps = limit_to_consent(schedule, _plan_for_schedule(schedule, rehearse=True)).plan.steps
    return [
        found
        for definition, target in (check(step.document) for step in steps if step.may_lose_data)
        for found in risk.risks(outgoing.bind_services(definition, target), target)
    ]


def apply_choices(schedule: Schedule, offered: Collection[str], ticked: Collection[str]) -> None:
    """Updates the consent for the `offered` kills only, since the plan may have grown. Does not save."""
    with suppress(EngineError):  # saving explains it
        planned = _plan_for_schedule(schedule, rehearse=False)
        schedule.agreed = sorted(
            _agreed_tokens(schedule, planned) - set(offered) | set(ticked) & set(offered)
        )


def agree_to_fallbacks(schedule: Schedule) -> None:
    """Adds to a new schedule's consent the kills and stops that only a plan with the live nodes shows."""
    if more := {choice.token for choice in choices(schedule) if not choice.is_agreed}:
        schedule.agreed = sorted({*(schedule.agreed or ()), *more})
        schedule.save(update_fields=["agreed"])
