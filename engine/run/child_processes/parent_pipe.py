"""The standard input of a child process, by which its parent directs it and ends it.

The parent writes one line of JSON, later perhaps others, and `stop`. The end of the input means that the
parent is dead: whatever the child does, it must end too.
"""

import asyncio
import os
import sys
from collections.abc import Callable
from typing import Any, Literal, NoReturn

import orjson

from engine.errors import BadInput, EngineError, Problem, TimedOut
from engine.secrets import mask_in_this_process

_STDIN = 0


class ParentPipe:
    def __init__(self) -> None:
        self._rest = b""
        self._ending: asyncio.Future[Literal["stop", "eof"]] | None = None
        self._listener: Callable[[Any], None] = lambda message: None

    def read_spec(self) -> Any:
        """Blocks for the first line; raises BadInput if it is not a JSON mapping."""
        while b"\n" not in self._rest:
            data = os.read(_STDIN, 65536)
            if not data:
                break
            self._rest += data
        line, _, self._rest = self._rest.partition(b"\n")
        try:
            spec = orjson.loads(line)
        except orjson.JSONDecodeError as error:
            raise BadInput([Problem("", f"the first line is not JSON: {error}")]) from None
        if not isinstance(spec, dict):
            raise BadInput([Problem("", "the first line must be a mapping")])
        os.chdir(
            spec.pop("cwd", ".")
        )  # the child started beside its code, but paths are relative to the parent
        return spec

    def ending(
        self, listener: Callable[[Any], None] = lambda message: None
    ) -> "asyncio.Future[Literal['stop', 'eof']]":
        """Starts listening, and returns a future with "stop" when the parent says so, or "eof" when it is dead.

        `listener` is called with each further message of the parent, also after `stop`.
        """
        loop = asyncio.get_running_loop()
        self._listener = listener
        self._ending = loop.create_future()
        self._handle_lines(b"")
        os.set_blocking(_STDIN, False)
        loop.add_reader(_STDIN, self._read_input)
        return self._ending

    def _read_input(self) -> None:
        try:
            data = os.read(_STDIN, 65536)
        except BlockingIOError:
            return
        self._handle_lines(data)
        if not data:
            asyncio.get_running_loop().remove_reader(_STDIN)
            self._end("eof")

    def _handle_lines(self, data: bytes) -> None:
        *lines, self._rest = (self._rest + data).split(b"\n")
        for line in filter(None, map(bytes.strip, lines)):
            if line == b"stop":
                self._end("stop")
                continue
            message = orjson.loads(line)
            if isinstance(message, dict) and "mask" in message:
                mask_in_this_process(message["mask"])
            else:
                self._listener(message)

    def _end(self, reason: Literal["stop", "eof"]) -> None:
        if self._ending and not self._ending.done():
            self._ending.set_result(reason)


def give_up(name: str, error: EngineError) -> NoReturn:
    """Prints the error and exits this child process. Status EX_TEMPFAIL tells the parent of a timeout."""
    if not isinstance(error, TimedOut):
        sys.exit(f"{name}: {error}")
    print(f"{name}: {error.message}\n{error.remedy}", file=sys.stderr)
    sys.exit(os.EX_TEMPFAIL)


def tell_parent(word: str) -> None:
    """Writes one line to the parent. It is no error if the parent no longer reads."""
    try:
        sys.stdout.write(word + "\n")
        sys.stdout.flush()
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
