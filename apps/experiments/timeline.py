"""The drawing of a plan, and the plan in words. Pure."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import groupby, starmap
from typing import Any

from apps.axis import Tick, anchor, percent
from engine import alerts
from engine.experiment import Expect, Experiment, SteadyState
from engine.experiment.plan import Plan, PlannedPhase, PlannedStep
from engine.formats.text import bound, capitalize, count, join, limit
from engine.inspection import catalogue

TICK_STEPS = (1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 14400)
MAX_TICKS = 6
IMPACT_CONDITIONS = {
    "unaffected": "users notice nothing",
    "slower": "users get no errors",
    "errors": "users have no outage",
}


@dataclass(frozen=True)
class Bar:
    """A bar with its label beside or inside it. Places and widths are percentages, as SVG takes them."""

    kind: str
    x: str
    width: str
    label: str
    label_x: str
    label_width: str
    anchor: str
    title: str
    step: int | None = None  # for a fault: its position among the faults of the experiment, from 0


@dataclass(frozen=True)
class Lane:
    name: str
    bars: tuple[Bar, ...]
    title: str = ""  # shown in place of the name


@dataclass(frozen=True)
class Drawing:
    phases: tuple[Bar, ...]
    lanes: tuple[Lane, ...]
    ticks: tuple[Tick, ...]
    words: tuple[tuple[str, str], ...]
    whole: float  # seconds from the left end to the right end
    installs: tuple[str, ...] = ()
    backends: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()


def draw(experiment: Experiment, plan: Plan) -> Drawing:
    whole = max(float(plan.duration), 0.001)
    lanes = [_lane(i, list(steps), whole) for i, (_, steps) in enumerate(groupby(plan.steps, key=_step_of))]
    if experiment.workload:
        lanes.insert(0, Lane("workload", (_bar("load", 0.0, whole, _workload(experiment), whole),)))
    for journey in experiment.journeys:
        lanes.append(Lane(journey.name, (_bar("load", 0.0, whole, journey.line, whole),)))
    for service in ("", *experiment.watched):
        label = _steady_state(experiment, service)
        lanes.append(
            Lane(service or "probe", _outside_faults(label, plan, whole), service or experiment.target)
        )
    words = _words(experiment, plan)
    return Drawing(
        _phases(plan.phases, whole), tuple(lanes), _ticks(whole), words, whole, plan.installs, plan.backends
    )


def sketch(baseline: float, faults: Sequence[tuple[str, float, float]], recovery: float) -> Drawing:
    """Only the faults, for an experiment that can't be planned yet. Each is (name, at, duration)."""
    end = baseline + max((at + duration for _, at, duration in faults), default=0.0)
    whole = max(end + recovery, 0.001)
    lanes = []
    for i, (name, at, duration) in enumerate(faults):
        title, start = catalogue.title("faults", name), baseline + at
        lanes.append(
            Lane(name, (replace(_bar("fault", start, start + duration, title, whole), step=i),), title)
        )
    phases = (("baseline", 0.0, baseline), ("fault", baseline, end), ("recovery", end, whole))
    return Drawing(_phases(starmap(PlannedPhase, phases), whole), tuple(lanes), _ticks(whole), (), whole)


def _outside_faults(label: str, plan: Plan, whole: float) -> tuple[Bar, ...]:
    """A bar for the baseline and one for the recovery. The longer one has the label."""
    phases = sorted((p for p in plan.phases if p.name != "fault"), key=lambda p: p.end - p.start)
    *others, longest = (_bar("watch", p.start, p.end, label, whole) for p in phases)
    return (*(replace(bar, label="") for bar in others), longest)


def _phases(phases: Iterable[PlannedPhase], whole: float) -> tuple[Bar, ...]:
    return tuple(_bar(f"phase {p.name}", p.start, p.end, capitalize(p.name), whole) for p in phases)


def _step_of(planned: PlannedStep) -> str:
    """The step that a planned injection belongs to: `f0` for `f0.2`. The parts of a loss are one step."""
    return planned.part_of or planned.id.partition(".")[0]


