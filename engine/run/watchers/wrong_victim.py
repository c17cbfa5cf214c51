"""Notices that a kill or freeze has missed the server at a node's address, which went on answering its checks."""

from collections.abc import Sequence
from pathlib import Path

from engine.experiment import Experiment
from engine.formats.text import join
from engine.judge.availability.node_recovery import Lane
from engine.judge.availability.readings import node_readings
from engine.probes import Probe
from engine.records.causes import Cause, Reason
from engine.records.samples import Tail
from engine.run.injection.window import FaultWindow
from engine.target import Node

MIN_ANSWERS = 2  # good checks that must begin and end while the victim is down


class WrongVictims:
    """Compares what the drivers saw of their victims with the run's own checks. `lanes` worked in the baseline."""

    def __init__(self, directory: Path, experiment: Experiment, lanes: Sequence[Lane]) -> None:
        self._samples = directory / "samples.bin"
        self._probes = [state.probe for state in experiment.steady_state]
        self._lanes = lanes

    def why_not_tested(self, window: FaultWindow, service: str) -> str:
        """Returns which addresses answered all checks while their victim was down, or ""."""
        spans = {sampler.node: sampler.absent for sampler in window.samplers if sampler.absent}
        if not spans:
            return ""
        checks, answering = Tail(self._samples).read(), set()
        nodes = {piece.node.name: piece.node for piece in window.selection.pieces}
        for lane in self._lanes:
            if lane.service != service or lane.node_name not in spans:
                continue
            node, (start, end) = nodes[lane.node_name], spans[lane.node_name]
            readings = node_readings(checks, lane.node, lane.probe)
            during = readings.good[(readings.scheduled >= start) & (readings.completed <= end)]
            if _asks_server(self._probes[lane.probe], node) and len(during) >= MIN_ANSWERS and during.all():
                answering.add(node.own_address)
        if not answering:
            return ""
        why = f"{join(sorted(answering))} still answered, so the driver controls another server"
        return Reason(why, Cause.NEVER_ACTIVE)


def _asks_server(probe: Probe, node: Node) -> bool:
    """Returns whether only the server at the node's address can pass the check. A health port may be a sidecar's."""
    return probe.needs_port and probe.per_node and not (node.portless or node.connection.port)
