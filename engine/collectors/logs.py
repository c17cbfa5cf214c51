import math
import time
from bisect import bisect
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import ClassVar

from engine.collectors import Collector, NodeRecording, WatchedNode
from engine.collectors.shared import code_lines
from engine.collectors.shared.log_lines import clean_text, may_alarm, pids_in
from engine.collectors.shared.log_patterns import Pattern, Patterns
from engine.collectors.shared.log_reader import LogReader, Message
from engine.drivers.logs import files, node, reading
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.runtime.clock import now_ns

MAX_NODES = 50  # whose logs one run reads
QUIET = 400_000_000  # ns without a further line, after which a traceback is complete
SKIM_AFTER, SKIP_AFTER = 0.3, 0.8  # processor seconds of one poll: then only errors are read, then nothing
LATE_AFTER, FLOOD = (
    0.75,
    2**17,
)  # seconds and characters: on a busy host, a poll beyond both reads only errors
# Bytes of the recording that an entry must leave free, so that noise never takes the room of a new error.
RESERVE_OF_NOISE, RESERVE_OF_COUNTS, RESERVE_OF_ERRORS = 10 * 2**20, 6 * 2**20, 2**20


@dataclass(frozen=True)
class Logs(Collector):
    """What a node logged under each fault, grouped by pattern. `new` marks patterns that the baseline lacks."""

    interval: ClassVar[float] = 0.25
    paces_itself: ClassVar[bool] = True

    def poll(self, watched: WatchedNode) -> None:
        if "log" not in watched.memory:
            claims = watched.shared.setdefault("claims", files.Claims())
            if why := _why_not_read(watched, claims):
                watched.record({"missing": why})
            watched.memory["log"] = None if why else _NodeLog(watched, claims)
        if log := watched.memory["log"]:
            log.poll()

    def finish(self, watched: WatchedNode) -> None:
        if log := watched.memory.get("log"):
            log.finish()

    def summarize(self, recording: NodeRecording) -> list[Json]:
        faults = sorted((fault["injected_at"], fault["id"]) for fault in recording.faults)
        first = faults[0][0] if faults else math.inf
        rows: dict[tuple[str, str], Json] = {}
        examples: dict[str, Json] = {}
        usual = set()
        for at, data in recording.entries:
            if (pattern := data.get("pattern")) is None:
                continue
            if "text" in data:
                examples[pattern] = {
                    key: data[key]
                    for key in ("level", "pattern", "text", "root", "own", "command", "source", "code")
                    if key in data
                }
            last_at = at + data.get("span", 0.0)
            # An error before the baseline may be the end of an earlier run's fault.
            if data.get("usual") or (at < first and (last_at >= 0 or data["level"] == "info")):
                usual.add(pattern)
            fault = next((id for injected_at, id in reversed(faults) if injected_at <= at), "")
            row = rows.setdefault(
                (fault, pattern), {"fault": fault, "at": at, "count": 0, **examples[pattern]}
            )
            row["count"] += data["count"]
            row["last_at"] = max(last_at, row.get("last_at", at))
        found = [
            {**row, "new": bool(fault) and pattern not in usual} for (fault, pattern), row in rows.items()
        ]
        notes = [entry.data for entry in recording.entries if "pattern" not in entry.data]
        return [*sorted(found, key=lambda row: row["at"]), *notes]


def _why_not_read(watched: WatchedNode, claims: files.Claims) -> str:
    if watched.target.logs is False:
        return f"Logs are turned off for {watched.service}. Remove `logs: false` to collect them."
    if len(claims.files) >= MAX_NODES:
        return f"A run reads the logs of {MAX_NODES} nodes at most. Set `logs: false` for other services."
    return ""


def _tracebacks(messages: Iterable[Message], language: str) -> Iterator[Message]:
    """Yields only the tracebacks in `language`, from a log file that several services share.

    The line before a traceback is left out, since the other service may have written it.
    """
    for message in messages:
        trace = stack_traces.read(message.text) if message.is_trace else None
        if trace and trace.language == language:
            start = message.text.find("Traceback (most" if language == "python" else trace.error)
            text = message.text[max(start, 0) :]
            yield message._replace(text=text, gist=text)


@dataclass
class _Count:
    """Messages of one pattern that are not recorded yet. Times are monotonic ns."""

    at: int
    last_at: int
    example: Json  # empty if one was recorded under this fault
    count: int = 0


