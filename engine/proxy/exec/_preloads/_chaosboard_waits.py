"""Tells a run where the tasks of asyncio wait. engine/host/code/waits.py describes the files.

It runs inside the application, on Python 3.8 or newer. It starts no thread, and imports nothing before the application
has imported asyncio. Each event loop then looks for a file four times a second.
"""

from __future__ import annotations

import os
from importlib import import_module

TYPE_CHECKING = False  # spares the import of `typing`
if TYPE_CHECKING:
    from typing import Any

TICK = 0.25  # seconds
MAX_TASKS, MAX_FRAMES = 5000, 200
FOLDER = os.environ.get("CHAOSBOARD_WAITS", "")
# The application may replace these, as gevent and test libraries do.
_access, _open, _read, _write, _close, _rename = os.access, os.open, os.read, os.write, os.close, os.rename


def install() -> None:
    if FOLDER:
        import_module("_chaosboard_imports").after_import("asyncio", _Loops)


class _Loops:
    """Learns of each event loop when that announces itself as running, as uvloop does too."""

    def __init__(self, asyncio: Any) -> None:
        import contextvars
        import weakref

        self._asyncio, self._context, self._answered = asyncio, contextvars.Context, ""
        self._loops: weakref.WeakSet[Any] = weakref.WeakSet()
        announce = getattr(asyncio.events, "_set_running_loop", None)

        def set_running_loop(loop: Any) -> None:
            announce(loop)  # type: ignore[misc]  # this is installed only if `announce` exists
            try:
                if loop is not None and loop not in self._loops:
                    self._loops.add(loop)
                    loop.call_later(TICK, self._tick, loop, context=self._context())
            except Exception:  # no error here may reach the application
                return

        if announce:
            asyncio._set_running_loop = asyncio.events._set_running_loop = set_running_loop

    def _tick(self, loop: Any) -> None:
        try:
            loop.call_later(TICK, self._tick, loop)
            if _access(f"{FOLDER}/question", os.R_OK):
                self._answer()
        except Exception:  # no error here may reach the application
            return

    def _answer(self) -> None:
        """Writes the stacks of all asyncio tasks into the answer file, once for each question."""
        question = _open(f"{FOLDER}/question", os.O_RDONLY)
        try:
            token = _read(question, 100).decode()
        finally:
            _close(question)
        if not token.isalnum() or token == self._answered:
            return
        self._answered, file = token, f"{FOLDER}/answers/{token}-{os.getpid()}"
        tasks = [
            task for loop in list(self._loops) if loop.is_running() for task in self._asyncio.all_tasks(loop)
        ]
        blocks = ("\n".join([str(id(task)), *reversed(_frames(task))]) for task in tasks[:MAX_TASKS])
        text = "\n\n".join(blocks).encode(errors="replace")
        answer = _open(f"{file}.new", os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            _write(answer, text)
        finally:
            _close(answer)
        _rename(f"{file}.new", file)


def _frames(task: Any) -> list[str]:
    """Returns the stack of a task, outermost first, by following what each coroutine awaits."""
    import gc

    frames, awaited = [], getattr(task, "_coro", None)
    for _ in range(MAX_FRAMES):
        kind = {"coroutine": "cr", "generator": "gi", "async_generator": "ag"}.get(type(awaited).__name__)
        if kind and (frame := getattr(awaited, f"{kind}_frame")):
            frames.append(
                f'  File "{frame.f_code.co_filename}", line {frame.f_lineno}, in {frame.f_code.co_name}'
            )
            awaited = getattr(awaited, "gi_yieldfrom" if kind == "gi" else f"{kind}_await")
        elif type(awaited).__name__ in (
            "coroutine_wrapper",
            "async_generator_asend",
            "async_generator_athrow",
        ):
            awaited = gc.get_referents(awaited)[0]  # these don't show what they wrap
        else:
            break
    return frames
