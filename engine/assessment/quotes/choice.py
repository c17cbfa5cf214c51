"""Keeps the entries of a log that may be quoted, each with the line to quote."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from engine.assessment import paths
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.finding_evidence.logged_errors import Source
from engine.assessment.plan_parts import Plan
from engine.assessment.quotes import words
from engine.assessment.quotes.errors import Error, errors_in_entry
from engine.assessment.quotes.subject import Names, Subject
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.result import Fault, Result

MAX_QUOTE = 160  # characters
LEAD = 60  # characters before the failure, where a line is too long to be quoted from its start


def keep_quotable(logs: Iterable[Source], subject: Subject) -> list[Source]:
    """Returns the entries that may be quoted, in order. One without a `quote` only shows where a call waited."""
    return [quoted for log in logs if (quoted := _quote_failure(log, subject))]


def keep_quotable_fatal(logs: Iterable[Source], subject: Subject) -> list[Source]:
    """Returns the entries to quote for an ended process or thread. Own errors such as a TypeError count too."""
    return [
        quoted
        for log in logs
        if (quoted := _quote_uncaught_error(log, subject) or _quote_failure(log, subject))
    ]


def says_breaker_opened(log: Source) -> bool:
    return bool(words.BREAKER.search(log.quote))


def best_quote_of_run(
    result: Result, rows: Iterable[Json], plan: Plan, waits: Sequence[str]
) -> Source | None:
    """Returns the run's best log entry to quote: with a location, nearest to the fault, most frequent.

    `waits` are the ids of the faults that only keep calls waiting.
    """
    found: list[tuple[Source, int]] = []
    for row in rows:
        if not (row.get("new") and row.get("text")):
            continue
        log, service = logged_errors.parse_source("log", row), row["service"]
        for fault in _faults_at(row, result):
            hit = fault.service or result.target
            dependency = next((calls.to for calls in result.calls if calls.fault == fault.id), hit)
            way = paths.path(plan, service, hit)
            called = {dependency, hit} - {service} or {service}
            subject = Subject.of(plan, service, *called, is_wait=fault.id in waits)
            quoted = _quote_failure(log, subject, needs_name=way is None)
            if quoted and quoted.quote:
                distance = len(plan.services) if way is None or service == dependency else len(way)
                found.append((quoted, distance))
    counts = _count_by_quote(log for log, _ in found)

    def rank(log: Source, distance: int) -> tuple[bool, int, int, float]:
        return not log.location, distance, -counts[log.quote], log.row["at"]

    return min(found, key=lambda each: rank(*each))[0] if found else None


def most_frequent_first(logs: Sequence[Source]) -> list[Source]:
    """Sorts log entries: tracebacks first, then errors before warnings, and then the most frequent."""
    counts = _count_by_quote(logs)
    return sorted(logs, key=lambda log: (not log.trace, log.row["level"] != "error", -counts[log.quote]))


def _count_by_quote(logs: Iterable[Source]) -> Counter[str]:
    """Adds up each quote's counts, since a message has a row for each node, fault and path that it names."""
    counts: Counter[str] = Counter()
    for log in logs:
        counts[log.quote] += log.row["count"]
    return counts


def _faults_at(row: Json, result: Result) -> Iterator[Fault]:
    for fault in result.faults:
        is_active = fault.injected_at <= row["at"] <= (fault.healed_at or row["at"])
        if is_active or fault.id == row.get("fault"):
            yield fault


def _quote_failure(log: Source, subject: Subject, *, needs_name: bool = False) -> Source | None:
    """Returns the entry with a quote of its error about the dependency, or None if it has no such error."""
    if log.trace and log.trace.is_wait:  # of a slow log
        return log
    own = [
        (error, names) for error, names in _own_errors(log, subject) if not words.is_consequence(error.line)
    ]
    for error, names in own:
        if words.failure_at(error.line) is not None and (names is Names.IT or not needs_name):
            return _attach_quote(log, error, subject)
    # The client of the dependency may fail in words of its own. A warning that only names it says too little.
    for error, names in own:
        if names is Names.IT and log.row["level"] == "error":
            return _attach_quote(log, error, subject)
    return None


def _quote_uncaught_error(log: Source, subject: Subject) -> Source | None:
    for error, _ in _own_errors(log, subject):
        if log.trace and error.line == log.trace.error:
            return log._replace(quote=shorten_quote(error.line))
    return None


def _own_errors(log: Source, subject: Subject) -> Iterator[tuple[Error, Names]]:
    """Yields the entry's errors that are neither about another dependency nor about a client that hung up."""
    if not log.row.get("new") or (log.row["level"] == "info" and not log.trace):
        return
    for error in errors_in_entry(log):
        if words.is_hang_up(error.context, error.frames):
            continue
        names = subject.named_by(error)
        if names is Names.IT or (names is Names.NOBODY and not words.may_be_hang_up(error.context)):
            yield error, names


def _attach_quote(log: Source, error: Error, subject: Subject) -> Source | None:
    """Returns the log entry with this error as its quote.

    If the fault only makes calls wait, an error of another kind gives only a location, or None without one.
    """
    log = log._replace(trace=error.trace)
    if subject.is_wait and not words.says_wait(error.context):
        return log if log.location else None
    return log._replace(quote=shorten_quote(error.line))


def shorten_quote(line: str) -> str:
    """Shortens a log line to MAX_QUOTE characters, keeping the part that says what failed."""
    line = words.strip_nginx_fields(line)
    at = words.failure_at(line) or 0
    if len(line) > MAX_QUOTE and at > MAX_QUOTE - LEAD:
        start = line.find(" ", at - LEAD, at) + 1 or at - LEAD
        line = f"…{line[start:]}"
    return text.shorten(line, MAX_QUOTE)
