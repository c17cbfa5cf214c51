"""The result of a try in words."""

from engine.formats import text
from engine.journeys.call_tries import Try, checks
from engine.judge.calls.call_table.blind_spots import SHORTENED
from engine.judge.journey_outcomes.journey_effects import as_done, is_participle
from engine.judge.result_parts.journey_result import ChangedAnswers
from engine.judge.result_parts.traced_calls import (
    COMPRESSED,
    ENCRYPTED,
    LEFT_OUT,
    NOT_HIT,
    OTHER_TRAFFIC,
    PART_USED,
    PENDING,
    UNSETTLED,
)
from engine.target.disturbances import CALL_FAULTS

COLUMNS = dict(
    zip(CALL_FAULTS, ("Request lost", "Response lost", "Response cut", "Server error"), strict=True)
)
LABELS = {
    "handled": "Handled",
    "clean-error": "Clean error",
    "stored": "Error, but stored",
    "fallback": "Fallback",
    "slow-recovery": "Slow recovery",
    PENDING: "Waiting",
    LEFT_OUT: "Left out",
    NOT_HIT: "Not hit",
    UNSETTLED: "Not verified",
    PART_USED: "Not verified",
    OTHER_TRAFFIC: "Not verified",
    ENCRYPTED: "Not tested",
    COMPRESSED: "Not tested",
    checks.WRONG_ANSWER: "Wrong answer",
    checks.RETRY_REFUSED: "Retry refused",
    checks.NO_RECONNECT: "Stays broken",
    checks.CRASH: "Crash",
    checks.BACKGROUND_STOPPED: "Loop stopped",
}
GOES_ON = "Keeps calling"  # all that is known of a background call that was `handled`
LACKS = {
    checks.ENTRIES: "had only a part of its entries",
    checks.OWN_WRITE: "did not show the user's own change",
    SHORTENED: "had only a part of its text",
}


def label(problem: checks.Problem, tried: Try) -> str:
    effect = problem.effect
    if problem.kind == checks.DUPLICATE:
        if tried["again"] and problem.is_risk:
            return LABELS["stored"]
        return f"{text.capitalize(effect)} twice" if is_participle(effect) else "Duplicated"
    if problem.kind == checks.LOST:
        return f"Never {effect}" if is_participle(effect) else "Lost"
    if problem.kind == checks.PARTIAL and not effect:
        return "Write not reversed"
    if problem.kind == checks.PARTIAL:
        required = tried["alone"][effect]
        is_fluent = is_participle(effect) and is_participle(required)
        return f"{text.capitalize(effect)}, not {required}" if is_fluent else "Half done"
    if problem.kind == checks.WRONG_STATUS:
        blame = tried["first"]["blame"] if tried["first"] else ""
        return {"status 403": "Forbidden", "status 404": "Not found"}.get(blame, "Logged out")
    return LABELS[problem.kind]


def sentence(problem: checks.Problem, tried: Try, journey: str, caller: str) -> str:
    """Says what went wrong in a try, as the start of a sentence that the fault's clause completes."""
    effect, request, first = problem.effect, f"request of journey {journey}", tried["first"]
    done = as_done(effect)
    if problem.kind == checks.DUPLICATE:
        copies = tried["repeated"][effect]
        often = "twice" if copies == 2 else f"{copies:,} times"
        who = f"A {request} that failed and was sent again" if tried["again"] else f"One {request}"
        return f"{who} was {done} {often}"
    if problem.kind == checks.LOST:
        return f"A {request} was confirmed{' when sent again' if tried['again'] else ''}, but never {done}"
    if problem.kind == checks.PARTIAL and not effect:
        write = tried["left_write"]
        done = f"{write['dependency']} had done {write['call']}"
        return f"A {request} failed after {done}, and no call reversed that within {checks.UNDO_TIMEOUT} s,"
    if problem.kind == checks.PARTIAL:
        return f"A failed {request} was {done}, but not {as_done(tried['alone'][effect])}"
    if problem.kind == checks.RETRY_REFUSED:
        return f"A failed {request} was refused each time it was sent again{f', and never {done}' if effect else ''},"
    if problem.kind == checks.WRONG_STATUS:
        return f"Journey {journey} got {first['blame'] if first else ''} in place of an error"
    if problem.kind == checks.WRONG_ANSWER:
        loss = first["loss"] if first else ""
        return f"A successful response to journey {journey} {LACKS.get(loss) or f'had {ChangedAnswers(0, loss, 1, 1).words}'}"
    waited = f"{int(tried['outage'])} s"
    if tried["broken"] == "background":
        return f"The background calls of {caller} stopped for more than {waited}"
    what = "stored no data" if tried["broken"] == "effects" else "failed"
    return f"Journey {journey} {what} for more than {waited}"
