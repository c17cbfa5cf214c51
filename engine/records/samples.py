"""Samples on disk: fixed-size records in `samples.bin`, their error texts in `strings.jsonl` beside it."""

import json
import os
import struct
from collections.abc import Callable
from enum import IntEnum
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

from engine.records.causes import Cause, Reason, cause_of

if TYPE_CHECKING:
    import numpy as np
    from numpy.typing import NDArray

    DTYPE: np.dtype[np.void]
    Samples = NDArray[np.void]


class Status(IntEnum):
    """The result of one check."""

    OK = 0
    BAD = 1  # an answer, but not a good one
    TIMEOUT = 2
    CONNECTION = 3  # refused or broken
    OVERLOAD = 4  # never sent: all connections of the prober were busy, or the node was silent
    STANDBY = 5  # a healthy node that leaves the answer to another node
    UNTESTED = (
        6  # chaosboard could not find out; never a sample, see `engine.run.child_processes.untested_checks`
    )


ERRORS = (Status.BAD, Status.CONNECTION)  # the service has failed, and was not only too slow


class Outcome(IntEnum):
    """The result of one operation. `ops.bin` feeds the charts, and has FAIL for every operation that got an error."""

    OK = 0
    FAIL = 1  # it certainly did not happen
    INFO = 2  # unknown: it may have happened, or may still happen


AT_ENTRY = 0xFFFF  # in `samples.bin`, the `node` of a check of the entry address
WRITE = 0x8000  # in `ops.bin`, whose `node` is the number of the client: added where the operation writes
KEPT = 0x4000  # added likewise for a test client that keeps its connection
# The writes to other shards, and their errors: see `engine.run.child_processes.shard_writers`
SHARD_OPERATIONS, SHARD_ERRORS = "shard-ops.bin", "shard-ops-strings.jsonl"
SIDE_OPERATIONS = "side-ops.bin"  # as `ops.bin`: see `engine.run.child_processes.test_clients.side_clients`
DIRECT, ON_URL, ROUTED = 0, 1, 2  # its clients
_FIELDS = [
    ("scheduled", "<i8"),  # monotonic ns
    ("latency", "<i8"),  # ns, counted from the scheduled time
    ("probe", "<u2"),
    ("node", "<u2"),
    ("status", "<u2"),
    ("error", "<u2"),  # line in strings.jsonl, from 1; 0 is none. Of a good answer: the server's name
]
_RECORD = struct.Struct("<qqHHHH")
_MAX_STRINGS = 65_000  # their numbers have 16 bits
_MAX_STRING_LENGTH = 300  # characters
COMPLETE = ".complete"  # ending of the file that says before which time no sample is missing
CAUSES = ".causes"  # ending of the file that has the number and the cause of each error text with one
OVERLOADS_FILE = "overloads.jsonl"
UNTESTED_FILE = "untested.jsonl"  # beside the samples: the checks that chaosboard could not make
SAMPLED_FILE = "sampled.jsonl"  # likewise: when the stored measurements that a probe read were taken


@cache
def _numpy_types() -> dict[str, Any]:
    import numpy as np
    from numpy.typing import NDArray

    return {"DTYPE": np.dtype(_FIELDS), "Samples": NDArray[np.void]}


def __getattr__(name: str) -> Any:
    """Imports NumPy only for readers: it would be a third of the start of a prober, which only writes."""
    if name in ("DTYPE", "Samples"):
        return _numpy_types()[name]
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


