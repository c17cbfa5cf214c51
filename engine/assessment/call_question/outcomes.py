"""What the table of single calls says about each kind of finding."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.call_question import steps
from engine.assessment.call_question.observed import Part
from engine.assessment.diagnosis import breakers
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.plan_parts import LOST_RESPONSE, PART
from engine.assessment.result import Cleared
from engine.assessment.rules import Found, NotMeasured, crash
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.journeys.call_tries import checks
from engine.judge.calls.call_table import blind_spots, circumstance
from engine.judge.result_parts import traced_calls
from engine.target.disturbances import REQUEST_LOST

DIRECTNESS = 5  # above that of any other question: it names the call
MAX_NAMED = 3  # calls in one sentence
ALWAYS = (checks.WRONG_STATUS, checks.WRONG_ANSWER, checks.RETRY_REFUSED, checks.NO_RECONNECT, checks.CRASH)
OF_EFFECTS = (checks.LOST, checks.DUPLICATE)
ENDLESS_MAIL = (
    "SMTP has no idempotency key. "
    "Make {service} record each attempt before it waits for the mail server's reply. "
    "Resend at most once, with the same Message-ID."
)
MAIL_IN_DOUBT = (
    "SMTP has no idempotency key. "
    "If the server's reply is lost, {service} risks either losing the e-mail or sending it twice. "
    "Choose which is acceptable, and log each case."
)
SENT_AGAIN = (
    "Let clients send an idempotency key to {service}, or reject the second write with a unique constraint."
)
REPEATED_WRITE = (
    "Give the write a unique key, so that repeating it changes nothing. "
    "Otherwise, don't retry a write that got no response."
)
LEFT_WRITE = (
    "If a failed request must not leave that write in place, do the write last or reverse it on failure. "
    "Add a data check for each write to see what remains."
)
GAPS = {
    traced_calls.LEFT_OUT: (
        "The time limit left out {count}",
        "A full assessment tests all calls once the defects are fixed, or if you pass --baseline.",
    ),
    traced_calls.NOT_HIT: ("{count} found no such call", ""),
    traced_calls.UNSETTLED: (
        "The result of {count} could not be verified in time",
        "See the run for the cause.",
    ),
    traced_calls.ENCRYPTED: (
        "Could not test {count}: the calls use TLS",
        "For HTTPS, start the caller with `exec --trust`. For a store, turn off TLS during the test.",
    ),
    traced_calls.COMPRESSED: (
        "Could not test {count}: the calls are compressed",
        "Turn off compression in the caller's client during the test.",
    ),
    traced_calls.OTHER_TRAFFIC: (
        "{count} may have hit the same call of other traffic",
        "Let the services forward the traceparent header, or stop other traffic. Then assess again.",
    ),
    traced_calls.PART_USED: (
        "Under {count}, the request succeeded with only a part of the response",
        "Check what the caller stored. To automate that, add a data check that counts only complete records.",
    ),
}


def build_finding(observation: Observation, part: Part) -> Iterator[tuple[str, Found]]:
    """Yields the kind and the finding for this part of the call table, if it shows a problem."""
    for row, cell, problem in part.shown[:1]:
        kind, service = problem.kind, problem.service or row.service
        if (
            kind == checks.NO_RECONNECT
            and not cell.request
            and logged_errors.ended_threads(observation, service)
        ):
            kind = checks.BACKGROUND_STOPPED
        tries = f" ({problem.agreeing} of {cell.tries} tries)" if cell.tries > 1 else ""
        sentence = f"{problem.text} {circumstance(row, cell)}{tries}"
        if kind == checks.BACKGROUND_STOPPED and (ended := logged_errors.ended_threads(observation, service)):
            sentence = (
                f"{text.capitalize(logged_errors.thread_name(ended[0]))} of {service} ended. {sentence}"
            )
        names = list(dict.fromkeys(each.row.journey for each in part.shown))
        journeys = [j for name in names for j in observation.journeys if j.name == name]
        if (
            kind == checks.NO_RECONNECT
            and journeys
            and breakers.is_held_back_by_breaker(observation, journeys[0])
        ):
            kind = kinds.SLOW_RECOVERY
            sentence += f". {breakers.describe_open_breaker(service, row.dependency)}"
        has_failed = any(each.result.request for each in part.shown)
        exits = observation.crashes(service) if kind == checks.CRASH else []
        yield (
            kind,
            Found(
                service,
                sentence,
                journeys,
                share=float(problem.is_lasting),
                fix=_choose_fix(row, problem.kind, is_risk=problem.level == traced_calls.RISK).format(
                    service=service
                ),
                effect=problem.effect,
                marks=cell.marks,
                is_risk=problem.level == traced_calls.RISK,
                is_certain=True,
                directness=DIRECTNESS + 1 if cell.period else DIRECTNESS,
                harm=crash.lowered_harm(
                    observation, exits, is_down=problem.is_lasting, has_failed=has_failed
                ),
                suffix=next(iter(crash.group_by_traceback(observation, exits)), ""),
                call=row.call,
                shown_by=tuple(each.row.entry(each.result.fault) for each in part.shown),
            ),
        )


def _choose_fix(row: traced_calls.TracedCall, kind: str, *, is_risk: bool) -> str:
    is_mail = row.protocol == "smtp" and row.writes
    if is_risk and kind == checks.PARTIAL and not is_mail:
        return LEFT_WRITE
    if is_risk:
        return MAIL_IN_DOUBT if is_mail else SENT_AGAIN
    if kind != checks.DUPLICATE or row.protocol in ("", "http", "grpc"):
        return ""
    return ENDLESS_MAIL if row.protocol == "smtp" else REPEATED_WRITE


def list_gaps(observation: Observation, part: Part) -> Iterator[NotMeasured]:
    """Yields what the run left undecided about the calls between one caller and its dependency."""
    arrow, rows = part.arrow, steps.rows_of(part.arrow, observation.result)
    if arrow.stopped and (not arrow.traced or _rows_with_result(rows, traced_calls.LEFT_OUT)):
        remedy = GAPS[traced_calls.LEFT_OUT][1] if arrow.out_of_time else "Fix that, and assess again."
        yield NotMeasured(f"Not all calls were tried: {text.uncapitalize(arrow.stopped)}", remedy)
    elif not any(row.journey for row in rows) and not arrow.narrowed:
        why = "No journey makes a call" if arrow.steady else "No call is made in every request"
        yield NotMeasured(f"{why} from {arrow.service} to {arrow.dependency}")
    for result, (reason, remedy) in GAPS.items():
        if (own := _rows_with_result(rows, result)) and not (
            arrow.stopped and result == traced_calls.LEFT_OUT
        ):
            count = f"{text.count(len(own), 'fault')} on {_name_or_count_calls(own)}"
            yield NotMeasured(text.capitalize(reason.format(count=count)), remedy)
    problems = [(row, p) for row in rows for each in row.results for p in each.problems]
    every = (p for row in observation.result.traced_calls for each in row.results for p in each.problems)
    if _has_exited(observation) and not any(p.service == arrow.service for p in every):
        yield NotMeasured(
            f"{arrow.service} exited, but no single call explains it", "See the run for its log."
        )
    confirmed = {p.kind for _, p in problems if p.level != traced_calls.DOUBT}
    for kind in dict.fromkeys(p.kind for _, p in problems if p.kind not in confirmed):
        own = [row for row, p in problems if p.kind == kind]
        yield NotMeasured(
            f"Only some attempts showed {kind}, on {_name_or_count_calls(own)}",
            "See the run for these attempts.",
        )


def _has_exited(observation: Observation) -> bool:
    return bool(observation.result.measurements.get("exits"))


def _rows_with_result(rows: Sequence[traced_calls.TracedCall], result: str) -> list[traced_calls.TracedCall]:
    return [row for row in rows for each in row.results if each.result == result]


def _name_or_count_calls(rows: Sequence[traced_calls.TracedCall]) -> str:
    names = list(dict.fromkeys(row.call for row in rows))
    return text.join(names) if len(names) <= MAX_NAMED else text.count(len({row.id for row in rows}), "call")


def clear_other_crashes(observation: Observation, part: Part, crashes: tuple[str, ...]) -> Cleared:
    """Rules out all crashes but `crashes`, for the tries without an exit and the try that showed these."""
    entries = tuple(
        row.entry(each.fault)
        for row in steps.rows_of(part.arrow, observation.result)
        for each in row.results
        if each is part.shown[0].result
        or (each.level != traced_calls.UNTESTED and all(p.kind != checks.CRASH for p in each.problems))
    )
    journeys = tuple(journey.name for journey in observation.journeys)
    return Cleared(
        observation.again,
        (checks.CRASH,),
        journeys,
        dependency=part.arrow.dependency,
        entries=entries,
        other_than=crashes,
    )


def list_cleared(observation: Observation, part: Part) -> Iterator[Cleared]:
    """Yields the kinds of finding that the tried calls rule out. With gaps, that holds only for those calls."""
    arrow, result = part.arrow, observation.result
    rows = [row for row in steps.rows_of(arrow, result) if row.results]
    cells = [(row, each) for row in rows for each in row.results]
    tried = [row for row, each in cells if each.level != traced_calls.UNTESTED]
    if not tried:
        return
    journeys = [j for j in observation.journeys if any(row.journey == j.name for row in tried)]
    effects = [effect for journey in journeys for effect in journey.whole.effects]
    shown = list(ALWAYS) if journeys else []
    if effects:
        shown += OF_EFFECTS
    lost = (row for row, each in cells if each.fault == REQUEST_LOST and each.level != traced_calls.UNTESTED)
    if any(effect.requires for effect in effects) or any(row.follows_write for row in lost):
        shown.append(checks.PARTIAL)
    if any(not row.journey for row in tried):
        shown.append(checks.BACKGROUND_STOPPED)
    unclear = {
        p.kind
        for _, each in cells
        for p in each.problems
        if p.level in (traced_calls.DEFECT, traced_calls.DOUBT)
    }
    if _has_exited(observation) or not paths.service(observation.plan, arrow.service).has_driver:
        unclear.add(checks.CRASH)
    if any(map(blind_spots.may_use_a_part, rows)):
        unclear.add(checks.WRONG_ANSWER)
    is_whole = len(tried) == len(cells) and not arrow.narrowed and not arrow.stopped
    of_run = result.traced_calls if arrow.narrowed else rows
    entries = (
        row.entry(each.fault)
        for row in of_run
        for each in row.results
        if each.level != traced_calls.UNTESTED or blind_spots.is_unverified_cut(each)
    )
    own = Cleared(
        observation.again,
        tuple(kind for kind in shown if kind not in unclear),
        tuple(journey.name for journey in journeys),
        tuple(effect.name for effect in effects),
        dependency=arrow.dependency,
        entries=() if is_whole else tuple(entries),
        calls=len({row.id for row in tried}),
    )
    yield own
    if checks.NO_RECONNECT in own.kinds:
        # One failed call opens few breakers, so it covers no calls for that kind.
        yield replace(own, kinds=(kinds.SLOW_RECOVERY,), calls=0)
    if steps.replaces_lost_response(arrow, rows):
        key = f"{arrow.service} -> {arrow.dependency}"
        is_prompt = not arrow.stopped and all(each.result != kinds.SLOW_RECOVERY for _, each in cells)
        also = replace(
            own, kinds=(*own.kinds, kinds.SLOW_RECOVERY) if is_prompt else own.kinds, entries=(), calls=0
        )
        yield from (
            replace(also, step=f"{step}{PART}{LOST_RESPONSE}") for step in (key, f"{key} (responses)")
        )
