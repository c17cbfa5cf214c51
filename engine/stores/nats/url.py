"""URLs of NATS, whose login may be a token."""

from dataclasses import replace

from engine.target.urls.dialect import Dialect, Parts


class Nats(Dialect):
    schemes = "nats|tls"
    has_tokens = True

    def plain(self, parts: Parts) -> Parts:
        """Converts tls:// to nats:// with TLS, but only with a login or port 4222. Else it is any TCP server."""
        is_nats = parts.user or parts.password or any(host.endswith(":4222") for host in parts.hosts)
        if parts.scheme == "tls" and is_nats:
            return replace(parts, scheme="nats", options=parts.options | {"tls": "true"})
        return parts

    def for_search(self, parts: Parts) -> Parts:
        """Treats a lone user or password in the URL as a token. In a file, the connection may add a password."""
        if parts.user and parts.password:
            return parts
        return replace(parts, user="", password="", fields={"token": parts.user or parts.password})


DIALECTS = (Nats(),)
