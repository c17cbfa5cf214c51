"""Which ports of a node are offered: the one that carries the traffic, and one for each further protocol."""

from collections.abc import Iterable
from dataclasses import replace

from engine.inspection.configuration.programs import kind_at
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.admin_pages import Auxiliary
from engine.inspection.ports.protocols import Spoken
from engine.inspection.ports.traffic import is_auxiliary

Port = tuple[Endpoint, Spoken]
EPHEMERAL = 32768  # from here on, Linux gives ports to servers that ask for any, as for JMX


def choose_ports(ports: Iterable[Port]) -> list[Port]:
    """Returns the ports of a node that become services, the main one first. All get a balancer's statistics page,
    whichever port has it.
    """
    main, *others = ports = sorted(ports, key=_main_port_first)
    chosen = [main]
    for endpoint, spoken in others:
        if any(endpoint.own_port == known.own_port for known, _ in chosen):  # at another address
            continue
        kinds = [known.kind for _, known in chosen]
        # a balancer has a port for the primary and one for the replicas
        again = spoken.kind in kinds and not (endpoint.balances and spoken.kind != "http" and spoken.heard)
        served = spoken.heard if main[1].heard else spoken.kind != "tcp"
        if served and not again and not auxiliary_of(endpoint, spoken):
            by_port = spoken.kind in ("tcp", *kinds)
            name = f"{endpoint.service}-{endpoint.own_port if by_port else spoken.kind}"
            chosen.append((replace(endpoint, service=name), spoken))
    url = next(filter(None, (spoken.connection.get("statistics") for _, spoken in ports)), "")
    told = {"statistics": url} if url else {}
    return [
        (endpoint, replace(spoken, connection={**spoken.connection, **told})) for endpoint, spoken in chosen
    ]


def _main_port_first(port: Port) -> tuple[int, ...]:
    endpoint, spoken = port
    number = endpoint.own_port
    return (
        auxiliary_of(endpoint, spoken),
        not spoken.heard,
        not endpoint.entry,
        spoken.kind == "tcp",
        not spoken.well or "path" in spoken.connection,  # a port for health checks has no front page
        not kind_at(number),
        -spoken.rank,
        number,
    )


def auxiliary_of(endpoint: Endpoint, spoken: Spoken) -> Auxiliary:
    number = endpoint.own_port
    if spoken.kind == "tcp" and number >= EPHEMERAL and not endpoint.balances:
        return Auxiliary.YES
    if spoken.heard and spoken.kind not in ("http", "tcp") and endpoint.kind != spoken.kind:
        return Auxiliary.NO  # as PostgreSQL behind HAProxy, whatever the number is
    if is_auxiliary(number, endpoint.port_name, software=endpoint.software):
        return Auxiliary.YES
    return spoken.auxiliary
