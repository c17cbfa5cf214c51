"""`python -m engine chaostoolkit`: the activities of an experiment that was exported to Chaos Toolkit.

Each is a process of its own. What they have in common is the `chaos run` that started them: its process names the run.
"""

import os
import tempfile
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil

from engine import state as files
from engine import undo
from engine.experiment import Expect, Experiment, Recovery, Watch, load
from engine.formats.text import display_word, verdict_line
from engine.judge.result import Result, with_reason
from engine.records.verdict import Verdict

STEADY_SECONDS = 2.0  # for which the steady state is measured before the first fault


def arguments(parser: Any) -> None:
    parser.add_argument("activity", choices=sorted(ACTIVITIES))
    parser.add_argument("experiment", help="the YAML itself")
    parser.set_defaults(do=_perform)


def _perform(options: Any) -> int:
    caller = psutil.Process(os.getppid())
    run_id = f"chaostoolkit-{caller.pid}-{caller.create_time():.0f}"
    experiment = Experiment.from_dict(*load(options.experiment))
    status: int = ACTIVITIES[options.activity](experiment, options.state.absolute(), run_id)
    return status


def verify(experiment: Experiment, state: Path, run_id: str) -> int:
    """Checks the steady state before the faults, or reports the run's verdict after them. Returns the exit status."""
    for directory in (state / "runs").glob(f"{run_id}-*"):
        if not (directory / "result.json").exists():
            print("The run has no result. Its process ended early.")
            return Verdict.UNKNOWN.exit_status
        return _print_verdict(Result.from_dict(files.read(directory / "result.json")))
    steady = replace(
        experiment,
        faults=(),
        workload=None,
        abort_when=(),
        expect=Expect(),
        watch=experiment.watch and tuple(Watch(watch.service) for watch in experiment.watch),
        baseline=STEADY_SECONDS,
        recovery=Recovery(timeout=10.0, stable=1.0),
    )
    return _print_verdict(_run(steady, state, f"steady-{run_id}"))


def inject(experiment: Experiment, state: Path, run_id: str) -> int:
    return _print_verdict(_run(experiment, state, run_id))


def rollback(experiment: Experiment, state: Path, run_id: str) -> int:
    """Rolls back what is left, as after an interrupted run."""
    healed = undo.heal_all(state, run=run_id)
    for each in healed:
        print(f"{each.record.line}: {display_word(each.state)}, {each.text}")
    return 0 if all(each.state == "clean" for each in healed) else 1


ACTIVITIES = {"verify": verify, "inject": inject, "rollback": rollback}


def _run(experiment: Experiment, state: Path, run_id: str) -> Result:
    from engine.run.runner import run

    target = next(t for t in experiment.targets if t.name == experiment.target)
    (state / "runs").mkdir(parents=True, exist_ok=True)
    directory = Path(tempfile.mkdtemp(prefix=f"{run_id}-", dir=state / "runs"))
    return run(
        experiment,
        target,
        directory=directory,
        state=state,
        emit=lambda events: None,
        stop=str,
        run_id=run_id,
    )


def _print_verdict(result: Result) -> int:
    """Prints the result's verdict, and returns its exit status."""
    print(verdict_line(result.verdict, with_reason(result.headline, result.ending_reason)))
    return result.verdict.exit_status
