"""Joins helpers, such as Sentinels, with the servers that they watch."""

from collections.abc import Sequence
from dataclasses import replace

from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.offered_ports import Port
from engine.inspection.ports.protocols import Spoken
from engine.probes.membership import Membership


def link_helpers(ports: Sequence[Port]) -> list[Port]:
    """Returns the ports with each server depending on its helpers, and known by the names that they announce."""
    result = list(ports)
    for i, (helper, spoken) in enumerate(ports):
        if not (told := spoken.membership) or not told.is_helper:
            continue
        calls = helper.calls
        for j, (server, answer) in enumerate(result):
            if names := announced_names(helper, told, server, answer):
                calls -= server.names(helper)
                aliases = tuple(sorted({*server.aliases, *names} - {server.address}))
                result[j] = replace(server, calls=server.calls | {helper.address}, aliases=aliases), answer
        connection = spoken.connection | told.own_connection
        result[i] = replace(helper, calls=calls), replace(spoken, connection=connection)
    return result


def announced_names(helper: Endpoint, told: Membership, server: Endpoint, answer: Spoken) -> set[str]:
    """Returns the names that a helper has for a server. The server's ID also matches a name that nothing resolves."""
    node_id = answer.membership.node_id if answer.membership else ""
    by_id = {name for name, named_id in told.related_ids.items() if node_id and named_id == node_id}
    return by_id | server.names(helper).intersection(told.related)
