"""Computes what the report of a run shows, from its stored result and events. `context` puts it all together."""

from dataclasses import asdict, replace
from datetime import datetime
from functools import cache, partial
from statistics import median
from typing import Literal, TypedDict

from django.db.models import prefetch_related_objects

from apps.histories import story_page
from apps.reports import _evidence, figures, journeys, page
from apps.reports.charts import Moment, charts
from apps.reports.page.outgoing_calls import rescale_calls_per_pass
from apps.runs import changes as _changes
from apps.runs.access import call_names
from apps.runs.models import Run
from apps.runs.results import backfill_impact, record_of
from apps.targets.models import Target
from apps.targets.names import keys_in, services_in
from apps.targets.pages import colors
from engine.assessment.advice import Advice, remedies
from engine.assessment.advice.next_steps import RUN_AGAIN, TRY_MORE, list_next_steps
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.formats.text import display_word, group_by_text, join
from engine.inspection import faults_for
from engine.judge.clusters.leadership import leader_changes
from engine.judge.headline import details
from engine.judge.histories.story import story_of
from engine.judge.recording import faults_of
from engine.judge.result import LeaderView, Recovery, Result
from engine.judge.result_parts.fault_result import join_parts
from engine.judge.users import tiles
from engine.records.events import Interval, StoredEvent
from engine.runtime.crash import log_wording_errors

SHOWN = ("interval", "fault", "leader", "phase", "run", "violation", "note", "extension", "fact", "verdict")
_PHONE_WIDTH = 330  # of a chart, in pixels
MAX_EARLIER = 20  # how many earlier runs a report compares with


def report(run: Run) -> Result:
    """Returns the result of a run. If the run ended early, missing fields are filled in from its row."""
    backfill_impact([run])
    defaults = {
        "verdict": run.verdict or "unknown",
        "headline": run.headline or "No results",
        "name": run.name,
        "target": run.target.name,
        "started_at": run.started_at and run.started_at.isoformat(),
    }
    # An empty stored value must not replace its default.
    stored = {key: value for key, value in (run.result or {}).items() if value or key not in defaults}
    result = Result.from_dict({**defaults, **stored})
    if run.ending:
        result = replace(result, ending=run.ending)
    if result.clean is None:
        clean, text = cleanliness(run)
        result = replace(result, clean=clean, clean_text=text)
    return result


def cleanliness(run: Run) -> tuple[bool, str]:
    """Returns whether the rollback of every fault of the run is verified by now, and a text that says so."""
    injections = list(run.injections.all())
    if not injections:
        return True, "no faults injected"
    unverified = [row for row in injections if row.state != "clean"]
    texts = group_by_text(
        (row.line, f"{display_word(row.state)}{', ' + row.text if row.text else ''}")
        for row in unverified or injections
    )
    return not unverified, "; ".join(texts)


class EarlierRun(TypedDict):
    """The main figures of an earlier run of the same experiment."""

    id: int
    started_at: datetime | None
    verdict: str
    recovery: str
    time_to_recover: float | None
    availability: float | None


class Delta(TypedDict):
    """One figure of a run (`now`) beside its median in earlier runs (`usual`)."""

    name: str
    now: float
    usual: float
    runs: int


def earlier(run: Run) -> list[EarlierRun]:
    """Returns the main figures of the earlier runs of the same experiment, newest first."""
    before = Run.objects.filter(
        version__experiment=run.version.experiment_id, state=Run.State.DONE, pk__lt=run.pk
    ).exclude(result=None)
    columns = ("pk", "started_at", "verdict", "result__users__recovery", "result__recovery")
    rows: list[EarlierRun] = []
    newest = before.order_by("-pk").values_list(*columns)[:MAX_EARLIER]
    for pk, started_at, verdict, user_recovery, worst_recovery in newest:
        recovery = Recovery.from_dict(user_recovery or worst_recovery or {})
        rows.append(
            {
                "id": pk,
                "started_at": started_at,
                "verdict": verdict,
                "recovery": recovery.in_words,
                "time_to_recover": recovery.time_to_recover_from_injected,
                "availability": recovery.availability,
            }
        )
    return rows


