"""What worked before the first fault, and what of that does not work now."""

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np

from engine.errors import EngineError
from engine.experiment import Experiment
from engine.judge.availability.node_recovery import Lane, expected_to_work, lanes, working_lanes
from engine.judge.availability.workload_flow import ENOUGH, Usual, flows, usual_flows
from engine.judge.clusters.leadership import leaders, strays
from engine.judge.result import LeaderView
from engine.records import catch_up, samples
from engine.records.samples import LineTail, Samples, Tail
from engine.runtime.clock import NS, now_ns
from engine.target import Target


class Baseline:
    """Taken when the baseline ends, from the files of the run. `began` is when it began, in monotonic ns."""

    def __init__(
        self, experiment: Experiment, services: Sequence[Target], directory: Path, began: int
    ) -> None:
        self._stable = int(experiment.recovery.stable * NS)
        self._op_file, self._error_file = (
            Tail(directory / "ops.bin"),
            LineTail(directory / "ops-strings.jsonl"),
        )
        self._view_file = LineTail(directory / "leaders.jsonl")
        self._ops: Samples = self._op_file.read()
        self._errors: list[str] = ["", *self._error_file.read()]
        self._views: dict[str, LeaderView] = {}  # the latest of each node
        self._roles_changed_at = 0  # monotonic ns
        is_as_application = experiment.workload and experiment.workload[1].connects_as_application
        # A balancer may send requests to a former leader for some seconds after its demotion.
        self._roles_stable = self._stable if is_as_application and len(services) > 1 else 0
        self._leaders = len(self._leaders_now())
        self._views_before = list(self._views.values())
        self._target = services[0].name
        self._catch_up_file = LineTail(directory / catch_up.FILE)
        self._catch_up_states: dict[str, catch_up.NodeState] = {}
        self._behind_before = self._nodes_behind()
        checks = samples.load(directory / "samples.bin")
        before = checks[checks["scheduled"] >= began]
        self.lanes: list[Lane] = expected_to_work(lanes(experiment, services), before)
        self._usual: dict[str, Usual] = {}
        if experiment.workload:
            found = flows(self._ops, self._errors)
            self._usual = usual_flows(found, began, now_ns(), experiment.workload[1].rate)

    def refuse_failing_workload(self) -> None:
        """Raises EngineError with the server's error where all writes or all reads failed."""
        for kind, usual in self._usual.items():
            if usual.never_worked:
                flow = flows(self._ops, self._errors)[kind]
                raise EngineError(
                    f"All {kind} failed in the baseline: {self._errors[flow.error[~flow.good][-1]].rstrip('.')}.",
                    "Fix the service or the workload.",
                )

    def is_matched(self, checks: Samples, since: int, unwanted: Mapping[str, set[str]]) -> bool:
        """Returns whether the nodes, the leaders and the workload are as before the faults.

        `checks` are the latest ones, and `since` is when the last rollback ended, in monotonic ns. `unwanted` are
        the nodes of each service that were scaled away.
        """
        wanted = [lane for lane in self.lanes if lane.node_name not in unwanted.get(lane.service, ())]
        if self._nodes_behind().difference(self._behind_before, unwanted.get(self._target, ())):
            return False
        return (
            self._has_same_roles() and working_lanes(wanted, checks) == wanted and self._workload_works(since)
        )

    def _nodes_behind(self) -> set[str]:
        self._catch_up_states |= {line["node"]: line for line in self._catch_up_file.read()}
        return {node for node, state in self._catch_up_states.items() if state["behind"]}

    def _has_same_roles(self) -> bool:
        if not self._leaders:
            return True
        if len(self._leaders_now()) != self._leaders or strays(self._views_before, self._views.values()):
            return False
        return now_ns() - self._roles_changed_at >= self._roles_stable

    def _leaders_now(self) -> list[str]:
        for line in self._view_file.read():
            before = leaders(self._views.values(), 0.0)
            self._views[line["node"]] = LeaderView.from_dict({**line, "at": 0.0})
            if leaders(self._views.values(), 0.0) != before:
                self._roles_changed_at = line["time"]
        return leaders(self._views.values(), 0.0)

    def _workload_works(self, since: int) -> bool:
        if not self._usual:
            return True
        ops = np.concatenate((self._ops, self._op_file.read()))
        self._errors += self._error_file.read()
        now = now_ns()
        oldest = now - max(self._stable, *(ENOUGH * usual.spacing for usual in self._usual.values()))
        self._ops = ops[ops["scheduled"] + ops["latency"] >= oldest]
        found = flows(self._ops, self._errors)
        writes = self._usual["writes"]
        if not (writes.never_worked or found["writes"].between(now - writes.shortest_pause, now).good.any()):
            return False  # writes that hang have not failed yet
        return all(
            usual.never_worked or usual.is_matched_by(usual.latest(found[kind], since, now, self._stable))
            for kind, usual in self._usual.items()
        )
