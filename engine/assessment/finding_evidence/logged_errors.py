"""What a service recorded under a fault: its new errors and stacks, the errors that last, and threads that ended."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from engine.assessment.result import CodeLine
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.outage_signs import back_at
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.judge.calls.call_table import rows as call_table_rows

STILL_FAILING = (
    2.0  # seconds after the dependency is back, from which on an error is no longer one of the fault
)
LEVELS = ("error", "warning", "info")
LAST_WORDS = 4.0  # seconds between an exit and the time at which its last log lines were read
READ_AFTER = 1.0  # seconds within which a line is usually read
_FATAL = re.compile(r"\b(CRIT(ICAL)?|FATAL|PANIC|EMERG)\b")


class Source(NamedTuple):
    """A stack or a log pattern, with its frames if it has any."""

    type: str
    row: Json
    trace: stack_traces.Trace | None
    quote: str = ""  # the line that says what failed, once `quotes` has allowed it

    @property
    def location(self) -> str | None:
        return self.trace.location if self.trace else None

    @property
    def code(self) -> tuple[CodeLine, ...]:
        """Returns the recorded code lines if they include the location, which a later version may read differently."""
        lines = tuple(map(CodeLine.from_dict, self.row.get("code", ())))
        frame = self.trace and self.trace.frame
        return lines if frame and any(each.line == frame.line for each in lines) else ()

    @property
    def is_of_library(self) -> bool:
        """Returns whether a library caught the error itself, as a pool does when it closes a broken connection."""
        return bool(self.trace and not any(frame.is_own for frame in self.trace.frames))


def collected_rows(observation: Observation, collector: str, service: str) -> list[Json]:
    """Returns the rows that one collector, such as `logs`, recorded for the service."""
    return [row for row in observation.result.measurements.get(collector, ()) if row["service"] == service]


def new_sources(observation: Observation, type: str, service: str) -> Iterator[Source]:
    """Yields the service's stacks or log patterns that first appeared under this fault."""
    for row in collected_rows(observation, f"{type}s", service):
        if row.get("new") and row.get("fault") == observation.fault.id and row.get("text"):
            yield parse_source(type, row)


def parse_source(type: str, row: Json) -> Source:
    read = stack_traces.read_stack if type == "stack" else stack_traces.read
    return Source(type, row, read(row["text"], row.get("root") or "", row.get("own", ())))


def locate_in_command(log: Source) -> Source:
    """Counts the start command's frames as own, for a crash without a frame of the application. The framework that the
    command starts has then let the error escape.
    """
    if log.location or not (command := log.row.get("command")):
        return log
    return log._replace(
        trace=parse_source(log.type, log.row | {"own": [command, *log.row.get("own", ())]}).trace
    )


def new_logs(observation: Observation, service: str) -> list[Source]:
    """Returns the service's new log patterns: tracebacks first, then errors, and the most frequent first."""
    return sorted(
        new_sources(observation, "log", service),
        key=lambda log: (not log.trace, LEVELS.index(log.row["level"]), -log.row["count"]),
    )


def lasting_logs(observation: Observation, logs: Sequence[Source]) -> list[Source]:
    """Returns the patterns that went on after the dependency answered again.

    A dependency may pass its check before it serves calls, so patterns that went on for longer come first.
    """
    back = back_at(observation)
    late = [log for log in logs if log.row["last_at"] > back + STILL_FAILING]
    halfway = (back + observation.last_pass) / 2
    return sorted(late, key=lambda log: (log.row["level"] == "info", log.row["last_at"] < halfway))


def last_error_before(logs: Sequence[Source], exit: Json) -> list[Source]:
    """Returns the last traceback or error near the exit, if any. The process survived the earlier ones."""
    near = [
        log
        for log in logs
        if log.row["node"] == exit["node"]
        and log.row["at"] - LAST_WORDS <= exit["at"]
        and exit["at"] - log.row["last_at"]
        <= (call_table_rows.SHUTDOWN if _FATAL.search(log.row["text"]) else LAST_WORDS)
        and (log.trace or log.row["level"] == "error")
    ]
    return sorted(near, key=lambda log: (bool(log.trace), log.row["last_at"]))[-1:]


def ended_threads(observation: Observation, service: str) -> list[Source]:
    """Returns the reports of threads and tasks that an error ended, the likeliest loop first.

    A loop ends once in each process, and a thread for each request ends many times. The work that is missing first
    may have been accepted under the fault before, so the later faults of the run count too.
    """
    reports = [
        parse_source("log", row)
        for row in collected_rows(observation, "logs", service)
        if row.get("new") and row["at"] >= observation.fault.injected_at
        if stack_traces.ended_thread(row.get("text", ""))
    ]
    return sorted(
        reports,
        key=lambda log: (log.row["fault"] != observation.fault.id, not log.location, log.row["count"]),
    )


def thread_name(report: Source) -> str:
    """Returns `thread “jobs”` or the like. A thread without a name is called by its outermost own function."""
    noun, name = stack_traces.ended_thread(report.row["text"]) or ("thread", "")
    own = [frame.function for frame in report.trace.frames if frame.is_own] if report.trace else []
    name = name or (own[-1] if own else "")
    return f"{noun} “{name}”" if name else f"a {noun}"
