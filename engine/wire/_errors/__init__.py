"""Words the errors of requests, and keeps a check that gives up from counting as an error at the server."""

__all__ = ["admin_sockets", "handshakes", "quoted_bodies", "statuses"]
