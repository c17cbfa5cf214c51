"""Makes one connection to a store behave as if it led to a read-only node. The store itself stays as it is."""

from engine.proxy.metering.tls import Records

ENCRYPTED = "they use TLS"
UNKNOWN = "they are not in the protocol of PostgreSQL, MySQL or Redis"


class Session:
    """Passes everything on. A subclass refuses the writes of one protocol."""

    has_setting = False  # the store can make sessions read-only itself

    def __init__(self) -> None:
        self.refused = 0
        self.why_unread = ""  # why the calls pass unchanged, as a clause
        self.asks_role = False  # the client has just asked whether its server takes writes

    def sent(self, data: bytes) -> bytes:
        """Takes data from the client, and returns the bytes to pass on to the server."""
        self.why_unread = self.why_unread or (ENCRYPTED if Records.begin(data) else UNKNOWN)
        return data

    def answered(self, data: bytes) -> bytes:
        """Takes data from the server, and returns the bytes to pass on to the client."""
        return data
