"""Which questions about a store a person's options select, and why a selected question has no step."""

from collections.abc import Iterator, Sequence

from engine.assessment import questions
from engine.assessment.cluster.question import ClusterQuestion, all_cluster_questions
from engine.assessment.plan_parts import PART, NotTested, Options, Step, registered_name
from engine.assessment.plans.data_loss import is_store
from engine.assessment.questions.shared.lost_place import LostPlace
from engine.target import Target

SHARED = "This test stops a coordinator, which may serve other clusters too. It runs only if you select it."
AS_PLANNED = "Leave it out of the selection. The full plan lists the questions that apply."


def opt_in_questions() -> tuple[str, ...]:
    """Returns the questions that run only if a person selects them."""
    return tuple(name for name, question in all_cluster_questions().items() if question.is_opt_in)


def is_unselected(step: Step, options: Options) -> bool:
    """Returns whether an opt-in step was not selected. Naming its service does not select it."""
    named = {*options.also, *(word.removesuffix(PART) for word in options.only)}
    return (
        step.writes_data and step.asked[0] in opt_in_questions() and named.isdisjoint((step.key, *step.asked))
    )


def unselected_gap(step: Step) -> NotTested:
    name = step.asked[0]
    remedy = f"Select its step in the plan, or assess again with --only {name}."
    return NotTested(step.service, step.dependency, name, SHARED, remedy)


def is_unlikely(step: Step) -> bool:
    """Returns whether a quick assessment of a cluster leaves the step out."""
    question = questions.get_question(step.asked[0])
    return isinstance(question, ClusterQuestion) and not question.is_likely


def inapplicable_gaps(
    entry: Target, only: Sequence[str], steps: Sequence[Step], gaps: Sequence[NotTested]
) -> Iterator[NotTested]:
    """Yields a "not tested" entry for each question in `only` that the plan does not mention at all."""
    known = {name for step in steps for name in (step.service, step.dependency, *step.asked)}
    known |= {name for gap in gaps for name in (gap.service, gap.dependency, gap.question)}
    known |= set(map(registered_name, known))
    for name in dict.fromkeys(word for word in only if questions.is_known(word) and word not in known):
        yield NotTested(entry.name, entry.name, name, *_why_inapplicable(entry, name))


def _why_inapplicable(entry: Target, name: str) -> tuple[str, str]:
    """Returns the reason and the remedy for a selected question that does not apply to the service."""
    if isinstance(lost := questions.get_question(name), LostPlace):
        return f"The question {name} does not apply to {entry.name}. It needs {lost.applies_to}.", AS_PLANNED
    if not (question := all_cluster_questions().get(name)):
        return f"The question {name} applies to none of the selected services.", AS_PLANNED
    if not is_store(entry):
        reason = f"The question {name} is asked of a database or broker, and {entry.name} is neither."
        return reason, "Assess the database or broker itself."
    return f"The question {name} does not apply to {entry.name}. It needs {question.applies_to}.", AS_PLANNED
