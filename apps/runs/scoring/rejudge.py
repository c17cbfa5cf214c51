"""Judges a stored run again, with the current checkers and from its files alone; the old result is kept."""

from typing import Any, TypedDict

from celery import current_app
from django.conf import settings
from django.db import transaction
from kombu.exceptions import KombuError, OperationalError

from apps import sites
from apps.live.publish import reachable
from apps.runs.models import Judgement, Run
from apps.runs.scoring import metrics, outcomes
from engine import judge
from engine.errors import EngineError, Refused
from engine.judge.result import Result
from engine.records import verdict

FIGURES = ("time_to_detect", "time_to_recover_from_injected", "time_to_recover_from_healed", "availability")


def enqueue(pk: int, by: str) -> None:
    """Asks a worker to judge run `pk` again. Raises Refused where the broker is away; it is not tried again then."""
    try:
        if not (settings.REDIS_URL and reachable()):
            raise OperationalError("Redis is down")
        site = Run.objects.values_list("site", flat=True).get(pk=pk)
        current_app.send_task("runs.judge_again", args=[pk, by], queue=sites.queue("runs", site), retry=False)
    except (OperationalError, KombuError, OSError):
        raise Refused(
            f"Can't queue the analysis of run {pk}: Redis is down.", "Start Redis and try again."
        ) from None


def judge_again(pk: int, by: str) -> Judgement | None:
    """Judges run `pk` from its directory; returns the replaced judgement, or None where nothing changed.

    Raises Refused where the run is not over or its files are gone.
    """
    run = Run.objects.select_related("version__experiment", "target").get(pk=pk)
    if not run.done:
        raise Refused(f"Run {pk} is still active.", "Wait for its verdict.")
    if not (run.directory / "events.jsonl").exists():
        raise Refused(f"Can't re-analyze run {pk}: its files were deleted.")
    ending, reason = run.ending or "finished", (run.result or {}).get("ending_reason") or ""
    try:
        result = judge.judge(run.directory, ending=ending, reason=reason)
    except EngineError as error:
        raise Refused(f"Can't re-analyze run {pk}: {error}.") from None
    except (OSError, ValueError, KeyError, TypeError) as error:
        why = "its files are damaged or can't be read"
        raise Refused(f"Can't re-analyze run {pk}: {why}.", f"Check {run.directory}.") from error
    return _replace(run, result, by)


def _replace(run: Run, result: Result, by: str) -> Judgement | None:
    data = result.to_dict()
    if run.result == data:
        return None
    with transaction.atomic():
        before = Judgement.objects.create(
            run=run, by=by, verdict=run.verdict, headline=run.headline, result=run.result
        )
        Run.objects.filter(pk=run.pk).update(
            verdict=result.verdict.value,
            impact=result.impact,
            impact_basis=result.impact_basis,
            headline=result.headline,
            result=data,
        )
        metrics.store(run, result)
        outcomes.announce_verdict(run.pk)
    return before


class Change(TypedDict):
    """What another judgement says otherwise."""

    name: str
    before: str | float | None
    now: str | float | None
    figure: bool


def changes(old: Result, new: Result) -> list[Change]:
    """What differs between two results of one run: name, before, now. Verdicts first, then figures."""
    rows = [_change("verdict", old.verdict.value, new.verdict.value)]
    for part in ("expectations", "checks"):
        before, now = (
            {item.name: _in_words(item) for item in getattr(result, part)} for result in (old, new)
        )
        rows += [_change(name, before.get(name), now.get(name)) for name in sorted({*before, *now})]
    for name in FIGURES:
        rows.append(
            _change(name, getattr(old.user_recovery, name), getattr(new.user_recovery, name), figure=True)
        )
    rows.append(_change("sentence", old.headline, new.headline))
    return [row for row in rows if row["before"] != row["now"]]


def _change(name: str, before: Any, now: Any, *, figure: bool = False) -> Change:
    return {"name": name, "before": before, "now": now, "figure": figure}


def _in_words(judgement: verdict.Judgement) -> str:
    measured = judgement.measured or judgement.headline
    return f"{judgement.verdict}{f': {measured}' if measured else ''}"
