"""What the services themselves showed in a run: exits, failed requests, stacks and new log patterns. Pure."""

from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from apps.runs.access import log_patterns
from engine.assessment import Plan, quotes
from engine.assessment.plan_parts import Service
from engine.assessment.questions import Trait
from engine.assessment.runs import RunRecord
from engine.formats import stack_traces, text, trace_links
from engine.formats.json_object import Json
from engine.judge.result import Result

MAX_OPEN = 3  # entries of each kind above its fold
MAX_LISTED = 50  # entries of each kind; the JSON export has all
MAX_TITLE = 200  # characters


@dataclass(frozen=True)
class Entry:
    """`title` is one line, and `whole` the text behind it. `quoted` says that the service wrote the title."""

    at: float
    title: str
    about: str = ""
    whole: str = ""
    location: str | None = None
    source_line: str = ""
    level: str = ""
    quoted: bool = False
    trace_id: str = ""
    brief: str = ""  # a shorter title

    @property
    def trace_link(self) -> str:
        return trace_links.link(self.trace_id) if self.trace_id else ""


class Group(NamedTuple):
    id: str
    heading: str
    open: list[Entry]
    folded: list[Entry]
    unlisted: int


class Evidence(NamedTuple):
    """`absent` says what was watched and did not occur, and `gaps` what could not be collected."""

    groups: list[Group]
    absent: list[str]
    gaps: list[str]


def collect_evidence(result: Result) -> Evidence:
    exits, stacks, logs = (
        log_patterns.rows_of(result.measurements, name) for name in ("exits", "stacks", "logs")
    )
    kinds = (
        ("exits", "Exits and restarts", list(_exit_entries(exits))),
        ("stacks", "Stacks", list(_stack_entries(stacks))),
        ("requests", "First failed requests", list(_failed_request_entries(result))),
        ("lag", "Consumer lag", list(_lag_entries(log_patterns.rows_of(result.measurements, "kafka-lag")))),
        ("logs", "New in the logs", list(_log_pattern_entries(logs))),
    )
    groups = [
        Group(name, heading, entries[:MAX_OPEN], entries[MAX_OPEN:MAX_LISTED], len(entries[MAX_LISTED:]))
        for name, heading, entries in kinds
        if entries
    ]
    absent = []
    if "exits" in result.measurements and not exits:
        absent.append("No exits or restarts seen.")
    if "logs" not in result.measurements:
        absent.append("No logs were recorded for this run.")
    elif not any(row.get("new") for row in logs) and (not logs or any("count" in row for row in logs)):
        absent.append("No new log patterns.")
    return Evidence(groups, absent, [*_describe_gaps("logs", logs), *_describe_gaps("stacks", stacks)])


def main_excerpt(result: Result, record: RunRecord | None) -> Entry | None:
    """Returns the stack or log line for the report's first screen, preferring one with a code location."""
    stacks = _stack_entries(log_patterns.rows_of(result.measurements, "stacks"))
    return min(
        [*stacks, *_quotable_log_entry(result, record)], key=lambda entry: not entry.location, default=None
    )


def _quotable_log_entry(result: Result, record: RunRecord | None) -> Iterator[Entry]:
    """Yields the best log line to quote, if any. Its text comes from `result`, as `record` has hidden logs too."""
    known = record.services if record else ()
    services = (
        Service(each.name, each.kind, len(each.nodes), each.depends_on, each.optional) for each in known
    )
    waits = [each.fault.id for each in (record.observations if record else ()) if each.has(Trait.WAITS)]
    rows = log_patterns.rows_of(result.measurements, "logs")
    if log := quotes.best_quote_of_run(
        result, rows, Plan(result.target, (), services=tuple(services)), waits
    ):
        entry, line = next(_log_pattern_entries([log.row])), _source_line(log.row, log.trace)
        yield replace(entry, title=log.quote, location=log.location, source_line=line)


def log_marks(result: Result) -> list[Json]:
    """Returns the new log patterns as marks for the timeline."""
    entries = list(_log_pattern_entries(log_patterns.rows_of(result.measurements, "logs")))[:MAX_LISTED]
    return [{"at": entry.at, "level": entry.level, "line": entry.title} for entry in entries]


def _exit_entries(rows: list[Json]) -> Iterator[Entry]:
    """Yields the exits, unexpected ones of nodes first. Runs of earlier releases have only `at` and `back_at`."""
    for row in sorted(rows, key=lambda row: (bool(row.get("worker")), bool(row.get("caused")), row["at"])):
        node = row.get("node") or f"A node of {row.get('service')}"
        if row.get("worker"):
            node, after = f"A worker of {row.get('node') or row.get('service')}", ""
        elif row.get("back_at") is None:
            after = "no restart seen"
        else:
            after = f"started again after {text.seconds(row['back_at'] - row['at'])}"
        about = _join_parts(row.get("service", ""), "caused by the fault" if row.get("caused") else "", after)
        yield Entry(row["at"], f"{node} {row.get('how') or 'ended'}", about)


