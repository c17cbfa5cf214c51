"""Converts a stored run into the record in which the assessment's rules look for findings."""

from dataclasses import replace

from apps.accounts.visibility import everything
from apps.runs.models import Run
from apps.runs.results.stored import UNREADABLE, log, result_of
from apps.targets.services import complete
from engine.assessment.runs import RunRecord
from engine.experiment import Experiment
from engine.state import read
from engine.target import Target


def record_of(run: Run) -> RunRecord | None:
    """Returns the run's result, experiment and services, or None if the run has no readable result.

    The record names the services of all teams, so the caller must hide those that the reader may not see.
    A service that is missing from the run's files on this host is taken from the database as it is now.
    """
    with everything():
        if not (run.done and run.result):
            return None
        try:
            as_run = read(run.directory / "experiment.json")
            experiment = Experiment.from_dict(as_run) if as_run else run.version.to_engine()
            recorded = [run.target_document, *(read(run.directory / "watched.json") or ())]
            services = [Target.from_dict(document) for document in recorded]
            names = {each.name for each in services}
            missing = [each["key"] for each in run.involved or () if each["name"] not in names]
            services += [row.to_engine() for row in complete().filter(pk__in=missing)]
            result = replace(result_of(run), target=services[0].name)
            return RunRecord(str(run.pk), result, experiment, services, str(run.version.experiment_id))
        except UNREADABLE as error:
            log.warning("Can't apply the rules to run %s: %r", run.pk, error)
            return None
