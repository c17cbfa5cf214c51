"""Searches for the weakest point: each tick starts the next run of those whose last run is over."""

import secrets
from dataclasses import replace
from functools import partial

from django.db import transaction
from django.urls import reverse

from apps.audit.origin import acting
from apps.experiments import following, other_services, outgoing
from apps.experiments.models import Experiment, ExperimentVersion
from apps.experiments.services import free_name, save_experiment
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.rights import By
from apps.runs.models import Run
from apps.runs.services import abort, request_run
from apps.searches.models import Search
from apps.targets import guard_rails
from apps.targets.hidden import as_team_of
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.experiment import Experiment as Definition
from engine.experiment.plan import problems_of
from engine.experiment.search import (
    Schedule,
    Try,
    conclusion,
    in_words,
    next_schedule,
    verdict_of,
    weakest,
    why_not_searchable,
)
from engine.records.verdict import Verdict
from engine.target import Target

MAX_RUNS = 100
MAX_FAILURES = 3  # runs in a row that could not be made

State = Search.State
ENDINGS = {Verdict.VIOLATED: State.FOUND, Verdict.HELD: State.NOTHING, Verdict.UNKNOWN: State.UNKNOWN}


def begin(experiment: Experiment, *, by: By, runs: object = 20, seed: str = "") -> Search:
    """Starts a search among the faults of the experiment. Raises BadInput or Refused."""
    if not str(runs).isdecimal() or not 1 <= int(str(runs)) <= MAX_RUNS:
        raise BadInput([Problem("runs", f"Enter a number from 1 to {MAX_RUNS}.")])
    version, environment = following.follow_names(experiment), experiment.target.environment
    if version is None or not version.document.get("faults"):
        raise Refused(
            f"{experiment.name} has no faults to choose from.", "Add faults to the experiment first."
        )
    if why := why_not_searchable(version.to_engine().faults):
        raise Refused(why)
    other_services.check_other_services(version, experiment.target)
    if environment.confirmation:
        raise Refused(
            f"Each run in {environment} needs a confirmation, so a search can't start runs there.",
            "Search in another environment.",
        )
    seed = version.document.get("seed") or seed or secrets.token_hex(4)
    name = free_name(f"Weakest point of {experiment.name}"[:190], experiment.target)
    with transaction.atomic():
        own = save_experiment(
            {**version.document, "name": name, "seed": seed},
            by=by,
            environment=environment.name,
            is_test=False,
        )
        search = Search.objects.create(experiment=own, seed=seed, max_runs=int(str(runs)), created_by=str(by))
        _advance(search)
    return search


def stop(search: Search, by: str) -> None:
    """Ends the search and its run."""
    if _end(search, State.STOPPED, f"Stopped by {by}."):
        for run in _runs(search):
            abort(run, by)


def tick() -> None:
    for search in Search.objects.filter(state=State.RUNNING).select_related(
        "experiment__target__environment"
    ):
        try:
            with transaction.atomic():
                _advance(search)
        except EngineError as error:  # halted, for example
            _end(search, State.STOPPED, str(error))


def _runs(search: Search) -> list[Run]:
    """The oldest is the first."""
    return list(reversed(search.experiment.runs.filter(trigger=search.trigger)))


def _advance(search: Search) -> None:
    """Starts the next run, if the last one is over. Raises EngineError where it may not start."""
    runs = _runs(search)
    if runs and not runs[-1].done:
        return
    if why := _why_stop(runs):
        _end(search, State.STOPPED, why)
        return
    other_services.check_other_services(search.experiment.versions.get(number=1), search.experiment.target)
    tries = tries_of(runs)
    schedule = None
    if len(runs) < search.max_runs:
        faults, target = (
            outgoing.bind_services(_all_faults(search), search.experiment.target),
            search.experiment.target.to_engine(),
        )
        schedule = next_schedule(
            faults.faults, tries, search.seed, partial(_possible, search, faults, target)
        )
    if schedule is None:
        _conclude(search, tries)
    elif Search.objects.filter(pk=search.pk, state=State.RUNNING, begun=len(runs)).update(
        begun=len(runs) + 1
    ):
        _save(search, schedule)
        with acting(search.created_by, search.trigger):
            request_run(
                search.experiment, by=search.created_by, trigger=search.trigger, asked_at=search.created_at
            )


def tries_of(runs: list[Run]) -> list[Try]:
    return [Try(_with_present_names(run.version).faults, Verdict(run.verdict or "unknown")) for run in runs]


def _with_present_names(version: ExperimentVersion) -> Definition:
    """A service or node may be renamed between two runs of a search."""
    return Definition.from_dict(version.present_document)


def _why_stop(runs: list[Run]) -> str:
    """Why no further run makes sense; "" if one does."""
    if runs and (runs[-1].stop_reason or runs[-1].ending == "halted"):
        return f"Run {runs[-1].pk}: {runs[-1].headline}"
    failed = len(runs) >= MAX_FAILURES and all(run.ending == "failed" for run in runs[-MAX_FAILURES:])
    return f"{MAX_FAILURES} runs in a row could not be made: {runs[-1].headline}" if failed else ""


def _all_faults(search: Search) -> Definition:
    """The experiment with all faults to choose from."""
    return _with_present_names(search.experiment.versions.get(number=1))


def _possible(search: Search, definition: Definition, target: Target, schedule: Schedule) -> bool:
    attempt = replace(definition, faults=schedule)
    environment = search.experiment.target.environment
    return not problems_of(attempt, target) and not guard_rails.problems(attempt, environment)


def _save(search: Search, schedule: Schedule) -> None:
    """Makes the schedule the newest version of the search's experiment. Whoever began it may use all of its faults."""
    document = replace(_all_faults(search), faults=schedule).to_document()
    save_experiment(document, by=search.created_by, instance=search.experiment, is_test=False)


def _conclude(search: Search, tries: list[Try]) -> None:
    """Ends the search. The smallest schedule that failed stays as the newest version."""
    if _end(search, ENDINGS[verdict_of(tries)]):
        text = conclusion(tries, search.max_runs)
        if smallest := weakest(tries):
            _save(search, smallest)
            with as_team_of(search.experiment.target):
                smallest = search.experiment.current.to_engine().faults
            text = f"{in_words(smallest, search.experiment.target.to_engine())}. {text}"
        notify(
            Severity.INFO,
            f"Search finished: {search.experiment}",
            text,
            target=search.experiment.target_id,
            path=reverse("experiments:detail", args=[search.experiment_id]),
            about=About(Event.SEARCH, search.experiment.name),
        )


def _end(search: Search, state: str, reason: str = "") -> bool:
    """False where it has ended already."""
    running = Search.objects.filter(pk=search.pk, state=State.RUNNING)
    return bool(running.update(state=state, reason=reason))
