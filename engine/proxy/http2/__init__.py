"""HTTP/2: answers, resets or delays single requests, without affecting others on the same connection.

The proxy parses a connection that begins with HTTP/2 (prior knowledge, without TLS) from its first byte on, because
header compression needs all earlier headers. It passes all bytes on unchanged until a toxic hits the first stream.
From then on the node must not notice that a stream is missing, or that it opens later than a newer one. So the
streams get new numbers at the node, and the proxy encodes headers anew, without references to earlier ones
(RFC 7541, 6.2.3; RFC 9113, 5.1.1).

A connection that is upgraded to HTTP/2 passes untouched, and so does TLS unless `engine.proxy.trust` allows more.
"""

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"  # the first bytes of a client
FRAME_HEADER = 9  # bytes


def may_begin(start: bytes) -> bool:
    """Whether a client's first bytes can be the beginning of HTTP/2."""
    return bool(start) and PREFACE.startswith(start)


def answers_first(start: bytes) -> bool:
    """Returns whether a server's first bytes, sent before the client spoke, are an HTTP/2 SETTINGS frame."""
    return start[3:FRAME_HEADER] == b"\x04\0\0\0\0\0" and start[:1] == b"\0" and start[2] % 6 == 0
