"""Tells when a node has crashed, and nothing will start it. A run with `exited` then stops waiting for it."""

from collections.abc import Callable, Sequence

from engine.collectors import Note
from engine.drivers.local import restarters
from engine.experiment import Experiment, dependents
from engine.faults import FaultTrait
from engine.run.injection.window import FaultWindow
from engine.runtime.clock import NS, now_ns
from engine.target import Target

GRACE = 5.0  # seconds in which a supervisor that is not known may start the node
PASSES = 3  # of each journey, which show what the exit does to users
_ENDS_NODES = FaultTrait.ENDS_NODE | FaultTrait.MAY_END_NODE | FaultTrait.STARTS_NODE


class LeftDown:
    """`services` begin with the target. `windows` returns the faults of the run."""

    def __init__(
        self, experiment: Experiment, services: Sequence[Target], windows: Callable[[], Sequence[FaultWindow]]
    ) -> None:
        self._experiment, self._services, self._windows = experiment, services, windows
        self._grace = max([GRACE, *(PASSES / journey.rate for journey in experiment.journeys)])
        self._unsupervised: set[tuple[str, str]] = set()  # service and node
        self._exited_at: dict[tuple[str, str], int] = {}  # monotonic ns

    def find_supervisors(self) -> None:
        """Notes the nodes that nothing would start again after an exit. Call it while the nodes run."""
        if self._experiment.exited and self._experiment.faults:
            nodes = ((service.name, node) for service in self._services for node in service.nodes)
            self._unsupervised = {(name, node.name) for name, node in nodes if restarters.why_left_down(node)}

    def note(self, turn: Note) -> None:
        if turn.running:
            self._exited_at.pop((turn.service, turn.node), None)
        elif turn.running is False and (turn.service, turn.node) in self._unsupervised:
            self._exited_at[turn.service, turn.node] = turn.at

    def services(self) -> list[str]:
        """Returns the services that crashed and stay down, except those that a fault ended, which may be starting."""
        ended = {
            window.step.service or self._services[0].name
            for window in self._windows()
            if window.state != "planned" and window.step.fault.traits & _ENDS_NODES
        }
        overdue = (name for (name, _), at in self._exited_at.items() if now_ns() > at + self._grace * NS)
        return [name for name in dict.fromkeys(overdue) if name not in ended]

    def breaks_journeys(self) -> bool:
        """Returns whether the journeys need a service that crashed and stays down."""
        entries = {journey.service for journey in self._experiment.journeys} or {self._services[0].name}
        optional = {name for service in self._services for name in service.optional}
        return any(
            entries & {name, *dependents(name, self._services)} for name in set(self.services()) - optional
        )
