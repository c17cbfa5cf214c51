"""The base of the protocols whose exchanges have names."""

from abc import ABC, abstractmethod

from engine.proxy.call_tracing.names import Named

MAX_STATEMENTS = 2000  # prepared ones that a connection remembers


class Protocol(ABC):
    """Reads one connection. Bytes that it can't parse may raise ValueError, IndexError or struct.error."""

    is_vague = False  # the start of another protocol may look like this one
    sends_prefaces = False  # a call that can't be refused may be followed by the next without an answer
    misses_statement = False  # the caller has run a statement that it had prepared unseen

    @staticmethod
    @abstractmethod
    def begins(data: bytes) -> bool:
        """Returns whether `data`, the start of an exchange, is in this protocol."""

    @abstractmethod
    def read(self, data: bytes) -> Named | None:
        """Names the exchange that begins with `data`. Returns None for a login or a preparation, which is no call."""

    def answered(self, data: bytes) -> None:  # noqa: B027 - most protocols need no answer
        """Receives the start of the server's answer, for protocols whose state depends on it."""
