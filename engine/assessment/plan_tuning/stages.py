"""The order of the steps in a plan."""

from enum import IntEnum, auto

from engine.assessment import questions
from engine.assessment.plan_parts import EACH_CALL, HELD_CALLS, Step
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import SPEAKS_HTTP, Trait
from engine.experiment.templates.promises import CLUSTER, shape_of
from engine.target import WORKER


class Stage(IntEnum):
    """A caller that never reconnects to a store ends the assessment, so stores come late."""

    HELD_CALLS = auto()  # most applications lack a timeout
    EACH_CALL = auto()  # it is quick, and spares later steps their lost responses
    RESTARTS_OF_APPLICATION = auto()
    CALLS_TO_APPLICATION = auto()
    NODES_OF_APPLICATION = auto()
    NODES_OF_CLUSTER = auto()  # only a failover shows lost writes
    CALLS_TO_OPTIONAL_STORE = auto()
    CALLS_TO_STORE = auto()
    CALLS_ASKED_ALONE = auto()
    NODES_OF_STORE = auto()
    LIFECYCLE_OF_CALLER = auto()
    NODES_ASKED_ALONE = auto()
    LOST_PLACES = auto()
    DATA_OF_ENTRY = auto()  # its last questions may destroy the data that journeys need


def stage_of(step: Step, scope: Scope) -> Stage:
    dependency, question = scope.known[step.dependency], questions.get_question(step.asked[0])
    is_application = dependency.kind in (*SPEAKS_HTTP, WORKER)
    if step.writes_data:
        return Stage.DATA_OF_ENTRY
    if step.lost_place:
        return Stage.LOST_PLACES
    if step.key == HELD_CALLS:
        return Stage.HELD_CALLS
    if step.key == EACH_CALL:
        return Stage.EACH_CALL
    if question.of_nodes:
        if question.own_step:
            return Stage.NODES_ASKED_ALONE
        if any(Trait.DEPLOYS in questions.get_question(name).traits for name in step.asked):
            return Stage.RESTARTS_OF_APPLICATION
        if is_application:
            return Stage.NODES_OF_APPLICATION
        return Stage.NODES_OF_CLUSTER if shape_of(dependency) == CLUSTER else Stage.NODES_OF_STORE
    if question.own_step:
        is_lifecycle = question.traits & questions.LIFECYCLE
        return Stage.LIFECYCLE_OF_CALLER if is_lifecycle else Stage.CALLS_ASKED_ALONE
    if is_application:
        return Stage.CALLS_TO_APPLICATION
    if all(map(loses_responses, step.asked)):
        return Stage.CALLS_ASKED_ALONE
    is_optional = any(dependency.name in scope.known[caller].optional for caller in step.callers)
    return Stage.CALLS_TO_OPTIONAL_STORE if is_optional else Stage.CALLS_TO_STORE


def loses_responses(question: str) -> bool:
    return Trait.LOSES_RESPONSES in questions.get_question(question).traits
