"""Completes handshakes after their callers have given up: some servers block a host that breaks off too many."""

import asyncio
import socket
import struct
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import TypeVar

T = TypeVar("T")
Address = tuple[str, int]
MAX_ABANDONED = 8  # for one server; a frozen one would otherwise wake up to hundreds
LINGER = 30.0  # seconds for which an abandoned handshake goes on
_abandoned: dict["asyncio.Task[None]", Address] = {}


async def wait_for_room(address: Address) -> None:
    """Waits until fewer than MAX_ABANDONED abandoned handshakes with this server are still open."""
    loop = asyncio.get_running_loop()
    while True:
        tasks = [task for task, at in _abandoned.copy().items() if at == address and task.get_loop() is loop]
        if len(tasks) < MAX_ABANDONED:
            return
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)


async def complete(
    address: Address, handshake: Awaitable[T], transport: Callable[[], asyncio.BaseTransport | None]
) -> T:
    """Awaits the handshake. If the caller is canceled, the handshake goes on, and its connection is closed afterwards.

    `transport` returns None while there is no connection.
    """
    running = asyncio.ensure_future(handshake)
    try:
        await asyncio.wait([running])
    except asyncio.CancelledError:
        task = asyncio.create_task(_finish_abandoned(running, transport))
        _abandoned[task] = address
        task.add_done_callback(_abandoned.pop)
        raise
    return running.result()


async def _finish_abandoned(
    running: "asyncio.Future[T]", transport: Callable[[], asyncio.BaseTransport | None]
) -> None:
    """Gives an abandoned handshake up to LINGER seconds to finish, and then closes its connection."""
    try:
        if (connected := transport()) and not connected.is_closing():
            # Closing now resets it. A server does not count a connection that was reset before it accepted it.
            with suppress(OSError):
                connected.get_extra_info("socket").setsockopt(
                    socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0)
                )
            await asyncio.wait([running], timeout=LINGER)
    finally:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        if connected := transport():
            connected.close()
