"""The accuracy of the link proxy's delays, and the time until an order takes effect on many live connections."""

import json
import random
import select
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from scipy import stats

from bench.network import _proxies as proxies
from bench.network._timestamps import stamp, urgent
from chaosboard import ports
from engine import ROOT, proxy

DELAYS = (0.005, 0.02, 0.1)  # seconds
RATES = (100, 1_000, 5_000)  # messages per second, on as many connections
SECONDS = 2.0
BURST = 50  # messages that are sent at the same time
LIVE, ORDERS = 1_000, 200
SENT_AFTER = 20  # messages sent after the answer to an order
GAP = 0.0001  # seconds between two messages while an order takes effect


CONNECTIONS, DRAWN = 500, 6.0  # messages per second, and seconds
DELAY, JITTER = 0.05, 0.01  # seconds; the jitter is far larger than the error of a delay
MAX_DISTANCE = (
    0.05  # of the measured distribution; with 3,000 delays, 0.036 is exceeded once in a thousand times
)
_PARETO = stats.pareto(3.0)
SPREADS = {
    "uniform": stats.uniform(DELAY - JITTER, 2 * JITTER).cdf,
    "normal": stats.norm(DELAY, JITTER).cdf,
    "pareto": stats.pareto(3.0, DELAY - JITTER * _PARETO.mean() / _PARETO.std(), JITTER / _PARETO.std()).cdf,
}


class Link:
    """A link of the proxy to a sink. `took` returns the messages that arrived there since the last call."""

    def __init__(self, way: proxies.Route, sink: "subprocess.Popen[str]", direct: int) -> None:
        self.direct = direct  # the port of the sink itself
        self.way = way
        self.listen = f"127.0.0.1:{way.port}"
        self._sink = sink
        self._orders = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._orders.connect(str(proxy.path(Path(way.folder))))

    def took(self) -> list[tuple[int, int]]:
        assert self._sink.stdin
        assert self._sink.stdout
        self._sink.stdin.write("\n")
        self._sink.stdin.flush()
        return [(sent, came) for sent, came in json.loads(self._sink.stdout.readline())]

    def connect(self, count: int, port: int = 0) -> list[socket.socket]:
        where = ("127.0.0.1", port or self.way.port)
        return [socket.create_connection(where) for _ in range(count)]

    def begin(self, what: str, **more: Any) -> None:
        message = {"do": what, "listen": self.listen, "mark": "bench", **more}
        self._orders.sendall(json.dumps(message).encode() + b"\n")

    def answered(self, seconds: float) -> bool:
        """Whether the proxy answers within `seconds`. Blocks, because polling would take processor time from it."""
        ready = select.select([self._orders], [], [], max(0, seconds))[0]
        return bool(ready) and b"marks" in self._orders.recv(4096)

    def order(self, what: str, **more: Any) -> None:
        self.begin(what, **more)
        while not self.answered(1):
            pass

    def disturb(self, **how: Any) -> None:
        self.order("disturb", how={**how, "direction": "to-node"}, until=time.time() + 600)


