"""A link in the network of a container: the kernel redirects new connections to one of its ports there.

The redirection ends with this process, and on a kernel before 5.12 with a lease that this process renews. Connections
that were open before are reset, so that their clients connect again.
"""

import math
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from engine.errors import EngineError
from engine.host.namespaces import enter_network
from engine.host.network import nft, tcp_resets
from engine.proxy import Answer, Order, file_limit, in_container, marks
from engine.proxy.in_container import LEASE
from engine.proxy.links.connection import Connection
from engine.proxy.links.link import Link
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import Loop
from engine.target import split_address
from engine.target.disturbances import LinkDisturbance

RECONNECT_TIMEOUT = 2.0  # seconds for the clients of reset connections to come back
POLL_INTERVAL = 0.05  # seconds
MAX_POLL_SHARE = 0.2  # of a processor, for finding a container that is down
_ORIGINAL_DST = 80  # SO_ORIGINAL_DST
_UNKNOWN_USER = 65534  # the kernel's overflowuid


def serve(
    place: str,
    port: int,
    upstream: str,
    mark: str,
    how: LinkDisturbance,
    alive: Callable[[], bool],
    ready: Callable[[], None],
    *,
    forwarded: bool = False,
) -> None:
    """Moves this process into the network namespace at `place`, and disturbs what connects to `port` while `alive()`."""
    redirect = _Redirect(port, upstream, mark, stands=False, forwarded=forwarded)
    redirect.answer({"do": "disturb", "mark": mark, "how": how, "until": math.inf})
    redirect.enter(place)
    in_container.run(redirect.loop, mark, redirect, alive, ready)


def stand(
    place: str,
    port: int,
    upstream: str,
    mark: str,
    moved: Callable[[], str],
    alive: Callable[[], bool],
    ready: Callable[[], None],
    *,
    forwarded: bool = False,
) -> None:
    """Redirects a container's `port` through a link for a whole run, undisturbed until faults give orders. It is ready
    once the clients have reconnected.

    `moved` is called in this host's network. It returns the place of the container's new network, or "".
    """
    redirect = _Redirect(port, upstream, mark, stands=True, forwarded=forwarded)
    loop = redirect.loop

    def follow() -> None:
        while True:
            used = time.thread_time()
            if new := moved():
                loop.from_thread(partial(redirect.move, new))
            time.sleep(max(POLL_INTERVAL, (time.thread_time() - used) / MAX_POLL_SHARE))

    threading.Thread(target=follow, daemon=True).start()  # first, so that it stays in this network
    reset = redirect.enter(place)
    end = time.monotonic() + RECONNECT_TIMEOUT

    def wait_for_clients() -> None:
        if redirect.link.accepted >= reset or time.monotonic() > end:
            ready()
        else:
            loop.after(POLL_INTERVAL, wait_for_clients)

    in_container.run(loop, mark, redirect, alive, wait_for_clients)


class _Link(Link):
    """Forwards each connection to the address that its client asked for: a container's addresses may change."""

    accepted = 0

    def _begin(self, connection: Connection) -> None:
        self.accepted += 1
        port = split_address(self.upstream)[1]
        try:
            original = connection.client.getsockopt(socket.SOL_IP, _ORIGINAL_DST, 16)
            self.upstream = f"{socket.inet_ntoa(original[4:8])}:{port}"
        except OSError:  # IPv6
            self.upstream = f"[{connection.client.getsockname()[0]}]:{port}"
        super()._begin(connection)


class _Redirect:
    def __init__(self, port: int, upstream: str, mark: str, *, stands: bool, forwarded: bool) -> None:
        file_limit.raise_limit()
        self.loop = Loop()
        self.link = _Link(mark, ":0", upstream, self.loop, Resolver(self.loop))
        self._port = port
        self._mark = mark
        self._stands = stands
        self._forwarded = forwarded
        self._table: nft.OwnTable | None = None

    def enter(self, place: str) -> int:
        """Begins to redirect in the network namespace at `place`; returns how many connections it reset."""
        enter_network(place)
        self.link.listen = ":0"
        self.link.start()
        proxy_port = split_address(self.link.listen)[1]
        table = partial(rules, self._port, proxy_port, forwarded=self._forwarded)
        try:
            self._table = nft.OwnTable(self._mark, table(if_listening=True))
        except EngineError:  # the kernel has no socket expression
            self._table = nft.OwnTable(self._mark, table())
        return tcp_resets.reset(self._port)

    def move(self, place: str) -> None:
        """Moves the redirect and its active disturbances into the network of a restarted container."""
        self.stop()
        with suppress(OSError):  # it has ended again, and will be followed to its next network
            self.enter(place)

    def answer(self, order: Order) -> Answer:
        if order["do"] == "close":
            self.stop()
            return {"marks": []}
        if order["do"] == "hello":
            return {"stands": self._stands and self.link.enabled}
        return marks.answer(self.loop, self.link, order)

    def renew(self) -> None:
        if self._table:
            self._table.renew(LEASE)

    def stop(self) -> None:
        """Closes the connections while the kernel still translates their packets, so that clients notice."""
        self.link.stop()
        if self._table:
            self._table.close()
            self._table = None


def rules(port: int, proxy_port: int, *, if_listening: bool = False, forwarded: bool = False) -> str:
    """Returns the body of the nftables table that redirects other hosts' connections to `port`.

    With `if_listening`, they are refused as usual while nothing listens there. With `forwarded`, loopback connections are
    redirected too, except the proxy's own: a rootless container does not know the host's root.
    """
    outside = f'iifname != "lo" {nft.LEASED}'
    listens = "socket transparent { 0, 1 } " if if_listening else ""  # matches wherever there is a socket
    inside = (
        " chain forwarded { type nat hook output priority -100;",
        f'  oifname "lo" {nft.LEASED} meta skuid != {_UNKNOWN_USER} tcp dport {port} redirect to :{proxy_port};',
        " }",
    )
    return "\n".join(
        (
            nft.lease(LEASE),
            " chain begins { type nat hook prerouting priority -100;",
            f"  {outside} {listens}tcp dport {port} redirect to :{proxy_port};",
            " }",
            " chain goes_on { type filter hook input priority 0;",
            f"  {outside} tcp dport {port} tcp flags & rst == 0 counter reject with tcp reset;",
            " }",
            *(inside if forwarded else ()),
        )
    )
