"""The sources of effects beside HTTP: databases, which are only read, and commands.

A kind's `stores` names a function `async (effect, node)`, which returns the node's rank and its entries, or raises Failure.
Under a key other than `sql` and `redis`, the effect's text is `effect.query`. The function's module may then have
`why_not_valid(query)`, which is asked when a journey is read. Where no single node has all entries, the module sets
`READS_SERVICE`: its function then gets the service and the Unix time of the first pass, and returns only the entries.
"""

import asyncio
import os
import pkgutil
import re
import sys
import tempfile
from dataclasses import replace
from typing import Any

from engine import kinds
from engine.errors import Refused
from engine.host.commands import CommandLine, describe_exit
from engine.journeys import Effect, store_labels
from engine.journeys.sending import Failure
from engine.target import Target
from engine.target.clients import refuse_forbidden
from engine.wire.http_body import MAX_BODY
from engine.wire.words import excerpt

CONNECT_TIMEOUT = 10  # seconds for each node
POLL_INTERVAL = 0.02  # seconds
SCAN_COUNT = 1000
REPLICA, PRIMARY, FOLLOWED = range(
    3
)  # ranks: after a failover, a former leader may still call itself primary
Reading = tuple[int, list[Any]]


class NotRead(Failure):
    """The node works, but is not one to read. Any other node's error says more."""


def refuse_unfit(effect: Effect, service: Target) -> None:
    """Raises Refused where the service is not of a kind that the effect can read."""
    if effect.store_key not in kinds.facts_of(service.kind).stores:
        labels = store_labels()
        act = (
            f"run SQL on {service.name}"
            if effect.sql
            else f"read {service.name} as {labels[effect.store_key]}"
        )
        fitting = [name for name, kind in kinds.every() if effect.store_key in kind.stores and name != "tcp"]
        raise Refused(
            f"Data check {effect.name} can't {act}: its kind is {service.kind}.",
            f"Set `service` to a service of type {' or '.join(fitting)}.",
        )


def why_not_valid(key: str, query: str) -> str:
    """Returns what is wrong with an effect's query under a key other than `sql` and `redis`, or ""."""
    reader = next(kind.stores[key] for _, kind in kinds.every() if key in kind.stores)
    check = getattr(pkgutil.resolve_name(reader.partition(":")[0]), "why_not_valid", None)
    return str(check(query)) if check else ""


async def entries(effect: Effect, service: Target, prefix: str, since: float = 0.0) -> list[Any]:
    """Reads an effect's rows, from the leader if one answers, as a replica may lag. Raises Failure or Refused."""
    refuse_forbidden(service.nodes)
    effect = replace(
        effect,
        sql=effect.sql.replace("{prefix}", prefix),
        redis=tuple(word.replace("{prefix}", prefix) for word in effect.redis),
        query=effect.query.replace("{prefix}", prefix),
    )
    read = pkgutil.resolve_name(kinds.facts_of(service.kind).stores[effect.store_key])
    if getattr(sys.modules[read.__module__], "READS_SERVICE", False):
        return list(await read(effect, service, since))
    readings, errors = [], []
    for node in service.nodes:
        try:
            readings.append(await read(effect, node))
        except Failure as failure:
            errors.append(failure)
    rank = max((rank for rank, _ in readings), default=REPLICA)
    if not readings or (errors and rank == REPLICA):
        errors.sort(key=lambda error: isinstance(error, NotRead))
        raise Failure(str(errors[0]) if errors else f"{service.name} has no nodes")
    return _with_newest_mark([found for own_rank, found in readings if own_rank == rank], prefix)


def _with_newest_mark(readings: list[list[Any]], prefix: str) -> list[Any]:
    """Returns the reading with the newest mark. Among nodes of one rank, that node takes the writes."""
    if len(readings) == 1:
        return readings[0]
    mark = re.compile(f"{re.escape(prefix)}[0-9a-f]{{10}}")
    return max(readings, key=lambda found: max(mark.findall(str(found)), default=""))


async def output_of(command: CommandLine, prefix: str) -> bytes:
    """Runs a data check's command, and returns what it prints. Raises Failure or Refused."""
    command = replace(command, command=[word.replace("{prefix}", prefix) for word in command.command])
    with tempfile.TemporaryFile() as output:
        running = command.start({}, output)
        try:
            while (status := running.status()) is None and os.fstat(output.fileno()).st_size <= MAX_BODY:
                await asyncio.sleep(POLL_INTERVAL)  # a thread that waits could not be canceled
        finally:
            running.close()
        if status is None or os.fstat(output.fileno()).st_size > MAX_BODY:
            raise Failure(f"{command.program} prints more than {MAX_BODY >> 20} MiB")
        if status:
            last = excerpt("".join(running.lines()[-1:]), {})
            raise Failure(f"{describe_exit(status)}{': ' if last else ''}{last}")
        output.seek(0)
        return output.read()
