"""The audit log: the one place that writes it, in the transaction of what it tells of."""

import json
import logging
import re
from collections.abc import Callable, Mapping
from datetime import datetime
from functools import cache, partial
from logging.handlers import SysLogHandler
from typing import Any

from django.conf import settings
from django.core.serializers.json import DjangoJSONEncoder
from django.db import transaction
from django.db.models import Model

from apps.audit.models import Entry
from apps.audit.origin import Origin, origin
from apps.audit.versions import key_of
from engine import secrets

Changes = dict[str, list[Any]]  # for each changed value: before, after
HIDDEN = secrets.HIDDEN
LOGIN_IN_ADDRESS = re.compile(r"(?<=://)[^/@\s]+(?=@)")
MAX_SYSLOG = 8000  # bytes of a message; many receivers cut longer ones
ON_ENTRY: list[Callable[[Entry], None]] = []  # other apps add what follows from a change


def record(
    action: str,
    kind: str,
    name: str,
    changes: Changes | None = None,
    *,
    by: str = "",
    at: datetime | None = None,
    source: Origin | None = None,
    edited: Model | None = None,
    owner: Model | None = None,
) -> None:
    """Adds an entry. `by`, where given, is who acted, whatever the request or process says.

    The versions of the row that is `edited` and of its `owner` rise, unless background work has made the change.
    """
    source = source or origin(by)
    entry = Entry(
        by=source.by[:150],
        address=source.address[:100],
        through=source.through[:150],
        action=action,
        kind=kind,
        name=name[:300],
        changes=changes or {},
        edited=key_of(edited) if edited and not source.is_background else None,
        edited_owner=key_of(owner) if owner and not source.is_background else None,
    )
    if at:
        entry.at = at
    entry.save()
    for follow in ON_ENTRY:
        follow(entry)
    if settings.CHAOSBOARD_SYSLOG:
        transaction.on_commit(partial(send, entry), robust=True)


def difference(before: Any, after: Any, where: str = "") -> Changes:
    """The values that differ, by their places: `faults.0.for`. Secrets are compared, but never shown."""
    if isinstance(before, Mapping) and isinstance(after, Mapping):
        keys = [*before, *(key for key in after if key not in before)]
        parts = [(str(key), before.get(key), after.get(key)) for key in keys]
    elif isinstance(before, list) and isinstance(after, list) and len(before) == len(after):
        parts = [(str(i), old, new) for i, (old, new) in enumerate(zip(before, after, strict=True))]
    elif before == after:
        return {}
    else:
        return {where: [_shown(before, where), _shown(after, where)]}
    changes: Changes = {}
    for key, old, new in parts:
        changes |= difference(old, new, f"{where}.{key}" if where else key)
    return changes


def _shown(value: Any, where: str) -> Any:
    """The value without its secrets."""
    if isinstance(value, Mapping):
        return {key: _shown(part, str(key)) for key, part in value.items()}
    if isinstance(value, list | tuple):
        return [_shown(part, where) for part in value]
    if not isinstance(value, str) or not value:
        return value
    name = where.rpartition(".")[2]
    is_named = (
        secrets.is_secret_field if value.startswith(("/", "~/")) else secrets.is_secret_header
    )  # a key's file
    if value.startswith("sealed:") or is_named(name):
        return HIDDEN
    return LOGIN_IN_ADDRESS.sub(HIDDEN, secrets.SEALED_PART.sub(HIDDEN, value))


def plain(value: Any) -> str:
    """A changed value as a text."""
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def send(entry: Entry) -> None:
    """Sends an entry to syslog as one line of JSON."""
    record = logging.makeLogRecord({"levelname": "INFO", "msg": _line(entry)})
    _syslog(settings.CHAOSBOARD_SYSLOG).handle(record)


def _line(entry: Entry) -> str:
    fields = ("id", "at", "by", "address", "through", "action", "kind", "name", "changes")
    values = {field: getattr(entry, field) for field in fields}
    line = json.dumps(values, cls=DjangoJSONEncoder, ensure_ascii=False)
    if len(line.encode()) > MAX_SYSLOG:
        values["changes"] = "too long; see the audit log"
    return json.dumps(values, cls=DjangoJSONEncoder, ensure_ascii=False)


@cache
def _syslog(address: str) -> SysLogHandler:
    """`host:514`, reached by UDP, or the path of a socket such as `/dev/log`."""
    host, _, port = address.rpartition(":")
    to = address if address.startswith("/") else (host, int(port))
    handler = SysLogHandler(to, facility=SysLogHandler.LOG_AUTHPRIV)
    handler.ident, handler.append_nul = "chaosboard: ", False
    return handler
