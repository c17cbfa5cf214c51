"""A checker in a process of its own, which is killed at its time limit: a plug-in need not look at the clock."""

import ctypes
import os
import pickle
import select
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import IO, NoReturn

from engine.errors import BadInput, EngineError, to_answer
from engine.records.verdict import Judgement
from engine.runtime.crash import log_defect

_PR_SET_PDEATHSIG = 1


class NoVerdict(Exception):
    """Why the process ended without a verdict."""


def run_with_time_limit(seconds: float, check: Callable[[], Judgement]) -> Judgement | None:
    """Runs `check` in a child process. Returns None after `seconds`. Raises its EngineError, or NoVerdict."""
    sys.stdout.flush()  # or the child would print the same again
    sys.stderr.flush()
    reading, writing = os.pipe()
    if not (pid := os.fork()):
        _run_check_in_child(check, os.fdopen(writing, "wb"))
    os.close(writing)
    try:
        with os.fdopen(reading, "rb") as pipe:
            if not _is_readable(pipe, seconds):
                return None
            answer = pickle.load(pipe)
    except (EOFError, pickle.UnpicklingError):
        raise NoVerdict("the checker crashed: its process ended, perhaps out of memory") from None
    finally:
        for kill in (os.kill, os.killpg):  # the group has the programs that the checker started
            with suppress(ProcessLookupError, PermissionError):
                kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    if isinstance(answer, Judgement):
        return answer
    if isinstance(answer, str):
        raise NoVerdict(answer)
    if isinstance(answer, tuple):
        raise BadInput(answer)
    raise EngineError(answer["error"], answer["remedy"])


def why_crashed(error: BaseException) -> str:
    return (
        "the checker ran out of memory"
        if isinstance(error, MemoryError)
        else log_defect("the checker", error)
    )


def _is_readable(pipe: IO[bytes], seconds: float) -> bool:
    poll = select.poll()
    poll.register(pipe)
    deadline = time.monotonic() + seconds
    while (left := deadline - time.monotonic()) > 0:
        if poll.poll(min(left, 3600) * 1000):
            return True
    return False


def _run_check_in_child(check: Callable[[], Judgement], pipe: IO[bytes]) -> NoReturn:
    """Runs `check`, writes its pickled result or error to the pipe, and exits the process."""
    try:
        os.setpgid(0, 0)
        if sys.platform == "linux":
            ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        try:
            answer = pickle.dumps(check())
        except EngineError as error:
            answer = pickle.dumps(error.problems if isinstance(error, BadInput) else to_answer(error))
        except BaseException as error:
            answer = pickle.dumps(why_crashed(error))
        sys.stdout.flush()
        pipe.write(answer)
        pipe.flush()
    finally:
        os._exit(0)
