"""Joins the tries of each call and fault into one result. A problem counts if all of three tries have it."""

from collections.abc import Callable, Iterator, Sequence

from engine.formats import text
from engine.formats.json_object import Json
from engine.journeys.call_tries import FILE_NAME, ArrowState, Call, CallLog, Try, checks, entry_of
from engine.judge import _stored_sentences
from engine.judge.calls.call_table import blind_spots, words
from engine.judge.calls.call_table.circumstances import circumstance
from engine.judge.recording import Recording
from engine.judge.result_parts import traced_calls as types
from engine.judge.result_parts.journey_result import FailedRequest
from engine.judge.result_parts.traced_calls import (
    DEFECT,
    DOUBT,
    RISK,
    SOUND,
    UNTESTED,
    CallArrow,
    CallProblem,
    CallResult,
    TracedCall,
)
from engine.records.samples import LineTail
from engine.records.verdict import Judgement, Verdict
from engine.target.disturbances import SERVER_ERROR

NAME = "calls"
LEVELS = (SOUND, UNTESTED, DOUBT, RISK, DEFECT)  # the worst last
SLOW_RECOVERY = 5.0  # seconds
SEEN_LATE = 0.3  # seconds by which an exit may be dated after its try
SHUTDOWN = 15.0  # seconds that a process may take to exit after a fatal error
At = Callable[[int], float]


def judge_single_calls(
    run: Recording, exits: Sequence[Json]
) -> tuple[list[TracedCall], list[CallArrow], list[Judgement]]:
    log = _log(run)
    if not log.arrows:
        return [], [], []
    rows = rows_of(log, run.at, exits)
    arrows = [
        CallArrow(
            a["id"],
            a["service"],
            a["dependency"],
            a["is_traced"],
            a["is_steady"],
            a["is_narrowed"],
            a["stopped"],
            a.get("is_out_of_time", _stored_sentences.is_out_of_time(a["stopped"])),
            a.get("continues", False),
        )
        for a in log.arrows.values()
    ]
    return rows, arrows, [_judgement(rows)]


def _log(run: Recording) -> CallLog:
    return CallLog(LineTail(run.directory / FILE_NAME).read())


def periods(run: Recording) -> list[Json]:
    """Returns the start and end of each isolated try in the form of faults, so that logs are grouped by try."""
    log, found = _log(run), []
    for tried in filter(_has_period, log.tries.values()):
        arrow = log.calls[tried["call"]]["arrow"]
        found.append({"id": f"{arrow}.{tried['id']}", "injected_at": run.at(tried["began"])})
        found += [] if tried["broken"] else [{"id": arrow, "injected_at": run.at(tried["ended"])}]
    return found


def _has_period(tried: Try) -> bool:
    return tried["is_isolated"] or bool(tried["broken"])


def _judgement(rows: Sequence[TracedCall]) -> Judgement:
    results = [(row, each) for row in rows for each in row.results]
    tried, expected = sum(each.level != UNTESTED for _, each in results), "no defect when one call fails"
    if defects := [(row, each) for row, each in results if each.level == DEFECT]:
        row, first = defects[0]
        headline = f"{first.label} {circumstance(row, first)}"
        return Judgement(
            NAME, Verdict.VIOLATED, headline, expected, f"{len(defects):,} of {text.count(tried, 'fault')}"
        )
    if not tried or any(each.level == DOUBT for _, each in results):
        why = "the tries of a fault disagree" if tried else "no call of a journey was hit"
        return Judgement(NAME, Verdict.UNKNOWN, f"Single calls not tested: {why}", expected, "not tested")
    measured = f"{tried:,} of {text.count(len(results), 'fault')} on {text.count(len(rows), 'call')}"
    return Judgement(NAME, Verdict.HELD, f"No defect under {measured}", expected, measured)