def deltas(result: Result, before: list[EarlierRun]) -> list[Delta]:
    """Compares recovery time and availability with their medians in earlier runs."""
    compared: list[tuple[Literal["time_to_recover", "availability"], float | None]] = [
        ("time_to_recover", result.user_recovery.time_to_recover_from_injected),
        ("availability", result.user_recovery.availability),
    ]
    rows: list[Delta] = []
    for name, now in compared:
        known = [row[name] for row in before if row[name] is not None]
        if now is not None and known:
            rows.append({"name": name, "now": now, "usual": median(known), "runs": len(known)})
    return rows


def events(run: Run) -> list[StoredEvent]:
    """Returns the events that a report shows. It omits those with the table of traced calls, which the result has too."""
    return [e for e in run.shown_events(kind__in=SHOWN) if not call_names.is_table(e["kind"], e["data"])]


def by_people(events: list[StoredEvent]) -> list[StoredEvent]:
    """Returns the notes and extensions that people made during the run. Each has `by` and `text` in its `data`."""
    return [e for e in events if e["kind"] == "extension" or _is_personal_note(e)]


def _is_personal_note(event: StoredEvent) -> bool:
    return event["kind"] == "note" and bool(event["data"].get("by") or event["data"].get("level") == "person")


def consistency(result: Result) -> list[story_page.StoryView]:
    """Returns the consistency violations of a result, each explained and drawn on the run's time axis."""
    stories = [story for check in result.checks for story in check.stories]
    windows = story_page.fault_windows(result.faults)
    return story_page.story_views(stories, windows, result.duration, result.leader_changes)


def first_violation(run: Run) -> story_page.StoryView | None:
    """Returns the first consistency violation of an active run, drawn with the faults so far, or None."""
    event = run.events.filter(kind="violation").order_by("n").first()
    if event is None:
        return None
    story = story_of(event.data)
    faults = faults_of(run.events.filter(kind="fault").order_by("n"))
    views = run.events.filter(kind="leader").order_by("n")
    changes = leader_changes(LeaderView.from_dict({**view.data, "at": view.at}) for view in views)
    windows = story_page.fault_windows(faults)
    return story_page.story_views([story], windows, max(event.at, story.end), changes)[0]


def intervals(run: Run) -> list[Interval]:
    """Returns the run's measurements for each interval of time, as the present reader may see them."""
    return [event["data"] for event in run.shown_events(kind="interval")]


def next_steps(run: Run, result: Result, entry: Target | None = None) -> list[Advice]:
    """Returns advice on what to try next, such as faults that the service supports but no run has injected."""
    finished_runs = Run.objects.filter(target=run.target_id, state=Run.State.DONE)
    tested = {
        fault["name"]
        for faults in finished_runs.values_list("result__faults", flat=True)
        for fault in faults or []
    }
    prefetch_related_objects([run.target], "depends_on")
    target = run.target.to_engine()
    try:
        reasons = faults_for(target)
        supported = {name for name, why_not in reasons.items() if not why_not}
    except EngineError:
        supported = None
    if run.assessment_id:  # an assessment tries the other faults itself
        supported = set()
    nodes = [node.name for node in target.nodes]
    tips = list_next_steps(result, run.target.kind, tested, supported, nodes, entry.name if entry else "")
    return [tip for tip in tips if tip is not TRY_MORE or not run.assessment_id]


def entry_of(run: Run, result: Result) -> Target | None:
    """Returns the service that users call: one that a journey (a scripted user) calls, or an HTTP target with dependencies."""
    if names := [journey.service or result.target for journey in result.journeys]:
        return next(iter(services_in(run.target.environment.name, names).values()), None)
    prefetch_related_objects([run.target], "depends_on")
    return run.target if run.target.kind == "http" and run.target.depends_on.all() else None


