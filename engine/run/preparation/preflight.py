"""The steps with which a run checks its services and sets them up, before it measures the baseline."""

import time
from functools import partial

from engine import drivers
from engine import state as files
from engine.errors import Refused
from engine.experiment import destinations
from engine.formats.text import seconds
from engine.host.process_tracking import host_snapshot
from engine.inspection import follower_kinds
from engine.inspection.checks import TIMEOUT, NodeSeen, unreachable
from engine.inspection.dependencies import failover
from engine.probes import Probe
from engine.run.preparation import exited_nodes, own_resets, refusals, settings_record
from engine.run.preparation.parts import RunParts
from engine.run.preparation.versions import describe_versions, versions
from engine.run.summary import summary
from engine.run.watchers.balance_watch import why_not_readable
from engine.runtime.clock import now_ns
from engine.target import WORKER, Target
from engine.undo import foreign, warden

REJOIN_TIMEOUT = 60.0  # seconds for a node to answer after a restart before the baseline
RETRY_INTERVAL = 0.1  # seconds between two checks of a node that is starting


def announce(run: RunParts) -> None:
    """Writes the experiment and its services to the run's directory, and emits the first event."""
    files.write(run.directory / "experiment.json", run.experiment.to_document())
    files.write(run.directory / "target.json", run.target.to_dict())
    if run.watched:
        files.write(run.directory / "watched.json", [service.to_dict() for service in run.watched])
    now, seed = run.report.anchor.iso(now_ns()), run.injector.seed
    run.report.emit(
        "run",
        **summary(
            run.experiment, run.services, run.plan, started_at=now, width=run.chart_interval, seed=seed
        ),
    )


def check_experiment(run: RunParts) -> None:
    """Warns of expensive checks. Raises Refused if the experiment lacks something, or a fault is not permitted."""
    for check in run.expensive_checks:
        run.report.emit(
            "note", level="warn", text=check.text, service=check.service, check_interval=check.every
        )
    run.load.refuse_missing()
    run.alerts.start(has_webhook=run.has_webhook)
    if run.experiment.fails_each_call and not run.experiment.journeys:
        raise Refused(
            "Can't test each call in turn: the experiment has no journey.",
            "Add a journey, or remove `each`.",
        )
    for service in (run.target, *run.other_victims):
        run.injector.ask_permission(service)


def prepare_nodes(run: RunParts) -> None:
    """Starts the nodes that exist only for this run, and opens the proxies (links) that inject faults into a node's traffic."""
    nodes = (node for service in (run.target, *run.other_victims) for node in service.nodes)
    for node in (*destinations.link_nodes(run.experiment), *nodes):
        for name, driver in drivers.drivers_of(node):
            if name == "link":
                run.links.open(node, driver)
            elif driver.prepare(node):
                run.started_nodes.append((node, driver))


def handle_exited_nodes(run: RunParts) -> None:
    """Applies the experiment's option `exited`, with which an assessment can restart nodes that have crashed.

    With any value, it saves how each node is started. With `start`, it first starts the target's nodes that have exited.
    """
    if run.experiment.exited == "start":
        failed = partial(run.injector.failed_starts.add, run.target.name, after="its exit")
        for text in exited_nodes.start_exited(run.state, run.target, run.end_if_stopped, failed):
            run.report.emit("note", level="info", text=text)
        run.target = run.injector.target = run.observers.target = drivers.follow(run.target)
    if run.experiment.exited:
        exited_nodes.remember(run.state, (run.target, *run.watched))


def report_exited_nodes(run: RunParts) -> None:
    """Reports the nodes that are not running, so that an assessment can start them before its next run."""
    for service, node in exited_nodes.find_exited(run.services):
        text = f"{node} is not running"
        run.report.emit("note", level="warn", text=text, node=node, service=service, running=False)


def wait_until_reachable(run: RunParts, usual_timeout: float, settle_timeout: float) -> None:
    """Waits until all nodes answer, and each service's entry address, such as a load balancer. Raises EngineError if not.

    They get `settle_timeout` seconds if nodes or links were just started or reset, and otherwise `usual_timeout`.
    """
    may_settle = run.started_nodes or run.links.opened or run.reset_earlier
    end = time.monotonic() + (settle_timeout if may_settle else usual_timeout)
    for service in (run.target, *run.watched):
        name = "" if service is run.target else service.name  # the target's probes name no service
        states = [state for state in run.experiment.steady_state if state.service == name]
        has_only_workers = all(state.kind == WORKER for state in run.experiment.steady_state)
        probe = next(
            (state.probe for state in states if state.kind == service.kind or has_only_workers), None
        )
        timeout = max([service.connection.timeout or TIMEOUT, *(state.timeout for state in states)])
        check = partial(_still_unreachable, service, timeout, probe, end)
        if missing := run.pace.wait_for_quota(check, run.end_if_stopped):
            raise refusals.out_of_reach(service, missing)
        entry_probe = next((state.probe for state in states if state.entry), None)
        if entry_probe and (missing := _still_unreachable(service.for_clients(), timeout, entry_probe, end)):
            raise refusals.entry_out_of_reach(service, missing[0])


