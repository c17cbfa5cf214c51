"""Joins the header Cookie that a person typed with the cookies of a virtual user."""

from collections.abc import Sequence

from engine.wire.http_body import Response


def merge_cookies(typed: bytes, jar: bytes, redirects: Sequence[Response], *, yields: bool) -> bytes:
    """Merges a typed Cookie header with the user's cookies. Each name occurs once, as servers differ on two.

    A typed cookie wins unless it `yields`, or one of the request's own `redirects` has set it anew, as a login does.
    """
    renewed = {_name(line) for answer in redirects for line in answer.cookies}
    given_up = {name for name in map(_name, _pairs(jar)) if yields or name in renewed}
    own = [pair for pair in _pairs(typed) if _name(pair) not in given_up]
    names = set(map(_name, own))
    return b"; ".join([*(pair for pair in _pairs(jar) if _name(pair) not in names), *own])


def _pairs(header: bytes) -> list[bytes]:
    return [pair for part in header.split(b";") if (pair := part.strip())]


def _name(cookie: bytes) -> bytes:
    return cookie.partition(b"=")[0].strip()
