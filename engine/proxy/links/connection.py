"""A client's connection, together with the proxy's own connection to the node."""

import errno
import socket
import struct
from contextlib import suppress
from typing import Protocol

from engine.host.sockets import first_packets
from engine.proxy import file_limit, http2, succession, trust
from engine.proxy.http2.session import Session
from engine.proxy.links.flow import Flow, peek
from engine.proxy.links.interfaces import AnyConnection
from engine.proxy.links.side import Side
from engine.proxy.links.upstream import Address
from engine.proxy.loop import IN_OR_OVER, OUT, OVER, Loop
from engine.proxy.metering.hits import Hits
from engine.proxy.metering.taps import Tap
from engine.proxy.trust import hello
from engine.runtime.clock import NS

_RESET = struct.pack("ii", 1, 0)  # for SO_LINGER: closing sends a reset
RETRY_INTERVAL = 0.02  # seconds between two attempts to connect to a node that does not listen yet


class Owner(Protocol):
    """The link that a connection belongs to."""

    up: Side
    down: Side
    connections: set[AnyConnection]
    retry_for: float

    def grant(self) -> trust.Grant | None: ...


class Connection:
    __slots__ = (
        "_is_decrypted",
        "_other_addresses",
        "_trusted_host",
        "began",
        "begun",
        "client",
        "closed",
        "down",
        "hit_by",
        "http2",
        "link",
        "loop",
        "node",
        "opener",
        "pid",
        "tap",
        "unparsed",
        "up",
    )

    def __init__(self, link: Owner, client: socket.socket, loop: Loop) -> None:
        self.link = link
        self.loop = loop
        self.client = client
        self.node: socket.socket | None = None
        self.up: Flow | None = None  # from the client to the node
        self.down: Flow | None = None
        self.http2: Session | None = None
        self.tap: Tap | None = None  # while its calls are measured
        self.begun = False  # data has passed, so that its protocol is known
        self.unparsed = False  # HTTP/2, but this program has not seen its beginning
        self.closed = False
        self._trusted_host = ""  # whose TLS the proxy may end, and has not
        self._is_decrypted = False
        self.hit_by: tuple[Hits, ...] = ()
        self.opener: str | None = None  # None until it is looked up
        self.pid = 0  # of the process that opened it, where the opener is known
        self._other_addresses: list[Address] = []  # of the node, still to be tried
        self.began = loop.now  # monotonic nanoseconds
        client.setblocking(False)

    def connect(self, addresses: list[Address]) -> None:
        """Connects to the node at the first of the addresses that answers. If none does, it resets the client's
        connection.
        """
        if self.closed:
            return
        if not addresses:
            return self.abort()
        (family, name), self._other_addresses = addresses[0], addresses[1:]
        if self.loop.now < self.began + self.link.retry_for * NS:
            self._other_addresses.append(addresses[0])
        try:
            self.node = node = socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK)
            result = node.connect_ex(name)
        except OSError:
            return self._try_another()
        if result not in (0, errno.EINPROGRESS):
            return self._try_another()
        return self.loop.watch(node.fileno(), self._on_connect_result)

    def adopt(self, node: socket.socket) -> None:
        """Uses a socket that is already connected to the node, instead of opening one."""
        self.node = node
        self.loop.watch(node.fileno(), self._on_connect_result)

    def _try_another(self) -> None:
        if self.node is not None:
            self.loop.forget(self.node.fileno())
            self.node.close()
            self.node = None
        if self.link.retry_for:
            self.loop.after(RETRY_INTERVAL, lambda: self.connect(self._other_addresses))
        else:
            self.connect(self._other_addresses)

    def _on_connect_result(self, mask: int) -> None:
        node = self.node
        assert node is not None
        if not mask & OUT:
            return
        if node.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR):
            return self._try_another()
        for end in (self.client, node):
            if end.family != socket.AF_UNIX:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._make_flows(node)
        if self.tap is not None:
            self.loop.forget(self.client.fileno())
            self.tap.enter()
        self.loop.rewatch(node.fileno(), self._on_first_node_data)
        self.loop.watch(self.client.fileno(), self._on_first_client_data)
        for flow in self.flows():
            if flow.side.toxics:
                flow.update_stages()

    def _make_flows(self, node: socket.socket) -> None:
        self.up = Flow(self, self.link.up, self.client, node, self.loop)
        self.down = Flow(self, self.link.down, node, self.client, self.loop)

    def _on_first_client_data(self, mask: int) -> None:
        """Peeks at the client's first bytes to recognize HTTP/2 or TLS, and then lets the data flow."""
        start = peek(self.client, len(http2.PREFACE)) if mask & IN_OR_OVER else b""
        if start:
            if http2.may_begin(start) and self.http2 is None:
                if len(start) < len(http2.PREFACE) and not mask & OVER:
                    return
                self._follow_http2()
            elif hello.begins(start) and (grant := self.link.grant()):
                if not hello.is_whole(start := peek(self.client, hello.MAX_RECORD)) and not mask & OVER:
                    return
                self._decrypt_if_needed(grant, start)
            if not self.closed:
                self._start_flows()
        if self.up and self.down:
            self.up.listener(self.down)(mask)

    def _decrypt_if_needed(self, grant: trust.Grant, greeting: bytes) -> None:
        assert self.node
        with suppress(OSError):  # the node has reset the connection
            ends = [self.node.getpeername(), self.client.getsockname()]
            for host, port, *_ in (end for end in ends if isinstance(end, tuple)):
                name = first_packets.server_name(greeting) or host.removeprefix("::ffff:")
                if trust.covers(grant.current, [f"[{name}]:{port}" if ":" in name else f"{name}:{port}"]):
                    self._trusted_host = self._trusted_host or name
        if self.up and self.down and self._should_decrypt():
            from engine.proxy.trust.decryption import Decryption

            host, self._trusted_host, self._is_decrypted = self._trusted_host, "", True
            if self.tap:
                self.tap.note_decrypted()
            protocols = [name for name in hello.protocols(greeting) if name != "h2" or not grant.reads_all]
            Decryption((self.up, self.down), grant, (host, self.pid), protocols, self._follow_http2)

    def _should_decrypt(self) -> bool:
        """Returns whether a toxic needs the plain text and the grant allows that. If the caller refused our certificate,
        the toxics are told.
        """
        if not self._trusted_host or not (grant := self.link.grant()) or not grant.current:
            return False
        toxics = (toxic for toxic in self.link.up.toxics if toxic.mark and toxic.applies_to(self.opener))
        readers = [toxic for toxic in toxics if toxic.kind.reads_requests(toxic.attributes)]
        why = grant.why_refused(self._trusted_host, self.pid)
        for toxic in readers if why else ():
            toxic.hits.obstacle = why
        return (bool(readers) or grant.reads_all) and not why

    def reopen_encrypted(self) -> None:
        """Resets a TLS connection that a new toxic must decrypt, which works only from its start."""
        if not self.closed and self._should_decrypt():
            self.abort()

    def _on_first_node_data(self, mask: int) -> None:
        start = peek(self.node, http2.FRAME_HEADER) if mask & IN_OR_OVER else b""
        if start:
            if http2.answers_first(start):
                self._follow_http2()
            self._start_flows()
        if self.up and self.down:
            self.down.listener(self.up)(mask)

    def _follow_http2(self) -> None:
        assert self.up
        assert self.down
        self.http2 = Session(self.up, self.down)

    def _start_flows(self) -> None:
        self.begun = True
        assert self.up
        assert self.down
        assert self.node
        self.loop.replace_handler(self.client.fileno(), self.up.listener(self.down))
        self.loop.replace_handler(self.node.fileno(), self.down.listener(self.up))

    def flows(self) -> tuple[Flow, ...]:
        return (self.up, self.down) if self.up and self.down else ()

    def answer_instead(self, data: bytes) -> None:
        """Sends `data` to the client in place of the node's answer, and then the end of that direction."""
        if self.down is not None:
            self.down.finish_with(data)

    def state(self) -> succession.ConnectionState | None:
        """Returns what the proxy's successor needs to take over this connection, or None if a fault has changed what
        passes.
        """
        state: succession.ConnectionState = {"client": self.client.fileno(), "began": self.began, "flows": []}
        if self.node is None or not self.flows():
            return state  # the next program connects to the node
        unparsed = self.http2.unparsed() if self.http2 else (b"", b"")
        if unparsed is None or self._is_decrypted:
            return None
        flows = [flow.state(rest) for flow, rest in zip(self.flows(), unparsed, strict=True)]
        kept = [flow for flow in flows if flow is not None]
        if len(kept) < len(flows):
            return None
        return {
            **state,
            "node": self.node.fileno(),
            "begun": self.begun,
            "unparsed": self.unparsed or self.http2 is not None,
            "flows": kept,
        }

    def restore(self, state: succession.ConnectionState) -> None:
        """Takes over a connection from the state that the proxy's predecessor has left."""
        self.node = node = succession.socket_from_descriptor(state["node"])
        self._make_flows(node)
        assert self.up
        assert self.down
        self.begun, self.unparsed = state["begun"], state["unparsed"]
        for flow, flow_state in zip((self.up, self.down), state["flows"], strict=True):
            flow.restore(flow_state)
        self.loop.watch(
            node.fileno(), self.down.listener(self.up) if self.begun else self._on_first_node_data
        )
        self.loop.watch(
            self.client.fileno(), self.up.listener(self.down) if self.begun else self._on_first_client_data
        )

    def half_closed(self, flow: Flow) -> None:
        """Notes that `flow` has passed on its end, and closes the connection once both directions have."""
        other = self.down if flow is self.up else self.up
        flow.done = True
        if other is not None and other.done:
            self.close()

    def abort(self) -> None:
        """Resets both connections."""
        for end in (self.client, self.node):
            if end is not None and not self.closed:
                try:
                    end.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
                except OSError:
                    continue
        self.close()

    def close(self) -> None:
        if self.closed:
            return
        self.closed = True
        if self.tap is not None:
            self.tap.close()
        self.link.connections.discard(self)
        file_limit.give_back(2)
        for flow in self.flows():
            flow.clear()
        self.up = self.down = self.http2 = None  # leaves no reference cycle, as the garbage collector is off
        for end in (self.client, self.node):
            if end is not None:
                self.loop.forget(end.fileno())
                end.close()