class _NodeLog:
    """Reads, groups and records the logs of one node."""

    def __init__(self, watched: WatchedNode, claims: files.Claims) -> None:
        self._watched = watched
        self._logs = node.NodeLogs(
            watched.target, watched.node, claims, watched.secrets.add, watched.check_access
        )
        watched.cleanup.callback(self._logs.close)
        self._patterns = Patterns(watched.mask)
        self._readers: dict[str, LogReader] = {}
        self._counts: dict[tuple[int, Pattern], _Count] = {}  # by the number of faults that had begun
        self._shown: set[tuple[int, Pattern]] = set()
        self._dropped = 0
        self._why_skipped = ""  # a traceback that may be the node's
        self._began = now_ns()

    def poll(self) -> None:
        began, pace = now_ns(), reading.Pacer()
        self._read(pace)
        for source, reader in self._readers.items():
            self._count_messages(source, reader.take_messages(began - QUIET), pace)
        self._record(began - max(10**9, (began - self._began) // 60))  # a long run records counts less often

    def finish(self) -> None:
        self._read(None)
        for source, reader in self._readers.items():
            self._count_messages(source, reader.finish(), None)
        self._record(now_ns())
        if self._dropped:
            self._watched.record({"dropped": self._dropped})
        if why := self._logs.missing or self._why_skipped:
            self._watched.record({"missing": self._patterns.example(clean_text(why))})

    def _read(self, pace: reading.Pacer | None) -> None:
        """Reads the new log text and counts its messages. When it falls behind, it reads only errors.

        The last read comes after the last rollback, and needs no `pace`.
        """
        self._logs.node, began = self._watched.node, time.thread_time()
        late_at, size = time.monotonic() + LATE_AFTER, 0
        passed: dict[str, str] = {}  # by source, the chunk that was just skipped: an error may begin in it
        wanted = 0  # chunks that are still read after one with an alarm
        for source, text, at, skipped in self._logs.read(is_last=pace is None):
            reader = self._readers.setdefault(source, LogReader())
            spent = time.thread_time() - began
            size += len(text)
            is_behind = spent >= SKIM_AFTER or (size > FLOOD and time.monotonic() > late_at)
            wanted = 3 if not is_behind or (spent < SKIP_AFTER and may_alarm(text)) else wanted - 1
            if skipped or wanted <= 0:
                self._count_messages(source, reader.skip(), pace)
            self._dropped += skipped
            if wanted > 0:
                before = passed.pop(source, "")
                self._dropped -= max(0, before.count("\n") - 1)
                self._count_messages(source, reader.feed(before + text, at), pace)
            else:
                self._dropped += text.count("\n")
                passed[source] = text
            if pace:
                pace()

    def _count_messages(self, source: str, messages: Iterable[Message], pace: reading.Pacer | None) -> None:
        """Counts the messages by pattern and fault, and keeps a masked example of each pattern."""
        injections = sorted(self._watched.injections())
        if language := self._logs.only_language(source):
            messages = _tracebacks(messages, language)
        elif (pids := self._logs.only_pids(source)) is not None:
            messages = self._written_by(pids, messages)
        for message in messages:
            if pace:
                pace()
            faults = bisect(injections, message.at)
            if (pattern := self._patterns.pattern_for(message, faults)) is None:
                self._dropped += 1
                continue
            if (count := self._counts.get(key := (faults, pattern))) is None:
                parts = {"text": message.text, "root": self._logs.root, "source": source}
                parts = {} if key in self._shown else parts
                example: Json = {
                    name: self._patterns.example(clean_text(text)) for name, text in parts.items()
                }
                if example:
                    example["own"] = self._own_code_folders() if message.is_trace else []
                if example and message.is_trace and self._logs.command:
                    example["command"] = self._logs.command
                if example and message.is_trace and pattern.is_new:
                    trace = stack_traces.read(example["text"], example["root"], example["own"])
                    example |= code_lines.read_code_around(trace, self._logs.sources, self._watched.mask)
                count = self._counts[key] = _Count(message.at, message.at, example)
            count.count += 1
            count.last_at = max(count.last_at, message.at)

    def _written_by(self, pids: list[int], messages: Iterable[Message]) -> Iterator[Message]:
        for message in messages:
            writers = pids_in(message.text)
            if writers and writers.issubset(pids):
                yield message
            elif message.is_trace and not writers:
                self._why_skipped = self._logs.file_problem

    def _own_code_folders(self) -> list[str]:
        """Returns the node's own packages and folders, masked like the paths in a traceback to match them."""
        folders = (self._watched.mask(f"{each}/a.py").removesuffix("/a.py") for each in self._logs.folders)
        return sorted({*self._logs.own, *folders})

    def _record(self, before: int) -> None:
        """Records each pattern's first example, and the counts that began no later than `before`."""
        for key, count in list(self._counts.items()):
            if not count.example and count.at > before:
                continue
            del self._counts[key]
            faults, pattern = key
            reserve = RESERVE_OF_ERRORS if count.example and pattern.is_new else RESERVE_OF_COUNTS
            if self._watched.room() < (RESERVE_OF_NOISE if pattern.level == "info" else reserve):
                self._dropped += count.count
                continue
            data = {
                "pattern": pattern.text,
                "count": count.count,
                "new": pattern.is_new,
                "level": pattern.level,
            }
            if faults and not pattern.is_new and (0, pattern) not in self._shown:
                data["usual"] = True  # the baseline had it, but over a limit
            self._shown.add(key)
            span = round((count.last_at - count.at) / 1e9, 3)
            self._watched.record({**data, "span": span, **count.example}, at=count.at)
