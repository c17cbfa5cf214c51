from engine.assessment.questions import Question, Scenario, Subject, Trait, lost_responses
from engine.assessment.questions.shared.effects import missing_data_check

LONGEST_LOSS = 60.0  # seconds, for slow journeys


class LostResponse(Question):
    """Requests reach the dependency, but some connections are reset before the response gets back to the caller.

    Half of the responses are lost during 20 passes of the journey. For a store, a quarter are lost during 50
    passes. The responses are chosen at random, so a defect can be missed. This question needs a data check, and
    runs only if `calls` could not test every write.
    """

    circumstance = "while responses of {dependency} were lost"
    failure = "Responses of {dependency} are lost"
    order = 50
    traits = Trait.WAITS | Trait.LOSES_RESPONSES
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        if not subject.has_effects:
            raise missing_data_check("a request is processed twice")
        share, passes = lost_responses(subject.service.kind)
        passes = int(min(passes, LONGEST_LOSS * subject.timing.rate))
        parameters = {**subject.calls, "share": share, "reset": True}
        return [[subject.timing.lasting("lose-response", parameters, passes)]]
