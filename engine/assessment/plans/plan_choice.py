"""The part of a plan that a person has chosen."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from engine.assessment.call_question import steps as each_call
from engine.assessment.plan_parts import (
    PART,
    NotTested,
    Plan,
    Step,
    Verified,
    place_lost_in,
    registered_name,
    store_key,
)
from engine.assessment.questions import REGISTRY, Trait, get_question, is_known
from engine.assessment.signs.proof import roles, situations
from engine.assessment.timeouts import steps as held_calls
from engine.errors import BadInput, Problem, suggest
from engine.formats.json_object import Json


def choose_steps(
    steps: Sequence[Step], not_tested: Sequence[NotTested], only: Sequence[str], entries: Sequence[str] = ()
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Returns the steps and the untested entries that a person has selected with `only`, or all if it is empty.

    Each word in `only` names a service, a question or a step. Any other word raises BadInput.
    With `entries`, only the step that fails single calls is kept, and it tries only those entries.
    """
    if not only:
        return tuple(steps), tuple(not_tested)
    if entries:
        narrowed = (
            each_call.narrow_step(step, only, entries) for step in steps if each_call.is_call_step(step)
        )
        gaps = (gap for gap in not_tested if Trait.ONE_CALL in get_question(gap.question).traits)
        return tuple(filter(None, narrowed)), tuple(
            gap for gap in gaps if {gap.service, gap.dependency} & {*only}
        )
    every: list[Step | NotTested] = [*steps, *not_tested]
    names = {name: None for one in every for name in (one.service, one.dependency)}
    questions = {word for word in only if is_known(word) and word not in names}
    services = {word for word in only if word in names}
    # The step of a store's question is missing if it can't run now. Its gap then says why.
    refused = {
        store_key(gap.service, gap.question): gap
        for gap in not_tested
        if get_question(gap.question).of_cluster or place_lost_in(gap.question)
    }
    left_out = [refused[word.removesuffix(PART)] for word in only if word.removesuffix(PART) in refused]
    keys = (
        word for word in only if word not in questions | services and word.removesuffix(PART) not in refused
    )
    parts = [_find_step(steps, word, list(names)) for word in keys]

    def is_named(one: Step | NotTested) -> bool:
        selects_all_services = not (services or parts or left_out)
        return not services.isdisjoint((one.service, one.dependency)) or selects_all_services

    def is_asked(question: str) -> bool:
        return not questions.isdisjoint((question, registered_name(question))) if questions else True

    def selected_questions(step: Step) -> set[str]:
        wholes = [part for part in parts if part.whole == step.key]
        if is_named(step):
            wholes.append(step)
        return {q for whole in wholes for q in whole.questions.values() if is_asked(q)}

    def part_of(step: Step) -> Step | None:
        if (
            held_calls.is_timeouts_step(step) and services and step not in parts
        ):  # it would hit other services too
            return None
        if each_call.is_call_step(step) and services and step not in parts and is_asked(step.asked[0]):
            return each_call.narrow_step(step, services)
        return step.only(kept) if (kept := selected_questions(step)) else None

    return (
        tuple(filter(None, map(part_of, steps))),
        tuple(
            one
            for one in not_tested
            if one in left_out or (is_named(one) and (not one.question or is_asked(one.question)))
        ),
    )


def choose_for_verification(
    steps: Sequence[Step], not_tested: Sequence[NotTested], only: Sequence[str], verified: Verified
) -> tuple[tuple[Step, ...], tuple[NotTested, ...]]:
    """Returns the steps that repeat the faults of a finding, and the reasons for those that can't be repeated.

    Raises BadInput if the plan knows nothing of them.
    """
    keys = []
    for key in only:
        with suppress(BadInput):
            _find_step(steps, key, [])
            keys.append(key)
    missing = {(case.dependency, case.question) for case in verified.cases if case.step + PART not in keys}
    gaps = tuple(gap for gap in not_tested if (gap.dependency, gap.question) in missing)
    parts, _ = choose_steps(steps, not_tested, keys or only) if keys or not gaps else ((), ())
    return tuple(step if step.writes_data else _recreate_situation(step, verified) for step in parts), gaps


def _recreate_situation(step: Step, verified: Verified) -> Step:
    """Returns the step aimed at the same node role as the finding, with the request burst that it needs."""
    if step.lost_place:
        return step
    own = (case for case in verified.cases if case.dependency == step.dependency == step.service)
    by_question = {case.question: case.role for case in own}
    asked = zip(step.questions.values(), step.document["faults"], strict=True)
    faults = [_aim_at_role(fault, by_question.get(question, "")) for question, fault in asked]
    burst = situations.get_situation(verified.situation).burst
    return replace(step, document=step.document | {"faults": faults} | ({"burst": burst} if burst else {}))


def _aim_at_role(fault: Json, role: str) -> Json:
    if role in ("", roles.FOLLOWER):  # a question that needs a follower chooses one
        return fault
    return {
        key: value | {"nodes": roles.aim_at_role([value["nodes"]], role)[0]}
        if isinstance(value, dict) and isinstance(value.get("nodes"), str)
        else value
        for key, value in fault.items()
    }


def _find_step(steps: Sequence[Step], key: str, services: list[str]) -> Step:
    """Returns the step, or the part of a step, that has this key. Raises BadInput with a suggestion if there is none."""
    try:
        step_key = key.removesuffix(PART)  # a user writes `web#` for the step, since `web` means the service
        return Plan("", tuple(steps)).step(step_key)
    except KeyError:
        known = dict.fromkeys([*services, *REGISTRY.names(), *(step.key for step in steps)])
        why = f"{key!r} is not a service, question or step"
        why += ". Repeat --only for each name." if "," in key else f"; {suggest(key, known)}"
        raise BadInput([Problem("only", why)]) from None
