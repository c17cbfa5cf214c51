"""The certificates of nodes: read once an hour beside the checks, with a warning before they expire."""

import asyncio
from collections.abc import Iterable
from dataclasses import replace
from datetime import datetime, timedelta

from django.db.models import F, Q, QuerySet
from django.urls import reverse
from django.utils import timezone

from apps.monitors.models import Certificate
from apps.notifications import alerts
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.targets.models import Node, Target
from apps.targets.services import MAX_THRESHOLD
from engine.errors import EngineError
from engine.formats.text import count
from engine.inspection import certificates
from engine.parameters import build
from engine.target.connection import Connection

INTERVAL = timedelta(hours=1)
RETRY_AFTER = timedelta(minutes=1)  # for a node that shows no certificate
TIMEOUT = 5.0  # seconds
MAX_AT_ONCE = 20  # nodes
MAX_NAME = 200  # characters of an authority


def known() -> QuerySet[Certificate]:
    """Those of monitored services that speak TLS, the first to expire first."""
    monitored = Certificate.objects.filter(node__target__connection__tls=True, node__target__paused=False)
    rows = monitored.exclude(ends_at=None)
    return rows.select_related("node__target__environment").order_by("ends_at", "node__position")


def shown_by(target: Target) -> dict[datetime, list[str]]:
    """When the certificates of a service end, each with the names of the nodes that show it."""
    names: dict[datetime, list[str]] = {}
    for row in known().filter(node__target=target) if target.connection.get("tls") else ():
        names.setdefault(row.ends_at, []).append(row.node.name)
    return names


def authorities_of(target: Target) -> list[str]:
    """The authorities whose certificates end before those that they issued to the nodes of a service."""
    names = known().filter(node__target=target).exclude(authority="").values_list("authority", flat=True)
    return list(dict.fromkeys(names)) if target.connection.get("tls") else []


def place(row: Certificate) -> str:
    """`n1`, or `n1 (issuer R3)` where an authority's certificate ends first."""
    return f"{row.node.name} (issuer {row.authority})" if row.authority else row.node.name


def ending(now: datetime | None = None) -> dict[Target, list[Certificate]]:
    """Services with certificates that have expired, or soon will."""
    now, services = now or timezone.now(), dict[Target, list[Certificate]]()
    rows = known().select_related(None).prefetch_related("node__target")  # there are seldom any
    for certificate in rows.filter(ends_at__lte=now + timedelta(days=MAX_THRESHOLD)):
        target = certificate.node.target
        if certificate.ends_at <= now + timedelta(days=target.certificate_days):
            services.setdefault(target, []).append(certificate)
    return services


def read_due() -> None:
    """Reads the certificates that are due, some at a time, and warns of those that expire soon."""
    now = timezone.now()
    due = (
        Q(certificate=None) | Q(certificate__due_at__lte=now) | Q(certificate__due_at__gt=now + 2 * INTERVAL)
    )
    due |= Q(certificate__read_at__lt=F("target__updated_at"), target__updated_at__lte=now)
    nodes = Node.objects.filter(due, target__connection__tls=True, target__paused=False)
    rows = list(
        nodes.select_related("target").order_by(F("certificate__due_at").asc(nulls_first=True))[:MAX_AT_ONCE]
    )
    if not rows:
        return
    for row, end in zip(rows, asyncio.run(_read_all(rows)), strict=True):
        values = {"read_at": now, "due_at": now + (INTERVAL if end else RETRY_AFTER)}
        found = {"ends_at": end.at, "authority": end.authority[:MAX_NAME]} if end else {}
        Certificate.objects.update_or_create(node=row, defaults=values | found)
    _warn(now)


async def _read_all(rows: Iterable[Node]) -> list[certificates.End | None]:
    return await asyncio.gather(*map(_read, rows))


async def _read(row: Node) -> certificates.End | None:
    try:
        connection = build(Connection, row.target.connection)
        node = replace(row.to_engine(), kind=row.target.kind, connection=connection)
        async with asyncio.timeout(max(TIMEOUT, connection.timeout or 0)):
            return await certificates.first_end(node)
    except (
        OSError,
        EngineError,
    ):  # also without an answer in time; the checks of the node tell what is wrong
        return None


def _warn(now: datetime) -> None:
    keys = []
    for target, rows in ending(now).items():
        first = rows[0].ends_at
        keys.append(f"certificate {target.pk} {first.isoformat()} {first <= now}")
        notify(
            Severity.CRITICAL if first <= now else Severity.WARNING,
            f"{target.label}: certificate {remaining(first, now)}",
            "\n".join(f"{place(row)}: {row.ends_at:%Y-%m-%d %H:%M} UTC" for row in rows),
            target=target.pk,
            path=reverse("targets:detail", args=[target.pk]),
            key=keys[-1],
            about=About(Event.CERTIFICATE),
        )
    alerts.resolve("certificate", but=keys)


def remaining(end: datetime, now: datetime | None = None) -> str:
    """`expires in 13 days`."""
    left = end - (now or timezone.now())
    if left <= timedelta():
        return "has expired"
    hours = int(left.total_seconds() // 3600)
    return f"expires in {count(hours // 24, 'day') if hours >= 24 else count(hours, 'hour')}"
