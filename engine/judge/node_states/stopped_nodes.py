"""The nodes without a fault that worked before the faults, and don't at the end of the run."""

from collections.abc import Sequence

import numpy as np

from engine.experiment import dependents
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.availability.node_recovery import LAST_FAILED, Lane, down_lanes
from engine.judge.recording import Recording
from engine.judge.result import Stopped
from engine.records.samples import Samples, Status
from engine.runtime.clock import NS
from engine.target import WORKER


def services(run: Recording, exits: Sequence[Json]) -> list[Stopped]:
    """Returns the services with nodes that are down at the end without having had a fault, crashes first.

    It leaves out a service that only fails because one that it depends on is down.
    """
    down = _lanes_down_at_end(run)
    every = (run.target, *run.watched)
    all_down = {lane.service for lane in down}
    in_front = {name for service in all_down for name in dependents(service, every)}
    in_front -= {name for name in all_down if all_down <= {name, *dependents(name, every)}}  # as in a cycle
    first_probes = {lane.service: lane.probe for lane in reversed(run.lanes)} | {"": 0}
    hit = {(first_probes.get(fault.service), node) for fault in run.faults for node in fault.nodes}
    found = []
    for service in every:
        # `node_recovery` judges the nodes that had a fault.
        own = [n for n in down if n.service == service.name and (n.probe, n.node_name) not in hit]
        crashed = [lane for lane in own if _has_crashed(run, lane, exits)]
        if crashed or (own and (service.name not in in_front or any(_is_gone(run, lane) for lane in own))):
            found.append(_describe_stopped(run, crashed or own, len(service.nodes), crashed=bool(crashed)))
    return sorted(found, key=lambda stopped: not stopped.crashed)


def _lanes_down_at_end(run: Recording) -> list[Lane]:
    before = run.samples[run.samples["scheduled"] + run.samples["latency"] < run.first_injection]
    wanted = [lane for lane in run.lanes if (lane.service, lane.node_name) not in run.unwanted]
    last = np.concatenate([before[:0], *(_last_checks(run, lane) for lane in wanted)])
    return down_lanes(wanted, before, last, recovered=run.recovered)


def _last_checks(run: Recording, lane: Lane) -> Samples:
    """Returns one probe's checks of one node in the run's last seconds, enough to judge by."""
    every = run.experiment.steady_state[lane.probe].every
    since = run.end - int(max(run.experiment.recovery.stable, (LAST_FAILED + 0.5) * every) * NS)
    checks = run.samples[(run.samples["probe"] == lane.probe) & (run.samples["node"] == lane.node)]
    return np.sort(checks[checks["scheduled"] >= max(since, run.last_rollback)], order="scheduled")


def _is_gone(run: Recording, lane: Lane) -> bool:
    """Returns whether the node refuses connections or does not run, which no dependency can explain."""
    is_worker = run.experiment.steady_state[lane.probe].kind == WORKER
    return is_worker or bool(_last_checks(run, lane)["status"][-1] == Status.CONNECTION)


def _has_crashed(run: Recording, lane: Lane, exits: Sequence[Json]) -> bool:
    """Returns whether the node exited with an error that no fault caused on purpose, and is still down.

    The server may be the child of a program that lives on, such as nodemon: then its port must be closed.
    """
    own = (
        end
        for end in exits
        if (end["service"], end["node"]) == (lane.service, lane.node_name)
        and run.ns(end["at"]) >= run.first_injection
        and not end["caused"]
        and end["status"] != 0
    )
    return any((not end["worker"] and end["back_at"] is None) or _is_gone(run, lane) for end in own)


def _describe_stopped(run: Recording, lanes: Sequence[Lane], size: int, *, crashed: bool) -> Stopped:
    service, nodes = lanes[0].service, tuple(dict.fromkeys(lane.node_name for lane in lanes))
    names = (service,) if len(nodes) == size else nodes
    has, fails = ("has", "fails its") if len(names) == 1 else ("have", "fail their")
    if crashed:
        what = f"crashed, and {has} not come back"
    elif any(_is_gone(run, lane) for lane in lanes):
        what = f"stopped, and {has} not come back"
    else:
        what = f"still {fails} checks after the rollback"
    return Stopped(service, nodes, crashed, f"{text.join(names)} {what}")
