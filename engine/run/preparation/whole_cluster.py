"""Delays the next run of a store's assessment until the cluster is as whole as it was before the last fault.

A node can restart or resynchronize after its run has seen it recover, as when RabbitMQ heals a partition.
"""

import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from engine import state as files
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.formats.text import count, join
from engine.inspection import Health, checks
from engine.probes import View
from engine.run.preparation.state_files import file_name
from engine.run.reporter import Reporter
from engine.target import Target

REMEMBERED = 900.0  # seconds after a run, in which the next run expects the same roles
MIN_WAIT = 4.0  # seconds
POLL_INTERVAL = 0.25  # seconds


class Roles(NamedTuple):
    """How many nodes answer, how many of them are leaders, attached to a leader, or behind."""

    up: int
    leaders: int
    followers: int
    behind: int = 0

    @classmethod
    def of(cls, answers: Sequence[checks.Answer]) -> "Roles":
        """Counts the roles in the nodes' answers."""
        views = [answer.view for answer in answers if answer.view]
        leaders = sum(view.leader == view.me for view in views)
        followers = sum(view.leader != view.me and _is_attached(view) for view in views)
        behind = sum(bool(view.behind) for view in views)
        return cls(sum(answer.health is Health.UP for answer in answers), leaders, followers, behind)

    def match(self, before: "Roles") -> bool:
        """Returns whether as many nodes are up and attached as `before`. A single leader must still be single."""
        has_leader = self.leaders == 1 or before.leaders != 1
        are_attached = self.followers >= before.followers and self.behind <= before.behind
        return self.up >= before.up and has_leader and are_attached

    def describe_change(self, before: "Roles") -> str:
        """Describes how the roles differ from `before`, to follow the word "has". Without roles, counts nodes behind."""
        if before.leaders or before.followers:
            return f"{self}, but had {before}"
        return f"{count(self.behind, 'node')} behind, but had {before.behind or 'none'}"

    def __str__(self) -> str:
        return f"{count(self.leaders, 'leader')} and {count(self.followers, 'attached follower')}"


class WholeCluster:
    """Only a run that follows a fault of an assessment waits. An experiment that a user wrote never does."""

    def __init__(self, state: Path, experiment: Experiment, report: Reporter) -> None:
        self._folder, self._name = state / "roles", ""
        self._experiment, self._report = experiment, report
        self._before: Roles | None = None
        self._nodes: list[str] = []

    def wait(self, store: Target, end_if_stopped: Callable[[], None]) -> None:
        """Waits until the cluster has its roles from before the last fault, or else raises EngineError.

        Nodes that don't answer at all are left for the caller to report.
        """
        if not (self._experiment.exited and self._experiment.workload):
            return
        self._name = f"{file_name(store.name, store.environment)}.json"
        self._nodes = [node.address for node in store.nodes]
        answers = checks.ask_nodes(store)
        roles = self._before = Roles.of(answers)
        last = files.read(self._folder / self._name)
        if not last or last["nodes"] != self._nodes or time.time() - last["at"] > REMEMBERED:
            return
        before = Roles(*last["roles"])
        end = time.monotonic() + max(last["at"] + last["wait"] - time.time(), MIN_WAIT)
        if not roles.match(before):
            text = f"Waiting until all nodes of {store.name} are back"
            self._report.emit("note", level="info", text=text, activity=text)
            self._report.log.flush()
        while not roles.match(before) and time.monotonic() < end:
            end_if_stopped()
            time.sleep(POLL_INTERVAL)  # a starting node needs time between two checks
            answers = checks.ask_nodes(store)
            roles = self._before = Roles.of(answers)
        if roles.up >= before.up and not roles.match(before):
            problem = f"{store.name} has {roles.describe_change(before)} before the last fault."
            raise EngineError(problem, remedy_for_detached(store, answers))

    def remember(self, *, has_recovered: bool) -> None:
        """Saves the roles for the next run. That run waits for them unless this one has already waited in vain."""
        if self._before and self._experiment.faults:
            wait = self._experiment.recovery.timeout if has_recovered else 0.0
            last = {"nodes": self._nodes, "roles": list(self._before), "at": time.time(), "wait": wait}
            with suppress(OSError):  # the run notices a full disk by itself
                files.write(self._folder / self._name, last)


def _is_attached(view: View) -> bool:
    return bool(view.leader or view.follows) and not view.behind


def remedy_for_detached(store: Target, answers: Sequence[checks.Answer]) -> str:
    """Returns advice to repair the nodes that neither lead nor follow, with the reasons that they give."""
    has_roles = any(_is_attached(answer.view) for answer in answers if answer.view)
    detached = [
        f"{node.name} ({answer.view.behind or 'it follows no leader'})"
        for node, answer in zip(store.nodes, answers, strict=True)
        if answer.view and not _is_attached(answer.view) and (has_roles or answer.view.behind)
    ]
    return f"Repair {join(detached) if detached else 'the cluster'}, and try again."
