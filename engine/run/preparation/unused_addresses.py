"""Workers with an invented address, as files have them that were written while each node needed one."""

from contextlib import suppress
from dataclasses import replace

from engine import drivers, inspection
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.target import Node, Target, kind_of


def drop_invented_addresses(experiment: Experiment, target: Target) -> Target:
    """Removes the addresses of nodes that run but don't answer, if the experiment accepts no answer at all."""
    own = [state for state in experiment.steady_state if not state.service]
    indifferent = all(
        state.kind == "tcp" and not state.tolerance.broken({"availability": 0.0}) for state in own
    )
    if target.kind != "tcp" or target.selector or not indifferent:
        return target
    nodes = tuple(
        replace(node, address="") if seen.health is inspection.Health.DOWN and _is_running(node) else node
        for node, seen in zip(target.nodes, inspection.check(target).nodes, strict=True)
    )
    return replace(target, nodes=nodes, kind=kind_of(nodes, target.kind))


def _is_running(node: Node) -> bool:
    with suppress(EngineError):
        driver = None if node.upstream else drivers.control(node)
        return driver is not None and not driver.why_not_running(node)
    return False