class Writer:
    """Appends records; nothing is on disk before `flush`."""

    def __init__(self, path: Path, strings: Path | None = None) -> None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
        self._fd = os.open(path, flags, 0o644)
        strings = strings or path.with_name("strings.jsonl")
        self._strings_fd = os.open(strings, flags, 0o644)
        self._causes_fd = os.open(strings.with_suffix(CAUSES), flags, 0o644)
        self._complete_fd = os.open(path.with_suffix(COMPLETE), flags & ~os.O_APPEND, 0o644)
        self._numbers: dict[str, int] = {"": 0}
        self._records = bytearray()
        self._strings = bytearray()
        self._causes = bytearray()

    def add(self, scheduled: int, latency: int, probe: int, node: int, status: int, error: str = "") -> None:
        number = self._number_of_text(error) if error else 0
        self._records += _RECORD.pack(scheduled, latency, probe, node, status, number)

    def _number_of_text(self, text: str) -> int:
        """Returns the number of an error text, and queues the text for writing if it is new."""
        cause, text = cause_of(text), text[:_MAX_STRING_LENGTH]
        if text not in self._numbers and len(self._numbers) > _MAX_STRINGS:
            cause, text = Cause.OTHER, "more different errors than are kept"
        if text not in self._numbers:
            self._numbers[text] = len(self._numbers)
            self._strings += json.dumps(text).encode() + b"\n"
            if cause is not Cause.OTHER:
                self._causes += json.dumps([self._numbers[text], cause]).encode() + b"\n"
        return self._numbers[text]

    def forget(self, ended_from: int) -> None:
        """Drops the records not yet written whose checks ended at `ended_from` (monotonic ns) or later."""
        kept = [record for record in _RECORD.iter_unpack(self._records) if record[0] + record[1] < ended_from]
        self._records = bytearray().join(_RECORD.pack(*record) for record in kept)

    def flush(self, complete_before: int = 0) -> None:
        """Writes texts before the records that refer to them, so that a reader never misses a text.

        Every sample that was due before `complete_before` (monotonic ns) is then in the file, if that is given.
        """
        for fd, buffer in (
            (self._causes_fd, self._causes),
            (self._strings_fd, self._strings),
            (self._fd, self._records),
        ):
            while buffer:
                del buffer[: os.write(fd, buffer)]
        if complete_before:  # in place: to truncate a file, ext4 waits for the disk, and all checks with it
            os.pwrite(self._complete_fd, complete_before.to_bytes(8, "little"), 0)

    def close(self) -> None:
        self.flush()
        for fd in (self._fd, self._strings_fd, self._causes_fd, self._complete_fd):
            os.close(fd)


class _GrowingFile:
    """Reads what other processes append to a file: each record once, and only when it is complete."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._offset = 0

    def _read_new_records(self, whole: Callable[[bytes], int]) -> bytes:
        """Returns the complete records since the last read. `whole` says how many bytes are complete."""
        try:
            if os.stat(self._path).st_size <= self._offset:  # as most of the time
                return b""
            with self._path.open("rb") as file:
                file.seek(self._offset)
                data = file.read()
        except FileNotFoundError:
            return b""
        size = whole(data)
        self._offset += size
        return data[:size]


class Tail(_GrowingFile):
    """Follows a growing file of samples."""

    def read(self) -> "Samples":
        import numpy as np

        records = self._read_new_records(lambda data: len(data) - len(data) % _RECORD.size)
        return np.frombuffer(records, _numpy_types()["DTYPE"])


class LineTail(_GrowingFile):
    """Follows a growing file of JSON lines."""

    def read(self) -> list[Any]:
        return [
            json.loads(line)
            for line in self._read_new_records(lambda data: data.rfind(b"\n") + 1).splitlines()
        ]


def complete_before(path: Path) -> int:
    """Returns the time (monotonic ns) before which the file lacks no sample, or 0 if unknown."""
    try:
        return int.from_bytes(path.with_suffix(COMPLETE).read_bytes(), "little")
    except FileNotFoundError:
        return 0


def load(path: Path) -> "Samples":
    """Returns every complete sample in the file, or none if there is no file."""
    return Tail(path).read()


def strings(path: Path) -> list[str]:
    """Returns the error texts by number, where 0 is no error. A torn last line is left out."""
    return ["", *map(str, LineTail(path).read())]


def reasons(path: Path) -> list[Reason]:
    """Returns the error texts by number, with their causes. Runs of releases up to 0.2.0 have none."""
    texts, known = strings(path), {cause.value: cause for cause in Cause}
    causes = dict(LineTail(path.with_suffix(CAUSES)).read())
    return [Reason(text, known.get(causes.get(i, ""), Cause.OTHER)) for i, text in enumerate(texts)]
