"""The parts of one run: this module finds its services, builds its child processes and watchers, and ends them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import IO, Any

from engine import drivers
from engine import state as files
from engine.drivers.shared import backends
from engine.errors import EngineError, Refused
from engine.experiment import Experiment, destinations, journeys
from engine.experiment.plan import plan, plug_ins
from engine.formats.text import capitalize
from engine.records.ending import ending_of
from engine.records.events import Emit, Log
from engine.run.child_processes import check_cost
from engine.run.child_processes.journey_process import JourneyProcess
from engine.run.child_processes.load_command import LoadProcess
from engine.run.child_processes.observers import Observers
from engine.run.injection.call_sweep.conducting import Conductor
from engine.run.injection.closed_loop import early_ends
from engine.run.injector import Injector
from engine.run.intervention_handler import InterventionHandler
from engine.run.interventions import Interventions
from engine.run.interventions import none as no_interventions
from engine.run.live_figures.live_metrics import LiveMetrics, width_for
from engine.run.preparation import unused_addresses
from engine.run.preparation.baseline import Baseline
from engine.run.preparation.disk_moves import DiskMover
from engine.run.preparation.redirects import Redirects
from engine.run.preparation.shared_links import SharedLinks
from engine.run.preparation.state_files import file_name
from engine.run.preparation.whole_cluster import WholeCluster
from engine.run.reporter import Reporter
from engine.run.watchers import host_watch
from engine.run.watchers.alert_watch import AlertWatch
from engine.run.watchers.crashed_nodes import LeftDown
from engine.run.watchers.node_watch import NodeWatch
from engine.run.watchers.pace_watch import PaceWatch
from engine.runtime import extras
from engine.runtime.clock import now_ns
from engine.target import Node, Target
from engine.target.clients import refuse_forbidden
from engine.target.followers import Follower
from engine.target.host_logins import pin_refusal
from engine.target.local_paths import with_absolute_paths


class RunEnded(Exception):
    """The run ends early. `ending` is "aborted", "halted" or "failed"."""

    def __init__(self, ending: str, reason: str) -> None:
        super().__init__(reason)
        self.ending = ending
        self.reason = reason


def lock_file(state: Path, target: str, environment: str = "default") -> Path:
    """Returns the file that a run on the service `target` keeps locked."""
    return state / "locks" / f"{file_name(target, environment)}.lock"


def is_in_use(state: Path, target: str, environment: str) -> bool:
    """Returns whether another run has a lock that a run on this service needs."""
    locks = _locks_of(state, target, environment)
    return any(files.is_locked(path, shared=not is_shared) for path, is_shared in locks)


def _locks_of(state: Path, target: str, environment: str) -> list[tuple[Path, bool]]:
    """Returns each lock that a run needs, and whether it shares that lock.

    A file that names no environment may mean the service of any, so its runs take turns with all of this name.
    """
    own, of_any = lock_file(state, target, environment), lock_file(state, target)
    return [(own, False)] if own == of_any else [(own, False), (of_any, True)]


class RunParts:
    """Holds what the phases of a run share. `runner.run` describes the arguments.

    Building it finds the nodes of the services. It locks nothing yet, and injects no fault.
    """

    def __init__(
        self,
        experiment: Experiment,
        target: Target,
        *,
        directory: Path,
        state: Path,
        emit: Emit,
        stop: Callable[[], str],
        run_id: str,
        interventions: Interventions,
        watched: Sequence[Target],
        services: Sequence[Target] = (),
        permit_fault: Callable[[Target], None] | None = None,
        permit_reading: Callable[[Target, Node], None] | None = None,
        permit_alert: Callable[[Mapping[str, str]], bool] | None = None,
    ) -> None:
        if (directory / "events.jsonl").exists():
            raise Refused(f"{directory} already contains a run.", "Use a new directory for each run.")
        directory.mkdir(parents=True, exist_ok=True)

        # The child processes of a run install nothing.
        extras.install(plug_ins(experiment, target, *watched, *services))
        target = backends.pin_service(target)  # a later change of the current context must not move the run
        target = replace(target, connection=target.connection.over(experiment.connection))
        target = drivers.find(with_absolute_paths(pin_refusal(target)))
        services, watched = [*map(pin_refusal, services)], [*map(pin_refusal, watched)]
        target = unused_addresses.drop_invented_addresses(experiment, target)
        if experiment.has_open_loss:
            others = {s.name: s for s in (*experiment.targets, *services, *watched) if s.name != target.name}
            experiment = experiment.with_lost_services([target, *map(_with_nodes, others.values())])
        with_faults = experiment.fault_services
        to_watch = (*(s for s in services if s.name in with_faults), *watched, *experiment.watched_targets)
        found = (
            journeys.seal_journeys(_with_nodes(with_absolute_paths(s) if s.name in with_faults else s))
            for s in to_watch
        )
        self.watched = tuple({service.name: service for service in found}.values())
        self.target = target = journeys.seal_journeys(target)
        experiment, other_services = _bind_services(
            experiment.on(target).watching(self.watched, target), (target, *self.watched), services
        )
        self.services = (target, *self.watched)  # all whose steady state is checked
        self.other_services = other_services  # all known ones but the target
        self.other_victims = [s for s in self.watched if s.name in experiment.fault_services]
        self.expensive_checks = (
            [] if files.current_halt(state) else check_cost.find_expensive_checks(experiment, self.services)
        )
        self.experiment = experiment = check_cost.slow_down_checks(experiment, self.expensive_checks)
        self.directory = directory
        self.state = state
        self.stop = stop
        self.run_id = run_id
        self.plan = plan(experiment, target, seed=run_id)
        self.chart_interval = width_for(experiment, self.plan.duration)  # seconds
        self.report = Reporter(Log(directory / "events.jsonl", emit))

        self.host = host_watch.HostWatch(self.services, directory)
        self.has_reported_overload = False
        self.metrics = LiveMetrics(experiment, target, directory, self.chart_interval)
        self.observers = Observers(experiment, target, self.watched, directory)
        if experiment.workload and experiment.workload[1].connects_as_application:
            self.observers.coordinators = [
                _with_nodes(s)
                for s in other_services
                if s.name in target.depends_on and s.kind == target.kind
            ]
        self.journeys = JourneyProcess(experiment, (target, *other_services), directory)
        self.pace = PaceWatch(experiment, directory)
        self.early_ends = early_ends.EarlyEnds(experiment, self.journeys, self.observers, self.metrics)
        self.load = LoadProcess(experiment, target, directory)

        self.injector = Injector(experiment, target, state, run_id, self.report.fault, permit_fault)
        self.injector.services = self.services
        self.injector.failed_starts.report = self.report.failed_start
        self.left_down = LeftDown(experiment, self.services, lambda: self.injector.windows)
        self.conductor = Conductor(
            experiment, (target, *other_services), directory, self.report, self.left_down
        )
        documents = [experiment.to_document(), *(service.to_dict() for service in other_services)]
        self.nodes = NodeWatch(
            self.services,
            directory,
            self.injector.active,
            documents,
            self.injector.waits_on,
            lambda: [*self.injector.injections(), *self.conductor.borders],
            obtained=self.journeys.secrets.within,
            others=other_services,
            permit_reading=permit_reading,
        )
        self.interventions = InterventionHandler(
            interventions, self.injector, self.report, experiment.recovery.timeout
        )
        self.alerts = AlertWatch(experiment.expect, self.services, self.report, permit_alert)
        self.interventions.on_alerts = self.alerts.receive
        self.has_webhook = interventions is not no_interventions

        self.redirects = Redirects(state, run_id, self.report)
        self.disks = DiskMover(state, run_id, self.report)
        self.whole_cluster = WholeCluster(state, experiment, self.report)
        self.redirects.on_calls = self.metrics.calls.record

        self.started_nodes: list[tuple[Node, Any]] = []  # nodes that their drivers started for this run
        self.reset_earlier: list[str] = []  # the services to which the previous run has closed connections
        self.links = SharedLinks(state)
        self.locks: list[IO[str]] = []  # see `lock_services`
        self.emitted_at = 0.0  # monotonic seconds of the last batch of events
        self.faults_began: int | None = None  # monotonic ns at which the fault phase began
        self.rolled_back_at = 0  # monotonic ns at which the last fault was over
        self.baseline: Baseline | None = None
        self.delayed_followers: dict[str, Follower] = {}  # the target's nodes that are late on purpose
        self.healthy_before_faults: set[str] = set()  # the target's nodes that passed their own checks

    def lock_services(self) -> None:
        """Locks the target and each service that gets a fault. Raises Refused if another run holds one.

        The locks are taken in the order of the names, so that one of two competing runs gets all its services.
        """
        services = sorted((one.name, one.environment) for one in (self.target, *self.other_victims))
        for name, environment in services:
            for path, is_shared in _locks_of(self.state, name, environment):
                lock = files.lock(path, self.run_id, shared=is_shared)
                if isinstance(lock, str):
                    raise Refused(f"{name} is in use by run {lock}.", "Wait until that run ends.")
                self.locks.append(lock)

    def unlock_services(self) -> None:
        """Releases the locks of this run's services, so that another run may use them."""
        for lock in self.locks:
            lock.close()

    def end_if_stopped(self) -> None:
        """Raises RunEnded if the run was aborted or halted. It first handles new notes, alerts and requests for more time."""
        reason = self.stop()  # only asks why the run must stop; "" means that it may go on
        self.interventions.handle_new()  # first, so that an alert which stops the run is recorded
        if reason:
            raise RunEnded(ending_of(reason), capitalize(reason))
        self.end_if_halted()

    def end_if_halted(self) -> None:
        """Raises RunEnded while *Halt all* is in force."""
        if halt := files.current_halt(self.state):
            raise RunEnded("halted", capitalize(str(halt)))

    def share_secrets(self) -> None:
        """Has the child processes mask the secrets of the nodes, which a service may repeat in its answers."""
        secrets = self.nodes.secrets()
        self.journeys.mask(secrets)
        for child in filter(None, (self.observers.prober, self.observers.load)):
            child.mask(secrets)

    def follow_nodes(self) -> None:
        """Passes new addresses of nodes to the child processes and the injector, and reports what has changed."""
        for service, texts in self.nodes.take_moves():
            refuse_forbidden(service.nodes)
            self.observers.follow(service)
            self.journeys.follow(service)
            self.injector.follow(service)  # so that a node means the same pod to its probe and its fault
            for text in texts:
                self.report.emit("note", level="info", text=text, service=service.name)
        for name, node, wanted in self.nodes.take_scalings():
            text = f"{node}: {'wanted again' if wanted else 'no longer wanted, its workload was scaled down'}"
            self.report.emit("note", level="info", text=text, node=node, service=name, wanted=wanted)
        self.report_node_changes()

    def report_node_changes(self) -> None:
        """Reports what happened to nodes, such as an exit. It is a warning if the node has had no fault."""
        for change in self.nodes.take_notes():
            self.left_down.note(change)
            level = "info" if change.node in self.injector.nodes_hit_in(change.service) else "warn"
            subject = {"node": change.node, "service": change.service}
            running = {} if change.running is None else {"running": change.running}
            self.report.emit("note", change.at, level=level, text=change.text, **subject, **running)

    def stop_and_clean_up(self, *, finished: bool = True) -> None:
        """Stops the child processes, reports their last measurements, and removes what the run has set up.

        Unless the run has `finished` normally, the child processes shorten their last reads.
        """

        def in_a_hurry() -> bool:
            return not finished or bool(self.stop() or files.current_halt(self.state))

        self.host.close()
        self.nodes.stop_watching()
        self.load.end()
        self.journeys.ask_to_stop(self.rolled_back_at)
        problems = self.observers.end(in_a_hurry)
        measured_until = now_ns()
        problems += self.journeys.end(in_a_hurry)
        self.nodes.close()
        for problem in problems:
            self.report.emit("note", level="error", text=problem)
        for problem in self.nodes.problems():
            self.report.emit("note", level="warn", text=problem)
        if self.report.started is not None:
            self.report_node_changes()
            self.metrics.end(measured_until)
            self.report.measurements(self.metrics, final=True)
        self.redirects.close()
        self.disks.close()
        self.links.close()
        for node, driver in self.started_nodes:
            driver.release(node)

    def close(self) -> None:
        """Frees all that the next run needs. This is also safe after `stop_and_clean_up`, or an unexpected error."""
        self.host.close()
        self.nodes.close()
        self.load.end()
        self.redirects.close()
        self.disks.close()
        self.unlock_services()


def _with_nodes(service: Target) -> Target:
    """Returns the service with the nodes that its driver finds now. An error names the service."""
    try:
        return drivers.find(backends.pin_service(service))
    except EngineError as error:
        error.args = (f"Can't find the nodes of {service.name}: {error}",)
        raise


def _bind_services(
    experiment: Experiment, involved: Sequence[Target], others: Sequence[Target]
) -> tuple[Experiment, list[Target]]:
    """Returns the experiment with all its journeys and the called services that its faults name, and all other services.

    The `involved` services have their nodes already. Others get theirs if a journey or a fault names them.
    """
    known = {service.name: service for service in (*experiment.targets, *others, *involved)}
    experiment = journeys.with_all_journeys(experiment, list(known.values()))
    named = {*experiment.journey_services, *destinations.called_services(experiment)}
    lacking_nodes = named - {service.name for service in involved}
    known |= {name: _with_nodes(known[name]) for name in lacking_nodes & known.keys()}
    all_but_target = [service for service in known.values() if service.name != experiment.target]
    return destinations.bind_services(experiment, known.values()), all_but_target
