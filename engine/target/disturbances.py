"""What may happen to the traffic of a node: faults describe it, drivers carry it out.

Times are in seconds, sizes in bytes, shares from 0 to 1.
"""

from collections.abc import Mapping
from typing import TypedDict

# How one call can fail
REQUEST_LOST, RESPONSE_LOST, RESPONSE_CUT, SERVER_ERROR = CALL_FAULTS = (
    "request-lost",
    "response-lost",
    "response-cut",
    "server-error",
)
LINK_PROXY, PACKET_QUEUE = "link proxy", "packet queue"  # mechanisms that several drivers use


class LinkDisturbance(TypedDict, total=False):
    """What the link proxy does to connections and datagrams. A key that is absent does nothing."""

    direction: str  # both (the default), to-node or from-node
    cut: bool  # holds all data back, and loses none; datagrams are lost
    hang: str  # read: holds responses back, but not those of logins; connect: also ignores handshakes
    first_only: bool  # a hang holds only the first connection with a call
    half_open: bool  # connections that are open now pass no packet any more
    disconnect: bool  # connections that are open now are reset
    fail_lookups: bool  # of the destination of outgoing calls; only the kernel can
    until_lookup: bool  # a cut of outgoing calls ends when the caller looks up their destination; likewise
    answer: str  # of a cut of outgoing calls, as in PacketDisturbance; only the kernel can
    delay: float  # each way
    jitter: float
    distribution: str  # of the jitter: uniform, normal or pareto
    rate: float  # bytes a second, each way and for each connection
    loss: float  # the share of open and new connections that are reset; for UDP, of datagrams that are lost, each way
    corrupt: float  # the share of pieces in which a bit is flipped
    reset: float  # the time after which connections are reset
    slow_close: float  # the delay of the end of a connection
    slice: float  # the size of pieces
    variation: float  # of that size
    gap: float  # the time between two pieces
    limit: float  # the number of bytes after which a connection is closed
    duplicate: float  # the share of datagrams that pass twice
    reorder: float  # the share of datagrams that are held back
    behind: float  # for how long they are held back
    http_abort: Mapping[str, object]  # attributes of the toxic of this name, whose times are in milliseconds
    http_delay: Mapping[str, object]  # likewise
    grpc_abort: Mapping[str, object]  # likewise
    lose_response: Mapping[str, object]  # likewise
    fail_call: Mapping[str, object]  # likewise
    refuse_writes: Mapping[str, object]  # likewise


class PacketDisturbance(TypedDict, total=False):
    """What happens to packets, whatever the protocol: a cut, or one or several of the others."""

    between: str  # the node and whom: peers (the default), clients (all hosts but the peers) or all
    direction: str  # both (the default), to-node or from-node
    cut: bool
    ports: list[int]  # of a cut: only these ports of the node; in traffic with peers, those of either side
    answer: str  # what the sender of a cut packet gets: silence, reset (TCP) or unreachable (ICMP)
    latency: float
    jitter: float
    distribution: str  # of the jitter: uniform, normal or pareto
    loss: float  # shares of the packets
    duplicate: float
    reorder: float
    behind: float  # for how long reordered packets are held back
    corrupt: float
    rate: float  # bytes a second
