"""The services and nodes that the faults of runs can have affected."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import NamedTuple

from django.db.models import Q
from django.db.models.functions import Coalesce

from apps import sites
from apps.accounts.visibility import everything
from apps.experiments.models import ExperimentVersion
from apps.journeys.models import Journey
from apps.runs.models import Injection, Run
from apps.targets import services
from apps.targets.models import Node, Target
from apps.targets.names import keys_in
from engine.errors import EngineError
from engine.faults import Fault
from engine.parameters import build
from engine.target.connection import Connection
from engine.target.entry import split_entry

# After its run, an unverified rollback explains nothing: no alert would tell of the outage.
IN_PLACE = ("injecting", "active", "healing", "stuck")
# Groups of faults that may stop nodes that they don't name.
WHOLE_SERVICE = ("Cluster", "Kubernetes", "Custom")

Pids = Callable[[int, str], Iterable[int]]


class Injected(NamedTuple):
    run: int
    version: int
    step: str
    service: int
    node: str


@dataclass
class Reach:
    """How a run can affect one service."""

    run: int
    nodes: set[str] = field(default_factory=set)  # that got a fault, also under another service's name
    is_indirect: bool = False  # through the network, a shared resource or another service
    only_clients: bool = False  # through its entry address or its journeys


def current_faults() -> list[Injected]:
    """Returns the faults of all teams that are in place, or whose run goes on."""
    running = Run._base_manager.filter(state=Run.State.RUNNING)
    rows = Injection._base_manager.filter(Q(run__in=running) | Q(state__in=IN_PLACE)).order_by()
    columns = rows.values_list("run", "run__version", "step", Coalesce("service", "run__target"), "node")
    return sorted(map(Injected._make, columns))


def reach_of(faults: list[Injected], pids: Pids = lambda service, node: ()) -> dict[int, Reach]:
    """Returns how the faults can affect each service, by its key. A direct fault counts before an indirect effect."""
    if not faults:
        return {}
    with everything():
        places, needed_by = _Places(pids), services.needed_by()
        steps = _faults_by_step({fault.version for fault in faults})
        journeys = list(Journey.objects.exclude(every=None).values_list("target", "services"))
    reached: dict[int, Reach] = {}
    indirect: dict[int, int] = {}  # the run, by service
    clients: dict[int, int] = {}
    for run, version, step, service, node in faults:
        fault = steps.get((version, step.partition(".")[0]))
        is_whole = fault is None or fault.breaks in WHOLE_SERVICE
        names = places.identifiers_of(service, None if is_whole else node)
        for key, name in {(service, node), *places.nodes_at(names)}:
            reach = reached.setdefault(key, Reach(run))
            reach.nodes.add(name)
            reach.is_indirect |= fault is None or fault.breaks != "Processes"
        if fault and fault.breaks == "Network" and not fault.destination:
            # Rules between hosts also cut off a coordinator's member on the node's host.
            neighbors = places.services_beside(service, node)
            indirect |= {key: run for key in neighbors if service in needed_by.get(key, ())}
        if fault and (to := fault.destination):
            called = places.identifiers_of(places.key_of(to.name, service))
            called |= {places.address(service, address) for address in to.addresses}
            indirect |= dict.fromkeys([*dict(places.nodes_at(called)), *places.entries_at(called)], run)
        clients |= dict.fromkeys(places.entries_at(names), run)
    for key, run in [*clients.items(), *indirect.items(), *((k, reach.run) for k, reach in reached.items())]:
        indirect |= dict.fromkeys(services.dependent_keys(key, needed_by), run)
    for key in places.electors:
        for watched in reached.keys() & needed_by.get(key, ()):
            indirect[key] = reached[watched].run
    for key, run in indirect.items():
        reached.setdefault(key, Reach(run)).is_indirect = True
    clients |= {
        key: reached[used].run for key, named in journeys for used in named.values() if used in reached
    }
    return {key: Reach(run, only_clients=True) for key, run in clients.items()} | reached


def _faults_by_step(versions: set[int]) -> dict[tuple[int, str], Fault]:
    steps: dict[tuple[int, str], Fault] = {}
    for version in ExperimentVersion.objects.filter(pk__in=versions):
        with suppress(EngineError):  # a plug-in may be missing on this host
            steps |= {(version.pk, f"f{i}"): step.fault for i, step in enumerate(version.to_engine().faults)}
    return steps


def _electors() -> list[int]:
    """Returns the keys of the Sentinel services, whose checks follow them to another service's primary."""
    keys = []
    for key, stored in Target.objects.values_list("pk", "connection"):
        with suppress(EngineError):
            connection = build(Connection, stored)
            keys += [key] if connection.sentinel else []
    return keys


class _Places:
    """Names each node by its addresses and processes, to find one that several services have registered."""

    def __init__(self, pids: Pids) -> None:
        rows = list(Target.objects.values_list("pk", "environment__name", "site", "entry"))
        self._environments = {key: environment for key, environment, _, _ in rows}
        self.electors = _electors()
        self._sites = {key: site for key, _, site, _ in rows if site not in sites.here()}
        self._entries = {key: self.address(key, split_entry(entry)[0]) for key, _, _, entry in rows if entry}
        self._names: dict[tuple[int, str], set[object]] = {}
        self._remote_hosts: dict[tuple[int, str], str] = {}
        for key, name, control, *addresses in Node.objects.values_list(
            "target", "name", "control", "address", "upstream"
        ):
            own = () if control == "memory" else filter(None, addresses)  # simulated nodes listen nowhere
            self._names[key, name] = {(key, name), *pids(key, name), *(self.address(key, a) for a in own)}
            if control in ("ssh", "agent") and addresses[0]:
                self._remote_hosts[key, name] = addresses[0].lower().rpartition(":")[0]

    def services_beside(self, service: int, node: str) -> set[int]:
        """Returns the services that have a node on the same remote host."""
        host = self._remote_hosts.get((service, node))
        return {key for (key, _), other in self._remote_hosts.items() if other == host}

    def address(self, service: int, address: str) -> object:
        """Returns a comparable form of the address. For localhost, the service's site replaces the host."""
        host, _, port = address.lower().rpartition(":")
        return (self._sites.get(service) if host in ("localhost", "127.0.0.1", "[::1]") else host), port

    @everything()  # type: ignore[untyped-decorator]  # it returns Any
    def key_of(self, name: str, beside: int) -> int:
        """Returns the key of the service that has this name in the environment of another one, or 0."""
        return keys_in(self._environments.get(beside, ""), [name]).get(name, 0)

    def identifiers_of(self, service: int, node: str | None = None) -> set[object]:
        """Returns the names, addresses and processes of one node, or of all nodes of the service."""
        chosen = (
            names for (key, name), names in self._names.items() if key == service and node in (None, name)
        )
        return set().union(*chosen)

    def nodes_at(self, names: set[object]) -> list[tuple[int, str]]:
        return [node for node, own in self._names.items() if own & names]

    def entries_at(self, names: set[object]) -> list[int]:
        return [key for key, entry in self._entries.items() if entry in names]