def _still_unreachable(service: Target, timeout: float, probe: Probe | None, end: float) -> list[NodeSeen]:
    """Checks the nodes until all answer or `end` (monotonic seconds) has passed. Returns those that don't answer.

    A node always gets a second check, since the first one may spend its time on loading the probe's library.
    """
    is_first = True
    while (missing := unreachable(service, timeout, probe, with_faults=False)) and (
        is_first or time.monotonic() <= end
    ):
        is_first = False
        time.sleep(RETRY_INTERVAL)  # a starting node needs time between two checks
    return missing


@host_snapshot.taken()
def inspect_target(run: RunParts) -> None:
    """Records the target's versions, its failover time and its replicas that lag on purpose.

    Raises Refused if a dry run shows that a fault can't be injected on its nodes.
    """
    found = versions(run.target)
    run.report.emit("fact", name="versions", value=found.to_dict(), text=describe_versions(found))
    for step in run.experiment.faults:  # now, so that none is refused in the middle of the run
        step.rehearse(run.target)
    _report_failover(run)
    has_workload_on_cluster = run.experiment.workload and len(run.target.nodes) > 1
    if has_workload_on_cluster:
        run.delayed_followers = follower_kinds.delayed_followers(run.target)


def _report_failover(run: RunParts) -> None:
    """Records how long a failover may take, so that the analysis can tell a missing one from too short a fault."""
    if not run.experiment.workload or len(run.target.nodes) < 2:
        return
    # The failover time may depend on whether the leader is cut off or down. The longest time counts.
    cut_off_cases = {step.fault.breaks == "Network" for step in run.experiment.faults}
    found = (failover.known_failover(run.target, is_cut_off=case) for case in cut_off_cases)
    if known := max(filter(None, found), default=None):
        text = (
            f"a failover may take {seconds(known.seconds)}"
            if known.seconds
            else "no failover manager was recognized"
        )
        run.report.emit("fact", name="failover", value=known._asdict(), text=text)


def set_up_faults(run: RunParts) -> list[str]:
    """Starts the rollback watchdog, and sets up the disks, proxies and actors that the faults need.

    Returns the names of the services whose connections were reset by that.
    """
    warden.ensure(run.state)
    for step in run.experiment.faults:
        foreign.require(run.state, step.kind, (step.victim or run.target).kind)
    run.disks.open(run.experiment, run.target, run.plan.duration, partial(_wait_for_restart, run))
    # The settings are read only now, since the restart on another disk may change them.
    settings_record.record(run.directory, run.experiment, run.target, run.watched)
    run.redirects.open(run.experiment, run.target, run.plan.duration)
    run.injector.standby.load(run.injector, run.end_if_stopped)
    reset = run.disks.restarted + run.redirects.reset
    own_resets.remember(run.state, run.services, reset)
    return reset


def _wait_for_restart(run: RunParts, service: Target) -> None:
    """Waits until all nodes answer again after one was restarted on a test disk, so that the next node may be moved."""
    end = time.monotonic() + REJOIN_TIMEOUT
    timeout = service.connection.timeout or TIMEOUT
    while missing := unreachable(service, timeout, probe=None, with_faults=False):
        run.end_if_stopped()
        if time.monotonic() > end:
            raise refusals.out_of_reach(service, missing)
        time.sleep(RETRY_INTERVAL)  # a starting node needs time between two checks
    run.end_if_stopped()


def start_measuring(run: RunParts, reset: list[str]) -> None:
    """Starts the journeys, the prober, the workload and the watch of the nodes, and waits until they are ready.

    `reset` names the services whose connections this run has reset, so that the first requests may fail.
    """
    run.nodes.read_secrets()
    reset_services = list(dict.fromkeys(reset + run.reset_earlier))
    run.journeys.start(run.state, run.run_id, reset_services)
    run.share_secrets()
    adapts_load_to_capacity = (pace := run.experiment.pace) and (pace.measure or pace.max_rate)
    if adapts_load_to_capacity:
        run.journeys.wait_until_ready(run.end_if_stopped)  # checks would take some of the capacity
    run.observers.start(run.state, run.run_id, run.nodes.secrets())
    run.journeys.wait_until_ready(run.end_if_stopped)
    if text := own_resets.describe_failed_passes(run.directory):
        run.report.emit("note", level="warn", text=text)
    run.nodes.start()
    for service in (run.target, *run.watched):
        if service.connection.statistics and (why := why_not_readable(service.connection)):
            run.report.emit("note", level="warn", text=f"Can't read the statistics of {service.name}: {why}")
    run.left_down.find_supervisors()