@contextmanager
def bench() -> Iterator[Link]:
    port = ports.choose(1)[0]
    argv = [sys.executable, "-m", "bench.network._timestamps", str(port)]
    with subprocess.Popen(argv, cwd=ROOT, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as sink:
        try:
            assert sink.stdout
            sink.stdout.readline()
            with proxies.ours(port) as way:
                yield Link(way, sink, port)
        finally:
            sink.kill()


def send(connections: list[socket.socket], rate: int, seconds: float, burst: int = 1) -> None:
    """Sends messages at regular intervals, `burst` at a time, on one connection after the other."""
    start, gap = time.monotonic_ns(), 1e9 / rate
    for number in range(int(rate * seconds)):
        while (left := start + int(number // burst * burst * gap) - time.monotonic_ns()) > 0:
            time.sleep(left / 1e9)
        connections[number % len(connections)].send(stamp())


def accuracy() -> bool:
    """Prints the errors of delays. Whether all are within the bounds."""
    urgent()
    good = True
    print("delay asked  messages/s  connections   error p50 ms   p99 ms")
    for rate in RATES:
        with bench() as link:
            connections = link.connect(rate)
            time.sleep(0.5)
            late = _without(link, rate)
            print(
                f"    direct{rate:>14,}{'':>13}{share(late, 0.5):>15.3f}{share(late, 0.99):>9.3f}", flush=True
            )
            for asked in DELAYS:
                link.disturb(delay=asked)
                send(connections, rate, 0.2)
                time.sleep(asked + 0.2)
                good &= _exact(link, connections, asked, 1)
                # printed: so many cannot be sent, or come, at one instant
                _exact(link, connections, asked, BURST)
            for connection in connections:
                connection.close()
    return good


def _exact(link: Link, connections: list[socket.socket], asked: float, burst: int) -> bool:
    rate = len(connections)
    link.took()
    send(connections, rate, SECONDS, burst)
    time.sleep(asked + 0.2)
    errors = sorted(came - sent - asked * 1e9 for sent, came in link.took())
    p50, p99 = share(errors, 0.5), share(errors, 0.99)
    held = p50 < 0.2 and p99 < 0.5 and len(errors) == int(rate * SECONDS)
    how = f"   in bursts of {burst}" if burst > 1 else "" if held else "   NOT within 0.2 and 0.5"
    print(f"{asked * 1e3:>8.0f} ms{rate:>12,}{rate:>13,}{p50:>15.3f}{p99:>9.3f}{how}", flush=True)
    return held


def spread() -> bool:
    """Prints the distance of measured delays to each distribution. Whether the requested one is always the nearest."""
    urgent()
    good = True
    for name in SPREADS:
        with bench() as link:
            connections = link.connect(CONNECTIONS)
            link.disturb(delay=DELAY, jitter=JITTER, distribution=name)
            send(connections, CONNECTIONS, 1.0)
            time.sleep(1.0)
            link.took()
            send(connections, CONNECTIONS, DRAWN)
            time.sleep(1.0)
            delays = [(came - sent) / 1e9 for sent, came in link.took()]
            far = {other: stats.kstest(delays, cdf).statistic for other, cdf in SPREADS.items()}
            held = far[name] < MAX_DISTANCE and min(far, key=lambda other: far[other]) == name
            good &= held
            shown = ", ".join(f"{other} {value:.3f}" for other, value in far.items())
            print(
                f"{name}: {len(delays):,} delays, Kolmogorov-Smirnov distance to {shown}"
                f"{'' if held else f' (NOT within {MAX_DISTANCE} of its own)'}",
                flush=True,
            )
            for connection in connections:
                connection.close()
    return good


def _without(link: Link, rate: int) -> list[float]:
    """The delays without a proxy in ns, sorted. Every measured error contains them."""
    connections = link.connect(min(rate, 100), link.direct)
    time.sleep(0.2)
    link.took()
    send(connections, rate, 1.0)
    time.sleep(0.2)
    delays = sorted(float(came - sent) for sent, came in link.took())
    for connection in connections:
        connection.close()
    return delays


def share(values: list[float], part: float) -> float:
    """The quantile `part` of sorted nanoseconds, in milliseconds."""
    return values[min(len(values) - 1, int(len(values) * part))] / 1e6 if values else float("inf")


def orders() -> bool:
    """Prints the time until blocking and unblocking take effect on live connections. Whether it is within the bounds."""
    urgent()
    cuts, heals = [], []
    with bench() as link:
        connections = link.connect(LIVE)
        for connection in connections:
            connection.send(stamp())
        time.sleep(0.3)
        for _ in range(ORDERS):
            link.took()
            random.shuffle(connections)
            cuts.append(_cut(link, connections))
            heals.append(_heal(link))
    good = True
    for name, times in (("a cut", sorted(cuts)), ("its end", sorted(heals))):
        p50, p99 = share(times, 0.5), share(times, 0.99)
        held = p50 < 1 and p99 < 5
        good &= held
        print(
            f"{name} takes effect on {LIVE:,} live connections: p50 {p50:.2f} ms, p99 {p99:.2f} ms, "
            f"worst {times[-1] / 1e6:.2f} ms{'' if held else ' (NOT within 1 and 5)'}"
        )
    return good


def _cut(link: Link, connections: list[socket.socket]) -> float:
    """Nanoseconds from the order to block to the last later message that still passed; if none did, to the answer."""
    start = time.time_ns()
    how = {"cut": True, "direction": "to-node"}
    link.begin("disturb", how=how, until=time.time() + 60)
    used = _send_until(link.answered, connections)
    answered = time.time_ns() - start
    _send_until(lambda gap: time.sleep(gap), connections[used : used + SENT_AFTER])
    time.sleep(0.02)
    return max((sent - start for sent, _ in link.took()), default=0) or answered


def _send_until(done: Callable[[float], bool | None], connections: list[socket.socket]) -> int:
    """Sends a message on one connection after the other until `done`, and returns their number."""
    for number, connection in enumerate(connections):
        connection.send(stamp())
        if done(GAP):
            return number + 1
    return len(connections)


def _heal(link: Link) -> float:
    """Nanoseconds from the order to unblock to the arrival of the first blocked message."""
    start = time.time_ns()
    link.order("clear")
    time.sleep(0.05)
    return min((came - start for _, came in link.took()), default=10**10)