def steady_again(result: Result) -> Moment | None:
    """Returns the moment at which users had recovered, for a line in the charts.

    Returns None unless the run had exactly one fault, an outage and a recovery.
    """
    recovery = result.user_recovery
    recovery_time = recovery.time_to_recover_from_injected
    if len(result.faults) != 1 or recovery_time is None or not recovery.broken:
        return None
    delay_by_chaosboard = recovery.own_wait  # the recovery time excludes it
    at = recovery.recovered_at or result.faults[0].injected_at + recovery_time + delay_by_chaosboard
    return Moment(at, "recovered")


def _line_colors(result: Result, tones: dict[str, str]) -> dict[str, str]:
    """Returns the color of each line in the charts, by the line's name. `tones` has the color of each service."""
    labels = probe_labels(result)
    lines = {f"to {service}": tone for service, tone in tones.items()}
    for probe in result.probes or result.services:
        tone = "ink" if probe.journey else tones.get(probe.service or result.target, "muted")
        line_names = [labels[probe.probe]] if probe.probe in labels else ["p50", "p99"]
        lines |= dict.fromkeys(line_names, tone)
    return lines


def probe_labels(result: Result) -> dict[str, str]:
    """Returns each probe's label in the charts: its service, plus its request if the service has several probes."""
    # `services` has the worst probe of each service. A journey, which is a scripted user, is labeled by its name.
    candidates = result.probes if len(result.probes) > 1 else result.services
    probes, labels = [probe for probe in candidates if not probe.journey], {}
    for probe in probes:
        requests = [other.request for other in probes if other.service == probe.service]
        detail = probe.request if probe.request and requests.count(probe.request) == 1 else probe.probe
        labels[probe.probe] = (probe.service or result.target) + (f": {detail}" if len(requests) > 1 else "")
    return labels | {probe.probe: f"Journey {probe.probe}" for probe in candidates if probe.journey}


def health_only(run: Run, result: Result) -> dict[str, object] | None:
    """Returns the data for the warning that some services were checked only on a health page, or None.

    `service` is the id of the first such service that the reader may see.
    """
    # In `result.health_only`, an empty name stands for the run's target.
    if not (names := [name or result.target for name in result.health_only]):
        return None
    visible_ids = keys_in(run.target.environment.name, names).values()
    first_id = run.target_id if "" in result.health_only else next(iter(visible_ids), None)
    return {"names": join(names), "many": len(names) > 1, "service": first_id}


def planned(run: Run) -> Json:
    """Returns the data of the event that began the run, which has its plan, or {} if the run never began."""
    event = run.events.filter(kind="run").order_by("n").first()
    return event.data if event else {}


def context(run: Run, *, with_notes: bool = False) -> dict[str, object]:
    """Returns the template context of a report. Only its page asks for people's notes, and no export or shared link."""
    prefetch_related_objects([run], "report_notes")
    result = report(run)
    shown_events = [event for event in events(run) if with_notes or not _is_personal_note(event)]
    plan = next((event["data"] for event in shown_events if event["kind"] == "run"), {})
    people_events, violations = by_people(shown_events), consistency(result)
    return {
        "run": run,
        "report": result,
        "run_plan": plan,
        "hidden": run.veil.watched,
        "explanation": page.explanation(result, plan, _evidence.main_excerpt(result, record_of(run))),
        "call_map": page.call_map_of_run(result, plan),
        "health_only": health_only(run, result),
        "precision": [
            e["data"]["text"] for e in shown_events if e["kind"] == "note" and "check_interval" in e["data"]
        ],
        "violations": violations,
        "people_events": people_events,
        "notes": [note for note in run.report_notes.all() if note.kind == "decision"],
        "figures": figures.with_origin(result, run.origin),
        **_table_context(result),
        **_chart_context(run, result, plan, shown_events),
        **_comparison_context(run, result),
        **_advice_context(run, result),
    }


