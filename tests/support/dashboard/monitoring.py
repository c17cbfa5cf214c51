"""The monitoring process as a thread of a test."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from apps.monitors import process


@contextmanager
def monitoring() -> Iterator[None]:
    loop = asyncio.new_event_loop()
    task = loop.create_task(process.run())

    def work() -> None:
        with pytest.raises(asyncio.CancelledError):
            loop.run_until_complete(task)
        while closing := asyncio.all_tasks(loop):
            _, left = loop.run_until_complete(asyncio.wait(closing, timeout=5))
            for one in left:  # as asyncio.run does at its end
                one.cancel()
        loop.close()

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield
    finally:
        loop.call_soon_threadsafe(task.cancel)
        thread.join()