def _failed_request_entries(result: Result) -> Iterator[Entry]:
    """Yields the first failed request of each journey and fault. A repeated fault counts once."""
    lines, seen = {fault.id: fault.line for fault in result.faults}, set()
    failures = [
        (u.first_failure, j.name, u.fault) for j in result.journeys for u in j.faults if u.first_failure
    ]
    for failure, journey, fault in sorted(failures, key=lambda item: item[0].at):
        if (step := (journey, fault.partition(".")[0])) not in seen:
            seen.add(step)
            line = " · ".join(failure.text.replace("\n", " → ", 1).splitlines())
            title = text.shorten(line, MAX_TITLE)
            about = _join_parts(f"Journey {journey}", failure.node, lines.get(fault, ""))
            whole = "" if title == line else failure.text
            yield Entry(failure.at, title, about, whole, quoted=True, trace_id=failure.trace_id)


def _stack_entries(rows: list[Json]) -> Iterator[Entry]:
    """Yields the stacks that are new during a fault, the most frequent first."""
    new = sorted((row for row in rows if row.get("new") and row.get("text")), key=lambda row: -row["count"])
    for same in _group_rows(new, lambda row: (row["service"], row["text"])):
        row = same[0]
        trace = stack_traces.read_stack(row["text"], row.get("root") or "", row.get("own", ()))
        who = f"{row['count']:,} of {text.count(row['total'], 'thread')}"
        brief = title = (
            f"{text.count(row['count'], 'call') if row.get('awaited') else who} of {row['node']} waited"
        )
        title += f" in {trace.call}" if trace and trace.call else ""
        title += f" for {row['peer']}" if row.get("peer") else ""
        others = _node_names(other for other in same if other["node"] != row["node"])
        about = _join_parts(row["service"], others and f"also on {others}")
        location = trace.location if trace else None
        yield Entry(
            row["at"],
            title,
            about,
            row["text"],
            location,
            row.get("source_line") or _source_line(row, trace),
            brief=brief,
        )


def _lag_entries(rows: list[Json]) -> Iterator[Entry]:
    """Yields the consumer groups that fell further behind than before the first fault, the furthest first."""
    grown = (row for row in rows if row.get("group") and row["peak"] > (row["before"] or 0))
    for row in sorted(grown, key=lambda row: -row["peak"]):
        if row["caught_up_at"] is None:
            after = f"{row['last']:,} behind at the end"
        else:
            after = f"caught up {text.seconds(row['caught_up_at'] - row['peak_at'])} later"
        before = "" if row["before"] is None else f"at most {row['before']:,} before the fault"
        title = f"Group {row['group']} was {text.count(row['peak'], 'record')} behind"
        yield Entry(row["peak_at"], title, _join_parts(row["service"], before, after))


def _log_pattern_entries(rows: list[Json]) -> Iterator[Entry]:
    new = sorted((row for row in rows if row.get("new") and row.get("text")), key=log_patterns.rank)
    for same in _group_rows(new, lambda row: (row["service"], row["pattern"])):
        row = same[0]
        trace = stack_traces.read(row["text"], row.get("root") or "", row.get("own", ()))
        title = text.shorten((trace.error if trace else "") or row["text"].partition("\n")[0], MAX_TITLE)
        about = _join_parts(text.count(sum(row["count"] for row in same), "time"), _node_names(same))
        whole, location = "" if title == row["text"] else row["text"], trace.location if trace else None
        yield Entry(
            row["at"],
            title,
            about,
            whole,
            location,
            _source_line(row, trace),
            level=row["level"],
            quoted=True,
        )


def _source_line(row: Json, trace: stack_traces.Trace | None) -> str:
    number = trace and trace.frame and trace.frame.line
    return next((each["text"].strip() for each in row.get("code", ()) if each["line"] == number), "")


def _describe_gaps(what: str, rows: list[Json]) -> Iterator[str]:
    for same in _group_rows((row for row in rows if row.get("missing")), log_patterns.why_missing):
        yield f"No {what} of {_node_names(same)}: {log_patterns.why_missing(same[0])}"
    if dropped := [row for row in rows if row.get("dropped")]:
        lost = text.count(sum(row["dropped"] for row in dropped), "log line")
        yield f"Dropped because of a size limit: {lost} of {_node_names(dropped)}."


def _group_rows(rows: Iterable[Json], key: Callable[[Json], Hashable]) -> list[list[Json]]:
    groups: dict[Hashable, list[Json]] = {}
    for row in rows:
        groups.setdefault(key(row), []).append(row)
    return list(groups.values())


def _node_names(rows: Iterable[Json]) -> str:
    return ", ".join(dict.fromkeys(row["node"] or row["service"] for row in rows))


def _join_parts(*parts: str) -> str:
    return " · ".join(filter(None, parts))