def _lane(step: int, times: list[PlannedStep], whole: float) -> Lane:
    """The lane of one step with a bar for each injection. Several bars share one label, after the last bar if it fits."""
    if (part := times[0]).loss:
        nodes = join([node for each in times for node in each.nodes])
        return Lane(part.loss, (replace(_bar("fault", part.start, part.end, nodes, whole), step=step),))
    bars = [_bar("fault", t.start, t.end, t.line, whole) for t in times]
    if len(bars) > 1:
        first, last = times[0], times[-1]
        label = _bar(
            "fault", first.start, last.end, f"{first.line}, {len(times)} times", whole, has_gaps=True
        )
        bars = [replace(bar, label="", kind="fault") for bar in bars]
        bars[-1] = replace(label, x=bars[-1].x, width=bars[-1].width, title=bars[-1].title)
    fault = times[0].fault
    return Lane(fault, tuple(replace(bar, step=step) for bar in bars), catalogue.title("faults", fault))


def _bar(kind: str, start: float, end: float, label: str, whole: float, *, has_gaps: bool = False) -> Bar:
    """The label gets the most room that it can be read in. A bar of the steady state is pale, so it may cross that."""
    x, width = start / whole * 100, (end - start) / whole * 100
    is_on_left = x <= 100 - x - width
    if kind == "watch":
        left, right, at = 0.0, 100.0, "start" if is_on_left else "end"
    elif width >= 45 and not has_gaps:
        left, right, at, kind = x, x + width, "start", f"{kind} wide"
    elif is_on_left:
        left, right, at = x + width, 100.0, "start"
    else:
        left, right, at = 0.0, x, "end"
    title = f"{label}, {short_time(start)} to {short_time(end)}"
    return Bar(
        kind=kind,
        x=percent(x),
        width=percent(width),
        label=label,
        label_x=percent(left),
        label_width=percent(max(right - left, 0.0)),
        anchor=at,
        title=title,
    )


def _ticks(whole: float) -> tuple[Tick, ...]:
    step = next((n for n in TICK_STEPS if whole / n <= MAX_TICKS), whole)
    times = [i * step for i in range(int(whole / step) + 1)]
    places = [t / whole * 100 for t in times]
    return tuple(
        Tick(percent(x), short_time(t), anchor(x, 1.0, 97.0)) for x, t in zip(places, times, strict=True)
    )


def short_time(value: float) -> str:
    """`10 h` and `2 min`, without the zero of a smaller unit."""
    if value >= 7200 and value % 3600 == 0:
        return f"{value / 3600:g} h"
    return f"{value / 60:g} min" if value and value % 60 == 0 else limit(round(value, 3), "duration")


def _steady_state(experiment: Experiment, service: str = "") -> str:
    """The probes of a watched service with their tolerance; those of the target for ""."""
    return "; ".join(
        f"{bound(join(state.tolerance.texts()))} outside faults ({_probe(state)})"
        for state in experiment.steady_state
        if state.service == service
    )


def _probe(state: SteadyState) -> str:
    """The name of a probe, without that of its service where it adds only its kind."""
    return state.kind if state.name in (state.service, f"{state.service} {state.kind}") else state.name


def _workload(experiment: Experiment) -> str:
    assert experiment.workload
    _, workload = experiment.workload
    return workload.line()


def _words(experiment: Experiment, plan: Plan) -> tuple[tuple[str, str], ...]:
    """The plan as (time, sentence), in order."""
    end = max((step.end for step in plan.steps), default=experiment.baseline)
    rows = [("Before", "Check steady state. Stop here if it fails.")]
    if experiment.baseline:
        rows.append(("0 s", f"Measure the baseline for {short_time(experiment.baseline)}."))
    if experiment.watched:
        rows.append(("0 s", f"Also watch {join(experiment.watched)}."))
    moments = []
    for _, group in groupby(plan.steps, key=_step_of):
        moments += _step_in_words(list(group))
    rows += [(short_time(at), text) for at, text in sorted(moments)]
    recovery = experiment.recovery
    rows.append(
        (
            short_time(end),
            f"Wait for {short_time(recovery.stable)} of steady state (timeout {short_time(recovery.timeout)}).",
        )
    )
    rows += [("Any time", f"Abort if {_abort(a)}.") for a in experiment.abort_when]
    rows.append(("End", expectations(experiment)))
    return tuple(rows)


