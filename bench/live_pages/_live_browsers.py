"""Simulates browsers that follow a run: `python -m bench.live_pages._live_browsers URL COUNT TICKS [COOKIE]`.

Prints `ready` when all are connected, and at the end one line of JSON: the delays of all ticks in ms,
and the numbers of missing and repeated ticks. A message holds one or more ticks, each with
`"tick":n` and `"sent":ns` of the wall clock.
"""

import asyncio
import json
import re
import sys
import time

from websockets.asyncio.client import ClientConnection, connect

TICK = re.compile(rb'"tick":(\d+),"sent":(\d+)')
MAX_CONNECTING = 25  # connections that are opened at the same time
RECEIVE_TIMEOUT = 15.0  # seconds without a message until the remaining ticks count as missing


class Watcher:
    def __init__(self, ticks: int) -> None:
        self.ticks = ticks
        self.delays = [0.0] * 0
        self.seen = set[int]()
        self.repeated = 0

    async def follow(self, socket: ClientConnection) -> None:
        while len(self.seen) < self.ticks:
            try:
                async with asyncio.timeout(RECEIVE_TIMEOUT):
                    message = await socket.recv(decode=False)
            except TimeoutError:
                return
            now = time.time_ns()
            for number, sent in TICK.findall(message):
                self.repeated += int(number) in self.seen
                self.seen.add(int(number))
                self.delays.append((now - int(sent)) / 1e6)


async def main(url: str, count: int, ticks: int, cookie: str) -> None:
    gate = asyncio.Semaphore(MAX_CONNECTING)
    headers = {"Cookie": cookie} if cookie else None
    origin = re.sub(r"^ws(://[^/]+).*", r"http\1", url)

    async def opened() -> ClientConnection:
        async with gate:
            return await connect(
                url,
                additional_headers=headers,
                origin=origin,
                open_timeout=60,
                compression=None,
                ping_interval=None,
            )

    sockets = await asyncio.gather(*(opened() for _ in range(count)))
    watchers = [Watcher(ticks) for _ in sockets]
    following = [asyncio.create_task(w.follow(s)) for w, s in zip(watchers, sockets, strict=True)]
    print("ready", flush=True)
    await asyncio.gather(*following)
    print(
        json.dumps(
            {
                "delays": [round(d, 2) for w in watchers for d in w.delays],
                "missing": sum(ticks - len(w.seen) for w in watchers),
                "repeated": sum(w.repeated for w in watchers),
            }
        ),
        flush=True,
    )


if __name__ == "__main__":
    import uvloop

    url, count, ticks, *cookie = sys.argv[1:]
    uvloop.run(main(url, int(count), int(ticks), cookie[0] if cookie else ""))
