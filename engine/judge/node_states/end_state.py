"""Finds out how a run left its nodes and its test data, also if it ended early."""

from collections.abc import Sequence

import numpy as np

from engine.faults import FaultTrait
from engine.formats.json_object import Json
from engine.judge.availability.node_recovery import LAST_FAILED, Lane
from engine.judge.recording import Recording
from engine.judge.result import FailedStart
from engine.judge.result_parts.end_result import (
    DOWN,
    FAILING,
    KEPT,
    LEFT,
    REMOVED,
    UNVERIFIED,
    UP,
    NodeAtEnd,
    WorkloadData,
)
from engine.records import samples
from engine.records.samples import Samples, Status
from engine.target import WORKER

GOOD = (Status.OK, Status.STANDBY)


def nodes(
    run: Recording, ending: str, exits: Sequence[Json], failed_starts: Sequence[FailedStart]
) -> tuple[NodeAtEnd, ...]:
    """Returns the last known state of each node. Checks go on while the workload ends, and count too."""
    found = {key: NodeAtEnd(*key, DOWN) for key in _not_started_again(run, exits, failed_starts)}
    sent = samples.load(run.directory / "samples.bin")
    sent = sent[sent["status"] != Status.OVERLOAD]
    first_probes = {lane.service: lane.probe for lane in reversed(run.lanes)}
    for lane in (lane for lane in run.lanes if lane.probe == first_probes[lane.service]):
        key = lane.service, lane.node_name
        checks = np.sort(sent[(sent["probe"] == lane.probe) & (sent["node"] == lane.node)], order="scheduled")
        state = _state(run, lane, checks, ending)
        if state == UP or (state and key not in found):
            found[key] = NodeAtEnd(*key, state, bool(np.isin(checks["status"], GOOD).any()))
    return tuple(node for key, node in found.items() if key not in run.unwanted)


def _not_started_again(
    run: Recording, exits: Sequence[Json], failed_starts: Sequence[FailedStart]
) -> list[tuple[str, str]]:
    """Returns the service and the name of each node that is down unless a later check has passed."""
    lasting = (fault for fault in run.faults if fault.state != "clean" and fault.has(FaultTrait.ABSENT))
    crashes = (end for end in exits if end["back_at"] is None and not (end["caused"] or end["worker"]))
    return [
        *((fault.service or run.target.name, node) for fault in lasting for node in fault.nodes),
        *((start.service, start.node) for start in failed_starts),
        *((end["service"], end["node"]) for end in crashes),
    ]


def _state(run: Recording, lane: Lane, checks: Samples, ending: str) -> str:
    """Returns a node's state by its last checks, or "" if they can't tell.

    A run that ended early gave a running node no time to recover.
    """
    if run.faults:
        checks = checks[checks["scheduled"] >= run.last_rollback]
    last = checks["status"][-LAST_FAILED:]
    if np.isin(last[-1:], GOOD).any():
        return UP
    if not _all_failed(last):
        return ""
    if last[-1] == Status.CONNECTION or run.experiment.steady_state[lane.probe].kind == WORKER:
        return DOWN
    # Later checks may fail only because the test data is being removed.
    in_run = checks["status"][checks["scheduled"] < run.end]
    return FAILING if ending == "finished" and _all_failed(in_run[-LAST_FAILED:]) else ""


def _all_failed(statuses: Samples) -> bool:
    return len(statuses) == LAST_FAILED and not np.isin(statuses, GOOD).any()


def workload_data(run: Recording) -> WorkloadData | None:
    """Returns whether the test data was kept, removed or left behind.

    Returns None if no workload has written anything, or if the run's release did not name its data.
    """
    noted = run.dataset
    if "name" not in noted:
        return None
    if noted.get("kept"):
        state = KEPT
    elif noted.get("removed"):
        state = REMOVED
    else:
        state = LEFT if noted.get("left") else UNVERIFIED
    earlier = tuple(noted.get("removed_earlier", ()))
    return WorkloadData(noted["name"], state, noted["command"], noted["has_record"], earlier)
