"""What the runs of an assessment could not measure, although their faults took effect."""

from collections.abc import Iterator, Sequence

from engine.assessment._checking import check_all
from engine.assessment.observations import Observation, latest_of
from engine.assessment.plan_parts import SETTINGS, NotTested, Plan
from engine.assessment.questions import is_search
from engine.assessment.rules import NotMeasured


def of_measurements(plan: Plan, every: Sequence[Observation]) -> Iterator[NotTested]:
    for seen, gaps in _latest_gaps(every):
        for gap in gaps:
            service, dependency, question = gap.place or (seen.step.service, seen.dependency, seen.question)
            action = SETTINGS if service == dependency and not question else ""  # no fault is to blame
            yield NotTested(service, dependency, question, gap.reason, gap.remedy, action)


def unproven(plan: Plan, every: Sequence[Observation], known: Sequence[NotTested]) -> Iterator[NotTested]:
    """The planned questions without an observation, for which the course knows no reason."""
    observed = {(seen.step.whole, seen.question) for seen in every}
    listed = {(gap.service, gap.dependency, gap.question) for gap in known}
    for step in plan.steps:
        for question in step.questions.values():
            place = step.service, step.dependency, question
            if not is_search(step) and (step.whole, question) not in observed and place not in listed:
                reason = "The fault had no measured effect, or it was not rolled back."
                yield NotTested(*place, reason, "See its run, and run it again.")


def fully_measured(every: Sequence[Observation]) -> list[str]:
    """The keys of the steps, each with one question, whose last run left no gap."""
    return [seen.again for seen, gaps in _latest_gaps(every) if all(gap.place for gap in gaps)]


def _latest_gaps(history: Sequence[Observation]) -> list[tuple[Observation, list[NotMeasured]]]:
    gaps = {id(checked.observation): checked.gaps for checked in check_all(history)}
    return [(latest, list(dict.fromkeys(gaps[id(latest)]))) for latest in latest_of(history)]
