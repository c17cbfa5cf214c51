"""Thousands of small web servers in one process, each on its own loopback address, for `bench.monitors`.

Reads orders from standard input: `end SHARE` ends that share of the servers, `tell` prints as JSON what each answered since
the last time: how many requests of each client, and the longest time in seconds between two of them. Clients are told apart
by their User-Agent.
"""

import asyncio
import json
import resource
import sys
import time
from collections import defaultdict

PORT = 18080
ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nContent-Type: text/plain\r\n\r\nok"


def address(i: int) -> str:
    return f"127.{10 + i // 62500}.{i // 250 % 250 + 1}.{i % 250 + 1}"


class Requests:
    """Of one client, by server."""

    def __init__(self) -> None:
        self.count: dict[int, int] = defaultdict(int)
        self.gap: dict[int, float] = defaultdict(float)
        self.last: dict[int, float] = {}
        self.any = time.monotonic()  # when the last one came, to any server
        self.silence = 0.0  # the longest time without any

    def take(self, i: int) -> None:
        now = time.monotonic()
        self.count[i] += 1
        self.gap[i] = max(self.gap[i], now - self.last.get(i, now))
        self.last[i] = now
        self.silence, self.any = max(self.silence, now - self.any), now

    def told(self) -> dict[str, object]:
        answer = {"count": dict(self.count), "gap": dict(self.gap), "silence": self.silence}
        self.count.clear()
        self.gap.clear()
        self.silence = 0.0
        return answer


seen: dict[str, Requests] = defaultdict(Requests)


class Web(asyncio.Protocol):
    def __init__(self, i: int, open_ones: set[asyncio.Transport]) -> None:
        self.i = i
        self.open_ones = open_ones

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self.open_ones.add(transport)

    def connection_lost(self, _error: Exception | None) -> None:
        self.open_ones.discard(self.transport)

    def data_received(self, data: bytes) -> None:
        seen["exporter" if b"Blackbox" in data else "ours"].take(self.i)
        self.transport.write(ANSWER)


async def main(count: int) -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    loop = asyncio.get_running_loop()
    connections: list[set[asyncio.Transport]] = [set() for _ in range(count)]
    servers = [
        await loop.create_server(lambda i=i: Web(i, connections[i]), address(i), PORT) for i in range(count)
    ]
    print("ready", flush=True)
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        if line.startswith("end"):
            for i in range(int(count * float(line.split()[1]))):
                servers[i].close()
                for transport in list(connections[i]):
                    transport.abort()
        print(json.dumps({client: requests.told() for client, requests in seen.items()}), flush=True)


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1])))
