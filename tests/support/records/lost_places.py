"""The result of a step that loses a zone or a host, built without a run."""

from dataclasses import replace

from engine.assessment import Plan, Step, paths
from engine.judge.result import Result
from tests.support.records import assessed


def result(plan: Plan, step: Step, taken: assessed.Taken) -> Result:
    """Each service has its own fault, and the journeys take them all alike."""
    assert step.lost_place
    one = assessed.result(step, [taken])
    whole = replace(one.faults[0], needed_rollback=bool(taken.failing) and taken.until is None)
    faults = []
    for number, (_, _, name) in enumerate(step.endings):
        placed = paths.service(plan, name).places
        nodes = tuple(node for node, words in placed.items() if step.lost_place.word in words)
        service = "" if name == step.service else name
        faults.append(replace(whole, id=f"f{number}", nodes=nodes, service=service))
    journeys = (
        replace(each, faults=tuple(replace(each.faults[0], fault=fault.id) for fault in faults))
        for each in one.journeys
    )
    return replace(one, faults=tuple(faults), journeys=tuple(journeys))
