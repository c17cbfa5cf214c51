"""A link in the network of a container: the kernel redirects new connections to one of its ports there.

The redirection has a lease in the kernel, which this process renews: when it is killed, connections reach the
container directly again. Connections that were open before are reset, so that their clients connect again.
"""

import math
from collections.abc import Callable

from engine.errors import EngineError
from engine.host import nft
from engine.host.namespaces import enter_network
from engine.proxy import disturbance, file_limit
from engine.proxy.link import Link
from engine.proxy.loop import Loop
from engine.proxy.upstream import Resolver
from engine.target import split_address
from engine.target.disturbances import LinkDisturbance

LEASE = 5  # seconds that the kernel redirects without a renewal
RENEW_INTERVAL = 0.5  # seconds


def serve(
    place: str,
    port: int,
    upstream: str,
    mark: str,
    how: LinkDisturbance,
    alive: Callable[[], bool],
    ready: Callable[[], None],
) -> None:
    """Moves this process into the network namespace at `place`, and disturbs what connects to `port` while `alive()`."""
    enter_network(place)
    file_limit.raise_limit()
    loop = Loop()
    link = Link(mark, ":0", upstream, loop, Resolver(loop))
    link.start()
    for toxic in disturbance.toxics(mark, how, math.inf):
        link.add(toxic)
    nft.make(mark, {"inet": rules(port, split_address(link.listen)[1])})

    def renew() -> None:
        if not alive():
            link.stop()
            raise SystemExit
        nft.renew(mark, LEASE)
        loop.after(RENEW_INTERVAL, renew)

    ready()
    loop.after(RENEW_INTERVAL, renew)
    try:
        loop.run()
    except EngineError:  # the table was removed: the fault is rolled back
        link.stop()


def rules(port: int, proxy_port: int) -> str:
    """The body of the nftables table that redirects what others send to `port`."""
    outside = f'iifname != "lo" {nft.LEASED}'
    return "\n".join(
        (
            nft.lease(LEASE),
            " chain begins { type nat hook prerouting priority -100;",
            f"  {outside} tcp dport {port} redirect to :{proxy_port};",
            " }",
            " chain goes_on { type filter hook input priority 0;",
            f"  {outside} tcp dport {port} tcp flags & rst == 0 counter reject with tcp reset;",
            " }",
        )
    )
