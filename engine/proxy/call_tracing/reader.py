"""Splits what passes on one connection into exchanges, and names them."""

import struct
from functools import cache

from engine import stores
from engine.proxy.call_tracing.names import ENCRYPTED, Named, Refusal, of_request
from engine.proxy.call_tracing.protocol import Protocol
from engine.proxy.call_tracing.smtp import Smtp
from engine.proxy.metering.calls import MAX_GAP, Calls

_AMQP_HEARTBEAT = b"\x08\0\0\0\0\0\0\xce"


@cache
def _list_protocols() -> list[type[Protocol]]:
    """Returns the protocols in the order in which they are tried."""
    of_stores = (protocol for calls in stores.load_parts("calls") for protocol in calls.PROTOCOLS)
    return sorted([Smtp, *of_stores], key=lambda protocol: protocol.is_vague)


class Reader:
    def __init__(self) -> None:
        self._calls = Calls()
        self._protocol: Protocol | None = None
        self._spoke = 0  # when the caller last sent in its present exchange; 0 once that is answered

    @property
    def is_encrypted(self) -> bool:
        return self._calls.tls is not None

    @property
    def misses_statement(self) -> bool:
        return bool(self._protocol and self._protocol.misses_statement)

    def sent(self, data: bytes, now: int) -> Named | None:
        """Reads data from the caller, and returns the named exchange that it begins, or None."""
        if data == _AMQP_HEARTBEAT:
            return None
        heads = self._calls.sent(data, now)
        goes_on, self._spoke = bool(self._spoke) and now - self._spoke <= MAX_GAP, now
        if heads and heads[0].method:
            return of_request(heads[0].method, heads[0].path)._replace(refusal=Refusal())
        if goes_on or not (heads or (self._protocol and not self.is_encrypted)):
            self._spoke = now if goes_on else 0  # a login, a handshake or a body begins no exchange
            return None
        named = Named(unread=ENCRYPTED) if self.is_encrypted else self._name_exchange(data)
        is_preface = named and self._protocol and self._protocol.sends_prefaces and not named.refusal
        self._spoke = now if named and not is_preface else 0
        return named

    def _name_exchange(self, data: bytes) -> Named | None:
        self._protocol = self._protocol or next(
            (kind() for kind in _list_protocols() if kind.begins(data)), None
        )
        try:
            return self._protocol.read(data) if self._protocol else Named()
        except (ValueError, IndexError, struct.error):
            return Named()

    def received(self, data: bytes) -> bool:
        """Reads data from the server, and returns whether it belongs to an answer."""
        if data == _AMQP_HEARTBEAT or not self._calls.received(data):
            return False
        self._spoke = 0
        if self._protocol:
            self._protocol.answered(data)
        return True