def rows_of(log: CallLog, at: At, exits: Sequence[Json] = (), *, is_over: bool = True) -> list[TracedCall]:
    by_cell: dict[tuple[int, str], dict[int, list[Try]]] = {}  # and by status
    for tried in log.tries.values():
        by_cell.setdefault((tried["call"], tried["fault"]), {}).setdefault(tried["status"], []).append(tried)
    rows, exits = [], [_with_last_hit(_backdate_late_exit(row, log, at), log, at) for row in exits]
    for call in log.calls.values():
        arrow = log.arrows[call["arrow"]]
        cell, results = _Cell(call, arrow, at, exits, is_over=is_over), []
        for fault in call["faults"]:
            tries = by_cell.get((call["id"], fault), {0: []}).values()
            if not all(own and all(_unverified(one) == blind_spots.NO_BODY for one in own) for own in tries):
                each = [cell.result(fault, own) for own in tries]
                results.append(max(each, key=_severity))
        if (unread := call.get("unread")) and not arrow.get("is_narrowed"):
            results.append(CallResult(SERVER_ERROR, unread, UNTESTED, words.LABELS[unread]))
        rows.append(
            TracedCall(
                call["id"],
                call["journey"],
                arrow["service"],
                arrow["dependency"],
                call["name"],
                call["number"],
                call["repeats"],
                call["protocol"],
                call["writes"],
                round(call["at"], 6),
                call["took"] and round(call["took"], 6),
                round(call["pass_took"], 6),
                tuple(results),
                call.get("deadline"),
                call.get("follows_write", False),
                _group(log, call),
            )
        )
    return rows


def _severity(result: CallResult) -> tuple[int, bool]:
    """Returns a sort key for a result, so that a server error counts as handled only if each status is."""
    return LEVELS.index(result.level), result.result != "handled"


def _unverified(tried: Try) -> str:
    return tried.get("unverified", "")


def _hits_of(service: str, log: CallLog) -> list[Try]:
    own = {id for id, call in log.calls.items() if log.arrows[call["arrow"]]["service"] == service}
    return [tried for tried in log.tries.values() if tried["is_hit"] and tried["call"] in own]


def _with_last_hit(exited: Json, log: CallLog, at: At) -> Json:
    """Returns the exit with `hit_at`: when the last fault on a call of that service began before it."""
    starts = (at(tried["began"]) for tried in _hits_of(exited["service"], log))
    return exited | {"hit_at": max((start for start in starts if start <= exited["at"]), default=0.0)}


def _backdate_late_exit(exited: Json, log: CallLog, at: At) -> Json:
    """Moves a final exit back to the last call that a fault hit. A service that shuts down makes no more calls."""
    hits = [at(tried["ended"]) for tried in _hits_of(exited["service"], log)]
    if (
        exited.get("worker")
        or exited.get("back_at")
        or not hits
        or not 0 < exited["at"] - max(hits) <= SHUTDOWN
    ):
        return exited
    return exited | {"at": max(hits), "is_late": True}


def is_crash(exited: Json) -> bool:
    """Returns whether an exit is a crash. A worker that ends with status 0 or by SIGTERM is being recycled."""
    is_orderly = exited.get("status") in (None, 0, 143) and exited.get("signal") in (None, "SIGTERM")
    return not (exited.get("worker") and is_orderly)


