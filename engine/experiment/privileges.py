"""What an experiment has chaosboard do with its own rights: run programs and functions, read secrets."""

from engine.experiment import Experiment
from engine.parameters import Privilege, privileges
from engine.target.connection import Connection


def privileges_needed(experiment: Experiment) -> list[Privilege]:
    """Returns each privilege with its place, such as `faults.0.exec.command`. Faults are numbered by time."""
    taken = privileges(Connection().over(experiment.connection), "connection")
    for i, step in enumerate(experiment.faults):
        taken += privileges(step.fault, f"faults.{i}.{step.kind}")
    for i, state in enumerate(experiment.steady_state):
        taken += privileges(state.probe, f"steady_state.{i}.probe.{state.kind}")
    if experiment.workload:
        name, workload = experiment.workload
        taken += privileges(workload, f"workload.{name}")
    if experiment.load:
        taken += privileges(experiment.load, "load")
    for i, journey in enumerate(experiment.journeys):
        taken += journey.privileges(f"journeys.{i}")
    return taken