def _table_context(result: Result) -> dict[str, object]:
    """Returns the template context for the report's tables, such as data checks, journeys and calls."""
    return {
        "data_checks": [
            *(check for check in result.checks if check.counted),
            *(effect for journey in result.journeys for effect in journey.effects),
        ],
        "details": details(result),
        "journeys": journeys.rows(result),
        "calls": [
            (fault.line, row) for fault in result.faults for row in result.calls if row.fault == fault.id
        ],
        "found_later": max((e.found_later for j in result.journeys for e in j.effects), default=0),
        "unlisted_marks": journeys.unlisted_marks(result),
        "collected": _evidence.collect_evidence(result),
    }


def _chart_context(
    run: Run, result: Result, plan: Json, shown_events: list[StoredEvent]
) -> dict[str, object]:
    """Returns the template context for the timeline and the printed charts, and the data for the browser's charts."""
    interval_events = [event for event in shown_events if event["kind"] == "interval"]
    intervals = list(rescale_calls_per_pass((event["data"] for event in interval_events), result))
    for event, interval in zip(interval_events, intervals, strict=True):
        event["data"] = interval
    timeline = page.timeline(result, plan, intervals)
    for interval in intervals:  # only the timeline needs the single writes, so the browser gets none
        if operations := interval.get("ops"):
            operations.pop("writes", None)
    end = timeline.end if timeline else 0.0
    user_probes = result.users.probes if result.users else ()
    recovered, marks = steady_again(result), journeys.marks(result)
    other_services = {*(own.service for own in result.services), *(calls.to for calls in result.calls)}
    tones = colors.tones(run.target, other_services) | {result.target: colors.tone(run.target_id)}
    labeled = [replace(fault, line=fault.summary or fault.line) for fault in join_parts(result.faults)]
    chart_data = (intervals, labeled, end, recovered, probe_labels(result), result.unmeasured, marks)
    draw = partial(charts, *chart_data, tones=_line_colors(result, tones), users=user_probes)
    return {
        "timeline": timeline,
        "marks": marks,
        "charts": draw(),
        "narrow_charts": cache(partial(draw, width=_PHONE_WIDTH)),  # drawn only if the template asks
        "report_data": {
            "end": end,
            "tones": tones,
            "users": user_probes,
            "faults": [fault.to_dict() for fault in labeled],
            "events": shown_events,
            "logs": _evidence.log_marks(result),
            "locks": [period.to_dict() for period in result.locks.periods] if result.locks else [],
            "back": recovered and asdict(recovered),
            "effects": [{"journey": j.name, **e.to_dict()} for j in result.journeys for e in j.effects],
        },
    }


def _comparison_context(run: Run, result: Result) -> dict[str, object]:
    """Returns the template context for the key figures, and for their comparison with earlier runs."""
    before = earlier(run)
    comparable = next((row for row in before if row["availability"] is not None), None)
    return {
        "tiles": tiles(result, comparable["recovery"] if comparable else ""),
        "earlier": before,
        "comparable": comparable and comparable["id"],
        "change": _changes.main_change(run) if before else None,
        "deltas": deltas(result, before),
    }


def _advice_context(run: Run, result: Result) -> dict[str, object]:
    """Returns the template context for the next steps. It has no advice if computing the advice fails.

    The page shows `other_advice` beside the fix of a finding, so it omits the tips that such a fix replaces.
    """
    entry = entry_of(run, result)
    with log_wording_errors("the next steps"):  # logs and suppresses any exception
        tips = next_steps(run, result, entry)
        nodes = [node["name"] for node in run.target_document.get("nodes", ())]
        replaced = [*remedies.advise_on_run(result, run.target.kind, nodes), TRY_MORE, RUN_AGAIN]
        return {"entry": entry, "advice": tips, "other_advice": [tip for tip in tips if tip not in replaced]}
    return {"entry": entry, "advice": [], "other_advice": []}
