"""Finds the primary of each replica, from the replica's answer or, without a login, from its sockets."""

import re
from collections.abc import Iterable, Sequence

from engine import kinds
from engine.host.network import callers, listening
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.protocols import Spoken

Port = tuple[Endpoint, Spoken]


def replication_calls(kind: str, pids: Iterable[int]) -> list[str]:
    """The addresses to which the replicating processes among `pids` are connected."""
    if not (pattern := kinds.facts_of(kind).replicator):
        return []
    replicating = (pid for pid in pids if re.search(pattern, " ".join(listening.of_process(pid).words)))
    return [call for pid in replicating for call in callers.opened_by(pid)]


def pairs(ports: Sequence[Port]) -> list[tuple[Endpoint, Endpoint]]:
    """Returns each replica with its source. Both must run the same program, since a proxy answers like the server behind
    it.
    """
    return [
        (replica, source)
        for replica, spoken in ports
        if (followed := {*replica.follows, spoken.follows} - {""})
        for source, _ in ports
        if source is not replica and source.program == replica.program and followed & source.names(replica)
    ]


def roles(ports: Sequence[Port]) -> dict[str, str]:
    """Returns `primary` or `replica` for each endpoint that takes part in replication, by its key."""
    found = pairs(ports)
    return {source.key: "primary" for _, source in found} | {replica.key: "replica" for replica, _ in found}
