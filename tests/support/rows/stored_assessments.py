"""Assessments on the board without a worker: each run is ended with the result that `assessed` builds for it."""

from dataclasses import replace

from django.utils import timezone

from apps.assessments import services
from apps.assessments.models import Assessment
from apps.journeys import services as journeys
from apps.runs import transitions
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Target
from engine.assessment import NotTested, Options, Plan
from engine.assessment.kinds import SINGLE_POINT
from engine.assessment.plan_parts import CHECK, NODE_KILLED, Service
from engine.assessment.reports.reporting import add_verdict
from engine.assessment.result import Cell, Finding, Report
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict
from tests.support.records import assessed, lost_places
from tests.support.records.assessed import Changes, Taken
from tests.support.rows import factories

CACHE_DOWN = Options(only=("all -> cache#down",))
HARD: Changes = {"all -> cache#down": Taken(failing=["browse"])}
BROKEN: Changes = {"all -> cache#down": Taken(failing=["browse"], stuck=["browse"])}


def shop() -> Target:
    """With the journeys of `assessed`. It needs db, and should do without cache."""
    entry, db, cache = (factories.target(name) for name in ("shop", "db", "cache"))
    for i, node in enumerate([*db.nodes.all(), *cache.nodes.all()]):
        node.address, node.upstream = f"127.0.0.1:{10 + i}", f"127.0.0.1:{20 + i}"
        node.save()
    entry.depends_on.set([db, cache])
    entry.optional = [cache.pk]
    entry.save()
    for name in assessed.BOTH:
        journeys.save({"name": name, "steps": [{"get": f"/{name}"}]}, entry, "ada")
    return entry


def refused(reason: str = "shop is not in steady state") -> Result:
    """Of a run that finds the application broken."""
    return Result(headline=f"Not started: {reason}", ending_reason=reason, started=False)


def result_of(run: Run, changes: Changes) -> Result:
    plan, key = Plan.from_dict(run.attempt.assessment.plan), run.attempt.step
    if key == CHECK and any(taken.stuck for taken in changes.values()):
        return refused()
    if plan.step(key).lost_place:
        result = lost_places.result(plan, plan.step(key), changes.get(key, Taken()))
    else:
        result = assessed.tried(plan, key, changes, str(run.pk)).result
    stuck = any(not under.recovered for journey in result.journeys for under in journey.faults)
    recovery = Judgement("recovery", Verdict.VIOLATED if stuck else Verdict.HELD, "")
    return replace(result, evidence=(recovery,))


def end(run: Run, result: Result) -> None:
    """As its worker does. The tick follows."""
    claimed = transitions.claim(run.pk)
    assert claimed
    transitions.finish(claimed, result.to_dict())
    services.tick()


def perform(assessment: Assessment, changes: Changes | None = None, runs: int = 50) -> Assessment:
    """Ends one run after the other, until there is none or `runs` have ended."""
    for _ in range(runs):
        if run := services.current_run(assessment):
            end(run, result_of(run, changes or {}))
    assessment.refresh_from_db()
    return assessment


def finished(entry: Target, run: Run | None, pk: int | None = None, needed: str = "") -> Assessment:
    """Rows of an assessment with a finding about the service `needed`, without its runs. `pk` is the number of both."""
    name, needed, number = entry.name, needed or entry.name, str(run.pk if run else 0)
    services = Service(name, "memory", 1, (needed,)), Service(needed, "memory", 1)
    gap = NotTested(name, needed, "errors", f"{needed} has no driver.")
    plan = Plan(name, (assessed.step(needed, needed, [NODE_KILLED]),), (gap,), services=services)
    text = f"Killing the only node of {needed} stopped all journeys."
    found = Finding(SINGLE_POINT, needed, needed, "", text, number, f"single-point:{needed}", needed)
    report = Report(
        name, (found,), (Cell("visit", name, needed, "failed", run=number),), (gap,), complete=True
    )
    shared = {"pk": pk, "target": entry, "involved": of_services([name, needed])}
    assessment: Assessment = Assessment.objects.create(
        **shared,
        options=Options().to_dict(),
        plan=plan.to_dict(),
        report=add_verdict(report).to_dict(),
        state="done",
        verdict="violated",
        steps=1,
        steps_done=1,
        states=["done"],
        finished_at=timezone.now(),
    )
    assessment.findings.create(**shared, key=found.key, data=found.to_dict(), run=run, opened_in=assessment)
    return assessment
