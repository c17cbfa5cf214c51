"""Ends a client's TLS in the proxy, so that the stages between the first and the last of each flow read plain HTTP.

The handshake with the real server comes first. So the client meets our certificate only for a verified server,
and gets the protocol that this server has chosen.
"""

import socket
import ssl
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import lru_cache
from typing import ClassVar

from engine.host.process_tracking import descriptors
from engine.proxy.links import chain
from engine.proxy.links.flow import READ_SIZE, Flow
from engine.proxy.toxics import Stage, Toxic
from engine.proxy.trust import Grant

DISTRUSTED = "the caller does not trust chaosboard's certificate for {}. See which variable its client reads"
UNVERIFIED = "chaosboard can't verify {} ({}). Name its CA in SSL_CERT_FILE when you grant the trust"
FAILED = "{} refused the connection of chaosboard ({}). It may want a client certificate"


class _Peer:
    """The TLS connection to the client or to the server. `flow` writes to it."""

    def __init__(self, flow: Flow) -> None:
        self.flow = flow
        self.incoming, self.outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls: ssl.SSLObject | None = None
        self.is_ready = self.has_closed = self.has_spoken = False
        self.says_goodbye = False  # without that, the peer can tell that the data was cut off
        self._unsent: list[bytes | None] = []  # until the handshake is done; None is the end

    def receive(self, data: bytes) -> bytes:
        """Takes encrypted data from the peer, and returns its plain text. Raises SSLError."""
        self.incoming.write(data)
        pieces = []
        with suppress(ssl.SSLWantReadError):
            if self.tls and not self.is_ready:
                self.tls.do_handshake()
                self.is_ready = True
            while self.tls and not self.has_closed:
                try:
                    pieces.append(self.tls.read(READ_SIZE))
                except ssl.SSLZeroReturnError:
                    pieces.append(b"")
                self.has_closed = not pieces[-1]
        self._flush()
        while self.is_ready and self._unsent:
            self.send(self._unsent.pop(0))
        self.has_spoken |= any(pieces)
        return b"".join(pieces)

    def send(self, data: bytes | None) -> None:
        if not (self.tls and self.is_ready):
            self._unsent.append(data)
            return
        with suppress(ssl.SSLError):  # the peer has closed; `unwrap` also waits for that
            if data is not None:
                self.tls.write(data)
            elif self.says_goodbye and not self.flow.is_cut_off:
                self.tls.unwrap()
        self._flush()
        if data is None and not self.flow.connection.closed:
            self.flow.end()

    def _flush(self) -> None:
        if data := self.outgoing.read():
            self.flow.take(data)


class Decryption:
    """Ends the client's TLS in the proxy. `follow_http2` is called before any plain text passes, if both sides have
    chosen HTTP/2.
    """

    def __init__(
        self,
        flows: tuple[Flow, Flow],
        grant: Grant,
        caller: tuple[str, int],
        protocols: Sequence[str],
        follow_http2: Callable[[], None],
    ) -> None:
        up, down = flows
        self._grant, self._caller, self._follow_http2 = grant, caller, follow_http2
        self._client, self._server = _Peer(down), _Peer(up)
        for flow, source, sink in ((up, self._client, self._server), (down, self._server, self._client)):
            chain.insert(flow, _Decrypt(flow, self, source))
            chain.insert(flow, _Encrypt(flow, sink))
        context = _client_context(grant.roots)
        context.set_alpn_protocols(protocols)  # each connection copies them
        self._server.tls = context.wrap_bio(self._server.incoming, self._server.outgoing, False, caller[0])
        self.receive(self._server, b"")

    def receive(self, peer: _Peer, data: bytes) -> bytes:
        try:
            plain = peer.receive(data)
            if self._server.is_ready and self._server.tls and not self._client.tls:
                self._greet_client(self._server.tls.selected_alpn_protocol())
        except ssl.SSLError as error:
            if peer is self._server and not peer.has_spoken:
                why = UNVERIFIED if isinstance(error, ssl.SSLCertVerificationError) else FAILED
                self._refuse(why.format(self._caller[0], getattr(error, "verify_message", error.reason)))
            self.note_end(peer)
            peer.flow.connection.abort()
            return b""
        if self._client.has_spoken:
            self._grant.accepted.add(self._caller)
        return plain

    def _greet_client(self, protocol: str | None) -> None:
        client = self._client
        client.tls = _server_context(self._grant.certificate, protocol).wrap_bio(
            client.incoming, client.outgoing, True
        )
        if protocol == "h2":
            self._follow_http2()
        client.receive(b"")

    def note_end(self, peer: _Peer) -> None:
        """Notes that a peer has closed. A client that does so before its first data distrusts our certificate, as Node.js
        shows only that way.
        """
        (self._server if peer is self._client else self._client).says_goodbye = peer.has_closed
        if peer is self._client and peer.tls and self._caller not in self._grant.accepted:
            self._refuse(DISTRUSTED.format(self._caller[0]))

    def _refuse(self, why: str) -> None:
        self._grant.refuse(*self._caller, why)


class _Edge(Stage):
    fixed: ClassVar[bool] = True
    flow: Flow

    def __init__(self, flow: Flow, peer: _Peer) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self._peer = peer


class _Decrypt(_Edge):
    place: ClassVar[int] = -2

    def __init__(self, flow: Flow, decryption: Decryption, peer: _Peer) -> None:
        super().__init__(flow, peer)
        self._decryption = decryption
        self._has_ended = False

    def take(self, data: bytes) -> None:
        if plain := self._decryption.receive(self._peer, data):
            self.next.take(plain)
        if self._peer.has_closed and not self.flow.connection.closed:
            self.end()

    def end(self) -> None:
        if not self._has_ended:
            self._has_ended = True
            self._decryption.note_end(self._peer)
            self.next.end() if self._peer.is_ready else self.flow.connection.abort()

    def stop(self) -> None:
        if self._peer.is_ready and _has_reset(self.flow.source):
            self._decryption.note_end(self._peer)


class _Encrypt(_Edge):
    place: ClassVar[int] = 2

    def take(self, data: bytes) -> None:
        self._peer.send(data)

    def end(self) -> None:
        self._peer.send(None)


def _has_reset(end: socket.socket) -> bool:
    return end.family != socket.AF_UNIX and end.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, 1) == b"\x07"


@lru_cache(2)
def _client_context(roots: str) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    if roots:
        context.load_verify_locations(cadata=roots)
    else:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context


@lru_cache(6)
def _server_context(certificate: str, protocol: str | None) -> ssl.SSLContext:
    """Returns a TLS server context for the certificate and its key, which never touch the disk."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    with open(descriptors.of_memory("certificate"), "w") as file:
        print(certificate, file=file, flush=True)
        context.load_cert_chain(f"/proc/self/fd/{file.fileno()}")
    context.set_alpn_protocols([protocol] if protocol else [])
    return context
