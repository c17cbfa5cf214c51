from engine.assessment.questions import NO_EFFECTS
from engine.errors import Fix, Refused


def missing_data_check(what: str) -> Refused:
    """Returns the refusal for a question that only a journey with a data check can answer."""
    return Refused(f"No journey checks whether {what}.", NO_EFFECTS, fix=Fix("journey"))
