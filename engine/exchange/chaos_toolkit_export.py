"""Writes experiments for Chaos Toolkit. Its activities call the engine, which rolls back whatever becomes of them."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from engine import ROOT
from engine.errors import BadInput, Problem
from engine.exchange.chaos_toolkit import OF_EXPERIMENT
from engine.exchange.parts import Part
from engine.experiment import Experiment, destinations
from engine.experiment.plan import problems_of
from engine.formats import document
from engine.formats.json_object import Json
from engine.formats.text import capitalize, join
from engine.target import Target


def export(experiment: Experiment, target: Target, watched: Sequence[Target], state: Path) -> Json:
    """Returns the experiment for `chaos run` on this host. Raises BadInput if it can't run on `target`.

    It holds the whole document, so that it can be imported again as it was. `watched` are all other services that it names.
    """
    complete = replace(experiment, targets=(target, *watched))
    if problems := problems_of(complete, target):
        raise BadInput(problems)
    services = join([target.name, *experiment.fault_services])
    return {
        "version": "1.0.0",
        "title": experiment.name,
        "description": f"Exported from chaosboard. Injects faults into {services} and checks the expectations.",
        "tags": ["chaosboard"],
        "configuration": {
            "chaosboard": {"type": "env", "key": "CHAOSBOARD_ROOT", "default": str(ROOT)},
            "state": {"type": "env", "key": "CHAOSBOARD_STATE", "default": str(state)},
            "experiment": document.dump(complete.to_document()),
        },
        "steady-state-hypothesis": {
            "title": f"{target.name} is in steady state, and recovers as expected",
            "probes": [
                {
                    "type": "probe",
                    "name": "expectations",
                    "tolerance": 0,
                    "provider": _engine_provider("verify"),
                }
            ],
        },
        "method": [
            {
                "type": "action",
                "name": _describe_faults(complete, target),
                "provider": _engine_provider("inject"),
            }
        ],
        "rollbacks": [
            {"type": "action", "name": "Roll back all faults", "provider": _engine_provider("rollback")}
        ],
    }


def original(data: Json) -> str:
    """Returns the YAML of the chaosboard experiment inside a file that `export` wrote, or else ""."""
    configuration = data.get("configuration")
    held = configuration.get("experiment") if isinstance(configuration, dict) else None
    return held if isinstance(held, str) and "chaosboard" in str(data.get("tags")) else ""


def additions(experiment: Part) -> list[Problem]:
    """Returns a note for each thing that was added to a file that `export` wrote."""
    experiment.skip("title", "configuration.chaosboard", "configuration.state", "configuration.experiment")
    experiment.skip(*OF_EXPERIMENT)
    for section in (
        experiment["steady-state-hypothesis"]["probes"],
        experiment["method"],
        experiment["rollbacks"],
    ):
        for activity in section.items():
            if "${experiment}" in str(activity["provider"]["arguments"].value):
                activity.skip("type", "name", "tolerance", "provider")
    return experiment.rest()


def _describe_faults(experiment: Experiment, target: Target) -> str:
    lines = [capitalize(step.announced(target)) for step in destinations.bind_services(experiment).faults]
    return "; ".join(lines) or "No faults"


def _engine_provider(activity: str) -> Json:
    """Returns a provider that runs the engine as a process, so Chaos Toolkit needs no module of chaosboard.

    With -P, Python ignores an `engine` in the current directory.
    """
    engine = ["PYTHONPATH=${chaosboard}", sys.executable, "-P", "-m", "engine", "chaostoolkit"]
    return {
        "type": "process",
        "path": "env",
        "arguments": [*engine, activity, "${experiment}", "--state", "${state}"],
    }
