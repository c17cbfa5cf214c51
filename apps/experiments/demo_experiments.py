"""Finds the experiments that need a service of the demo."""

from apps.accounts.visibility import everything
from apps.experiments.models import Experiment
from apps.targets.models import Target
from apps.targets.names import keys_in
from engine.errors import BadInput
from engine.experiment import destinations


def needs_stopped_demo(experiment: Experiment) -> bool:
    stopped = set(Target._base_manager.filter(demo=Target.Demo.OFF).values_list("pk", flat=True))
    if not stopped:
        return False
    with everything():
        keys = keys_in(
            experiment.target.environment.name, [experiment.target.name, *_other_services(experiment)]
        )
    return not stopped.isdisjoint(keys.values())


def _other_services(experiment: Experiment) -> list[str]:
    if not (version := experiment.current):
        return []
    try:
        definition = version.to_engine()
    except BadInput:  # starting a run reports what is wrong with the document
        return []
    return [*definition.watched, *definition.journey_services, *destinations.called_services(definition)]
