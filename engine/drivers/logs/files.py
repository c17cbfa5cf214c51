"""The log files of one node. A file that several nodes write to is read for one of them, or for none.

Services in different languages may share a file: each then gets the tracebacks of its own language.
Other services that share a file get the messages that name one of their processes.
"""

import os
import time
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from engine.drivers.logs import outputs
from engine.drivers.logs.reading import Chunk
from engine.drivers.logs.tail import CLOCK_TICK, Key, Tail, created_at, key_of
from engine.target import MAX_LOG_FILES

HOLDERS_MAX_AGE = 1.0  # seconds for which the nodes share one scan of all processes


@dataclass
class Claims:
    """What the nodes of one run know of each other."""

    files: list["LogFiles"] = field(default_factory=list)
    _holders: dict[str, list[tuple[int, str]]] = field(default_factory=dict)
    _expires: float = 0.0

    def holders(self, path: str) -> list[tuple[int, str]]:
        if time.monotonic() > self._expires:
            self._holders, self._expires = outputs.map_open_files(), time.monotonic() + HOLDERS_MAX_AGE
        return self._holders.get(path, [])


class LogFiles:
    def __init__(self, service: str, claims: Claims) -> None:
        self.service = service
        self.problem = ""
        self.has_read = False
        self.runtimes: dict[int, str] = {}  # the language of each process, the main one first; "" if unknown
        self.shared: set[str] = set()  # the paths of which only the tracebacks in its language are its own
        self.shared_by_pid: set[str] = set()  # the paths of which only the messages with its pids are its own
        self._claims = claims
        self._tails: dict[Key, Tail] = {}
        self._pids: set[int] = set()  # that had one of the files open
        self._strangers: dict[str, dict[int, str]] = {}  # by the path of each file that the node has open
        self._named: set[str] = set()
        self._began = time.time_ns()
        self._is_started = False
        self._history = 0  # bytes
        claims.files.append(self)

    @property
    def language(self) -> str:
        return next(filter(None, self.runtimes.values()), "")

    def add_output(self, path: str, link: str, family: Sequence[int]) -> None:
        if self._add(path, link, is_new=False):
            self._pids.update(family)
            self._strangers[path] = outputs.find_unrelated_writers(self._claims.holders(path), family)

    def add_named(self, pattern: str) -> None:
        paths = [path for path in outputs.expand_log_pattern(pattern) if key_of(path)][:MAX_LOG_FILES]
        if not paths:
            self.problem = f"{pattern} matches no regular file that chaosboard may read. Correct `logs`."
        for path in paths:
            self._named.add(path)
            self._add(path, path, is_new=True)

    def _add(self, path: str, link: str, *, is_new: bool) -> bool:
        """Starts tailing a file, and returns whether it did. `is_new` applies if its age is unknown."""
        if (key := key_of(link)) is None or key in self._tails:
            return False
        if len(self._tails) >= MAX_LOG_FILES:
            rotated = (t for t in self._tails.values() if t.is_at_path and key_of(t.path) != t.key)
            if (oldest := next(rotated, None)) is None:
                return False
            del self._tails[oldest.key]
        if self._is_started and (created := created_at(link)):
            is_new = created > self._began - CLOCK_TICK
        try:
            self._tails[key] = Tail(path, link, key, from_start=self._is_started and is_new)
        except PermissionError:
            self.problem = f"chaosboard is not allowed to read {path}. Give chaosboard's user read access."
        except OSError:
            return False
        return key in self._tails

    def rewind(self, size: int) -> None:
        """Makes the next read return the last `size` bytes of each file, also of one that its peers write to."""
        self._is_started, self._history = True, size

    def release(self) -> None:
        self._claims.files.remove(self)

    def read(self) -> Iterator[Chunk]:
        """Yields the new text of the node's files. The first call yields none, so other nodes can claim theirs."""
        if not self._is_started:
            self._is_started = True
            return
        for tail in list(self._tails.values()):
            with suppress(OSError):  # a new file in the place of a rotated one
                if (
                    tail.is_at_path
                    and os.stat(tail.path).st_uid == tail.owner
                    and not os.path.islink(tail.path)
                ):
                    self._add(tail.path, tail.path, is_new=True)
        for tail in list(self._tails.values()):
            sharing = [files for files in self._claims.files if files.follows(tail)]
            if other := self._other_writer(tail, sharing):
                self.problem = f"{other} also writes to {tail.path}. Give each service its own log file."
                if not self._history and self._is_only_reader_in_language(tail, sharing):
                    self.shared.add(tail.path)
                    yield from tail.read()
                elif not self._history and not self._unknown_writers(tail, sharing):
                    self.shared_by_pid.add(tail.path)
                    yield from tail.read()
                continue
            if self._history:
                yield from tail.read_end(self._history)
            elif max(sharing, key=lambda files: tail.path in files._strangers) is self:
                yield from tail.read()
            if tail.is_binary:
                self.problem = f"{tail.path} is not text. Name the log files under `logs`."
            self.has_read |= not tail.is_binary
            if tail.is_gone and key_of(tail.path):
                del self._tails[tail.key]

    def follows(self, tail: Tail) -> bool:
        return tail.key in self._tails or (tail.is_at_path and tail.path in self._strangers)

    def _other_writer(self, tail: Tail, sharing: Sequence["LogFiles"]) -> str:
        names = [files.service for files in sharing if files.service != self.service]
        return next(iter([*names, *self._unknown_writers(tail, sharing)]), "")

    def _unknown_writers(self, tail: Tail, sharing: Sequence["LogFiles"]) -> list[str]:
        """Returns the names of the file's writers that belong to no node of the run."""
        strangers = {} if tail.path in self._named else self._strangers.get(tail.path, {})
        return [name for pid, name in strangers.items() if not any(pid in files._pids for files in sharing)]

    def _is_only_reader_in_language(self, tail: Tail, sharing: Sequence["LogFiles"]) -> bool:
        """Returns whether this is its service's first node, and no other writer may use its language."""
        if self._unknown_writers(tail, sharing) or not all(files.language for files in sharing):
            return False
        peers = [files for files in sharing if files.service == self.service]
        own = {pid for files in peers for pid in files.runtimes}
        others = [files for files in sharing if files.service != self.service]
        children = {
            language for files in others for pid, language in files.runtimes.items() if pid not in own
        }
        return peers[0] is self and self.language not in children | {files.language for files in others}

    def close(self) -> None:
        for tail in self._tails.values():
            tail.close()