def _step_in_words(times: list[PlannedStep]) -> list[tuple[float, str]]:
    """The start and the end of a step as (seconds, sentence); repeated injections get one sentence."""
    first, last = times[0], times[-1]
    if first.loss:
        parts = (f"{capitalize(part.line)}: {part.reach}.{_cut(part)}" for part in times)
        return [(first.start, " ".join(parts)), (first.end, "Roll back and verify all these nodes.")]
    again = f", {len(times)} times until {short_time(last.end)}" if len(times) > 1 else ""
    unmeasured = "" if first.measured else " Effect not measured."
    each = " each time" if again else ""
    return [
        (first.start, f"{capitalize(first.line)}{again}: {first.reach}.{_cut(first)}{unmeasured}"),
        (
            last.end if not again else first.end,
            f"Roll back and verify{each}: {first.line}.",
        ),
    ]


def _cut(step: PlannedStep) -> str:
    """The sentence that lists the links blocked by a step; "" if there are none."""
    if not step.cuts:
        return ""
    links = "; ".join(f"{cut.text()} ({cut.by})" for cut in step.cuts)
    return f" Blocks {links}{step.open and ': ' + step.open}."


def _abort(condition: Any) -> str:
    return f"{condition.probe} has {bound(' and '.join(condition.when.texts()))} for {short_time(condition.over)}"


def expectations(experiment: Experiment) -> str:
    """What a run must show to pass: a sentence, and one for the limits of each watched service that has its own."""
    conditions = _conditions(experiment.expect)
    if experiment.tests_rto:
        within = "" if experiment.expect.users_recover_within else " within the RTO"
        conditions.insert(0, f"users recover{within} without the rollback")
    if conditions:
        sentences = [f"Pass if {join(conditions)}."]
    elif experiment.steady_state:
        sentences = ["Pass if the service returns to steady state."]
    else:
        return "No expectations set: the result will be inconclusive."
    services: dict[str, list[str]] = {}  # by their limits in words
    for watch in experiment.watch or ():
        if watch.expect and (conditions := _conditions(watch.expect)):
            services.setdefault(join(conditions), []).append(watch.service)
    return " ".join(sentences + [f"For {join(names)}: {limits}." for limits, names in services.items()])


def _conditions(expect: Expect) -> list[str]:
    labeled = f" with {alerts.labels.line(dict(expect.alert_labels))}" if expect.alert_labels else ""
    times = {
        "recovery time for users": expect.users_recover_within,
        "recovery of users after rollback": expect.users_recover_after_rollback,
        "data loss": expect.lost_for,
        "recovery time": expect.recover_within,
        "recovery after rollback": expect.recover_after_rollback,
        "time to detect": expect.detect_within,
        "time to a new leader": expect.new_leader_within,
        "replica catch-up": expect.catch_up_within,
        "wait for a call": expect.gives_up_within,
        f"time to an alert{labeled}": expect.alert_within,
    }
    compared = {
        " for users": (expect.users_p99,),
        "": (expect.availability, expect.p99),
        " during faults": (expect.availability_during_faults, expect.p99_during_faults),
        " on faulty nodes": (expect.faulty_node_availability,),
    }
    crashes = f"crashes ≤ {expect.crashes}" if expect.crashes else "no crash"
    texts = [
        IMPACT_CONDITIONS.get(expect.impact or "", ""),
        *(f"{name} ≤ {short_time(limit)}" for name, limit in times.items() if limit is not None),
        *(bound(f"{limit}{when}") for when, limits in compared.items() for limit in limits if limit),
        "" if expect.leader_changes is None else f"leader changes ≤ {expect.leader_changes}",
        "" if expect.crashes is None else crashes,
        "" if expect.calls_per_pass is None else f"calls per request ≤ {expect.calls_per_pass}",
        "" if expect.call_factor is None else f"call factor ≤ {expect.call_factor}",
        _lost(expect.lost_writes),
        f"no alert{labeled}" if expect.no_alerts else "",
        "linearizable" if expect.linearizable else "",
        "one lock holder" if expect.exclusive_lock else "",
    ]
    return [text for text in texts if text]


def _lost(most: int | None) -> str:
    if most is None:
        return ""
    return f"at most {count(most, 'lost write')}" if most else "no lost writes"
