"""Decides whether a client may log in as chaosboard's own account does, for example with PGPASSWORD or ~/.pgpass.

A connection decides with `host_login`. If it leaves that open, the terminal uses these logins, and the dashboard doesn't.
"""

import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import replace

from engine import kinds
from engine.target import Target
from engine.target.connection import Connection

_is_withheld = False
_is_lent: ContextVar[bool] = ContextVar("is_lent", default=False)


def withhold() -> None:
    """Denies this account's database logins to connections without `host_login`. Multi-user processes call it."""
    global _is_withheld
    _is_withheld = True


@contextmanager
def lend(is_allowed: bool) -> Iterator[None]:
    """Allows the account's logins during the request of one user, in spite of `withhold`."""
    token = _is_lent.set(is_allowed)
    try:
        yield
    finally:
        _is_lent.reset(token)


def may_use(connection: Connection) -> bool:
    """Returns whether the connection may use the logins of chaosboard's own account."""
    if connection.host_login is None:
        return not _is_withheld or _is_lent.get()
    return connection.host_login


def would_use(kind: str, connection: Connection) -> bool:
    """Returns whether the account has a password or a certificate for this kind of store that the connection lacks."""
    facts = kinds.facts_of(kind)
    has_password = not connection.password and _exists_any(facts._host_passwords)
    return has_password or (not connection.certificate and _exists_any(facts._host_certificates))


def pin_refusal(service: Target) -> Target:
    """Sets `host_login` to false if this process withholds its logins, so that children and rollbacks do too."""
    if may_use(service.connection) or not any(would_use(kind, Connection()) for kind, _ in kinds.built_in()):
        return service
    return replace(service, connection=replace(service.connection, host_login=False))


def _exists_any(sources: Iterable[str]) -> bool:
    return any(
        os.path.exists(os.path.expanduser(source.format(uid=os.getuid())))
        if "/" in source
        else os.environ.get(source)
        for source in sources
    )
