from engine.assessment.questions import Question, Scenario, Subject, Trait, lost_responses
from engine.assessment.questions._effects import unchecked

LONGEST_LOSS = 60.0  # seconds, for slow journeys


class LostResponse(Question):
    """Requests arrive, and a reset replaces some of their responses.

    That is half of the responses for 20 passes, or a quarter of a store's for 50. Chance picks them, so it can miss
    a defect. It needs an effect, and is asked only where `calls` could not try each write.
    """

    circumstance = "while responses of {dependency} were lost"
    order = 50
    traits = Trait.WAITS | Trait.LOSES_RESPONSES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.has_effects:
            raise unchecked("a request is processed twice")
        share, passes = lost_responses(subject.service.kind)
        passes = int(min(passes, LONGEST_LOSS * subject.timing.rate))
        parameters = {**subject.calls, "share": share, "reset": True}
        return [[subject.timing.lasting("lose-response", parameters, passes)]]