class _Cell:
    def __init__(
        self, call: Call, arrow: ArrowState, at: At, exits: Sequence[Json], *, is_over: bool
    ) -> None:
        self._call, self._arrow, self._at, self._exits, self._is_over = call, arrow, at, exits, is_over

    def result(self, fault: str, every: Sequence[Try]) -> CallResult:
        most = max((tried["times"] for tried in every if tried["is_hit"]), default=1)
        tries = [tried for tried in every if tried["broken"]][-1:] or [
            tried for tried in every if tried["is_hit"] and tried["times"] == most
        ]
        if not tries:
            untried = types.LEFT_OUT if self._is_over else types.PENDING
            result = types.NOT_HIT if every else untried
            result = types.OTHER_TRAFFIC if types.OTHER_TRAFFIC in map(_unverified, every) else result
            return CallResult(fault, result, UNTESTED, words.LABELS[result])
        tries = [tried for tried in tries if not self._may_have_missed(tried)] or tries
        shown = next(filter(_has_period, tries), tries[-1])
        found = sorted(self._problems(tries), key=lambda pair: -LEVELS.index(pair[0].level))
        result, level = (
            (found[0][0].kind, found[0][0].level) if found else self._result_without_problem(tries)
        )
        reply = shown["again"] if result in (checks.RETRY_REFUSED, checks.NO_RECONNECT) else shown["first"]
        request = reply["request"] if reply and found else None
        return CallResult(
            fault,
            result,
            level,
            found[0][1] if found else self._label(result),
            len(tries),
            shown.get("sent_status", shown["status"]),
            tuple(problem for problem, _ in found),
            tuple(tried["mark"] for tried in tries if found and tried["mark"]),
            f"{self._arrow['id']}.{shown['id']}" if _has_period(shown) else "",
            round(self._at(shown["began"]), 6),
            round(self._at(shown["ended"]), 6),
            request
            and FailedRequest(
                self._at(request["ended"]), request["node"], request["text"], request["trace_id"]
            ),
            most,
        )

    def _label(self, result: str) -> str:
        return words.GOES_ON if result == "handled" and not self._call["journey"] else words.LABELS[result]

    def _may_have_missed(self, tried: Try) -> bool:
        return _unverified(tried) == types.OTHER_TRAFFIC and not any(self._problems([tried]))

    def _problems(self, tries: Sequence[Try]) -> Iterator[tuple[CallProblem, str]]:
        """Yields each problem that the tries show, with its label. An exit explains all else in its try."""
        shown: dict[str, list[tuple[checks.Problem, Try]]] = {}
        for tried in tries:
            own = checks.problems(tried, self._call, is_optional=self._arrow["is_optional"])
            if self._crash(tried):
                own = [checks.Problem(checks.CRASH), *(() if tried["broken"] else own)]
            for problem in own:
                shown.setdefault(problem.kind, []).append((problem, tried))
        for kind, agreeing in shown.items():
            problem, tried = max(agreeing, key=lambda pair: pair[0].is_risk)
            crash = self._crash(tried) if kind == checks.CRASH else None
            is_gone = (
                crash and tried.get("is_cut_short") and not (crash.get("worker") or crash.get("back_at"))
            )
            is_lasting = bool(tried["broken"] or is_gone or (crash and crash.get("is_late")))
            is_sure = is_lasting or len(agreeing) == len(tries) >= checks.TRIES
            if crash:
                who = f"A worker of {crash['service']}" if crash.get("worker") else crash["service"]
                sentence = f"{who} {crash.get('how') or 'exited'}"
            else:
                sentence = words.sentence(problem, tried, self._call["journey"], self._arrow["service"])
            level = DOUBT
            if is_sure:
                level = RISK if problem.is_risk else DEFECT
            service = crash["service"] if crash else ""
            yield (
                CallProblem(kind, level, sentence, problem.effect, service, len(agreeing), is_lasting),
                words.label(problem, tried),
            )

    def _crash(self, tried: Try) -> Json | None:
        """Returns the crash during a try, if any. Another service's doesn't count if a fault hit its call since."""
        began, ended = self._at(tried["began"]), self._at(tried["ended"]) + SEEN_LATE
        own = (row for row in self._exits if began <= row["at"] <= ended)
        own = (row for row in own if row["service"] == self._arrow["service"] or row["hit_at"] <= began)
        return next(
            (row for row in own if row["service"] != self._arrow["dependency"] and is_crash(row)), None
        )

    def _result_without_problem(self, tries: Sequence[Try]) -> tuple[str, str]:
        last = tries[-1]
        if not all(tried["is_settled"] and not tried.get("is_cut_short") for tried in tries):
            return types.UNSETTLED if self._is_over else types.PENDING, UNTESTED
        if unverified := next(filter(None, map(_unverified, tries)), ""):
            return unverified, UNTESTED
        if not (first := last["first"]):
            return "handled", SOUND
        if all(tried["outage"] > SLOW_RECOVERY for tried in tries):
            return "slow-recovery", SOUND
        if first["ok"]:
            return "fallback" if first["loss"] else "handled", SOUND
        is_done_anyway = (
            last["present"] and not last["missing"] and not (last["again"] and last["again"]["ok"])
        )
        return "stored" if is_done_anyway and not first["acknowledged"] else "clean-error", SOUND


def _group(log: CallLog, call: Call) -> str:
    """Returns a name for the call's group that is the same in every run: that of its first call, or ""."""
    first = log.calls.get(call.get("group", -1))
    return entry_of(first["journey"], first["name"], first["number"], "").rstrip() if first else ""
