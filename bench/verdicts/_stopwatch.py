"""A customer with a stopwatch: asks a shop on a fixed schedule, orders, and logs every request.

    python bench/verdicts/_stopwatch.py HOST:PORT PATH INTERVAL LIMIT LOG

It shares no code with the engine, which it checks. Each line of LOG is a request: what, when it was due and when it
was answered (monotonic ns), and its status, 0 where no answer came within LIMIT seconds. The end of its input ends it;
then it reads all orders back, and the last line has the numbers of those that were acknowledged and are missing.
"""

import asyncio
import contextlib
import json
import os
import sys
import time
from typing import TextIO

ORDER_EVERY = 5  # requests, one of which is an order
READ_BACK_TIMEOUT = 30.0  # seconds


async def ask(address: str, method: str, path: str, body: str = "") -> tuple[int, bytes]:
    """One request on a connection of its own."""
    host, _, port = address.rpartition(":")
    reader, writer = await asyncio.open_connection(host, int(port))
    try:
        head = f"{method} {path} HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n"
        writer.write((head + body).encode())
        answer = await reader.read()
        while chunk := await reader.read():
            answer += chunk
    finally:
        writer.close()
    head_bytes, _, data = answer.partition(b"\r\n\r\n")
    return int(head_bytes.split()[1]), data


class Stopwatch:
    def __init__(self, address: str, path: str, limit: float, log: TextIO) -> None:
        self.address = address
        self.path = path
        self.limit = limit
        self.log = log
        self.acknowledged: set[int] = set()

    async def request(self, due: int, number: int | None) -> None:
        """Asks for the path, or, with a number, orders under it."""
        status = 0
        with contextlib.suppress(OSError, IndexError, ValueError, TimeoutError):
            async with asyncio.timeout(self.limit - (time.monotonic_ns() - due) / 1e9):
                if number is None:
                    status, _ = await ask(self.address, "GET", self.path)
                else:
                    status, _ = await ask(self.address, "POST", "/orders", f"number={number}")
        if number is not None and status == 201:
            self.acknowledged.add(number)
        what = "order" if number is not None else "ask"
        self.log.write(json.dumps([what, due, time.monotonic_ns(), status]) + "\n")

    async def missing(self) -> list[int]:
        end = time.monotonic() + READ_BACK_TIMEOUT
        while time.monotonic() < end:
            with contextlib.suppress(OSError, IndexError, ValueError):
                status, data = await ask(self.address, "GET", "/orders")
                if status == 200:
                    return sorted(self.acknowledged - set(json.loads(data)))
            await asyncio.sleep(0.2)
        raise SystemExit("the orders could not be read back")


async def main(address: str, path: str, interval: str, limit: str, file: str) -> None:
    with contextlib.suppress(PermissionError):
        os.setpriority(os.PRIO_PROCESS, 0, -15)
    loop = asyncio.get_running_loop()
    ended = loop.run_in_executor(None, sys.stdin.read)
    open_requests: set[asyncio.Task[None]] = set()
    every, first = round(float(interval) * 1e9), time.monotonic_ns()
    with open(file, "w") as log:
        watch = Stopwatch(address, path, float(limit), log)
        count = 0
        while not ended.done():
            due = first + count * every
            await asyncio.sleep((due - time.monotonic_ns()) / 1e9)
            numbers = [None, due] if count % ORDER_EVERY == 0 else [None]
            for number in numbers:
                task = asyncio.create_task(watch.request(due, number))
                open_requests.add(task)
                task.add_done_callback(open_requests.discard)
            count += 1
        await asyncio.gather(*open_requests)
        log.write(json.dumps(["missing", len(watch.acknowledged), await watch.missing()]) + "\n")


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
