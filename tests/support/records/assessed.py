"""Plans and results of assessments, built without a run: a shop that is sound unless a test says what it does."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import count

from engine.assessment import plan_parts as asks
from engine.assessment.plan_parts import Journey, NotTested, Plan, Service, Step, Try
from engine.assessment.questions import get_question
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.judge.result import Fault, OpenWork, Outage, Phase, Recovery, Result
from engine.judge.result_parts.call_result import CallsOfJourney, CallsUnderFault, DeadConnections
from engine.judge.result_parts.journey_result import (
    ChangedAnswers,
    EffectResult,
    JourneyResult,
    JourneyUnderFault,
    WrongMark,
)
from engine.records.causes import Reason
from engine.records.verdict import Verdict

RATE, USUAL, BASELINE, PAUSE, PATIENCE = 5.0, 0.012, 3.0, 3.0, 60.0
JOURNEYS = (
    Journey("browse", "shop", RATE, 5.0),
    Journey("order", "shop", RATE, 5.0, ("stored", "charged", "mailed")),
)
SERVICES = (
    Service("shop", "http", 1, ("api",), health_page="/health"),
    Service(
        "api",
        "http",
        3,
        ("db", "cache", "queue", "payments", "recommendations"),
        ("cache", "recommendations"),
        "/health",
    ),
    Service("worker", "worker", 1, ("db", "queue")),
    Service("db", "postgres", 1),
    Service("cache", "redis", 1),
    Service("queue", "redis", 3),
    Service("payments", "http", 1),
    Service("recommendations", "http", 1),
)
QUESTIONS = (asks.SLOW, asks.ERRORS, asks.HANGING, asks.LOST_RESPONSE, asks.DOWN)
BOTH = ("browse", "order")
USERS = {
    "api": BOTH,
    "db": BOTH,
    "cache": BOTH,
    "queue": ("order",),
    "payments": ("order",),
    "recommendations": ("browse",),
}
POOL = {
    "service": "api",
    "node": "n1",
    "to": "db",
    "pid": 7,
    "threads": 8,
    "open": 0,
    "close_wait": 0,
    "reset": 0,
}
POOL |= dict.fromkeys(("earlier", "before", "after", "throughout"), 2)
OPTIONAL = ("cache", "recommendations")


@dataclass(frozen=True)
class Taken:
    """How the application takes one fault. Journeys and effects are given by name."""

    duration: float = 6.0
    failing: Sequence[str] = ()
    share: float = 1.0  # of their passes
    until: float | None = None  # seconds into the fault at which they work again; None: after the rollback
    slower: Sequence[str] = ()
    stuck: Sequence[str] = ()  # never recover
    blind: bool = False
    timeout: float | None = None
    waiting: float | None = None
    users_wait: bool = True
    calls: float = 1.0
    backs_off: bool | None = None
    lost: Mapping[str, int] = field(default_factory=dict)
    duplicated: Mapping[str, int] = field(default_factory=dict)
    connections_hit: int = 0
    hit_nothing: bool = False
    dead: DeadConnections | None = None
    untested: str = ""
    exits: Sequence[Mapping[str, object]] = ()  # of the API; `at` and `back_at` count from the injection
    partial: int = 0  # failed orders that were charged, but not stored
    emptied: Sequence[str] = ()  # journeys whose answers have an empty list
    connections: Mapping[str, object] = field(
        default_factory=dict
    )  # of the API, where they differ from `POOL`
    restart: Mapping[str, object] = field(default_factory=dict)  # a row of the measurement `restarts`
    events: Sequence[tuple[str, str, str]] = ()  # node, reason and text, of the API's pods
    patience: float = 0.0  # of their liveness probe
    died_after: float | None = None  # the wait of calls that ended with their process


DRAINED = {"signaled_at": BASELINE, "stopped_at": BASELINE + 0.3, "finished": 2, "cut_off": []}
STARTED = {"outcome": "running", "tried": True, "manager": ""}
ABANDONED = STARTED | {"outcome": "abandoned"}


def step(service: str, dependency: str, questions: Sequence[str]) -> Step:
    faults = [{"for": "6s", "partition": {"nodes": "all", "to": dependency}} for _ in questions]
    key = service if service == dependency else f"{service} -> {dependency}"
    return Step(
        key,
        service,
        dependency,
        {f"f{i}": question for i, question in enumerate(questions)},
        {"name": key, "target": service, "faults": faults},
        10.0 * len(questions),
        title=key,
        callers=tuple(
            s.name for s in SERVICES if dependency in s.depends_on and service in (s.name, dependency)
        ),
    )


def shop_plan() -> Plan:
    calls = [step(s.name, name, QUESTIONS) for s in SERVICES[1:3] for name in s.depends_on]
    nodes = [step(name, name, [asks.NODE_KILLED]) for name in ("api", "worker", "db", "cache")]
    steps = (*calls, *nodes, step("queue", "queue", [asks.LEADER_KILLED]))
    gap = NotTested(
        "payments", "payments", asks.NODE_KILLED, "payments has no driver", "Give its nodes a driver."
    )
    check = replace(step("shop", "shop", []), key=asks.CHECK)
    return Plan("shop", steps, (gap,), sum(s.duration for s in steps), SERVICES, JOURNEYS, (check,))


def sound(planned: Step, question: str) -> Taken:
    """What the sound shop does."""
    name = planned.dependency
    timeout = (0.251 if name in OPTIONAL else 2.02) if question == asks.HANGING else None
    users = USERS.get(name, ()) if planned.service != "worker" else ()
    if restart := {"deploy": DRAINED, "cold-start": STARTED}.get(question):
        return Taken(restart=restart)
    if get_question(question).of_nodes:
        return {"db": Taken(9.0, BOTH), "queue": Taken(20.0, users, until=3.0)}.get(name, Taken())
    if question == asks.LOST_RESPONSE and name not in ("payments", "recommendations"):
        return Taken(10.0, () if name in OPTIONAL else users)
    if question == asks.SLOW or (name in OPTIONAL and question == asks.HANGING):
        return Taken(slower=users, timeout=timeout)
    if name in OPTIONAL or question == "idle-reset":
        return Taken()
    return Taken(failing=users, timeout=timeout, calls=2 if name == "payments" else 1)


def result(planned: Step, taken: Sequence[Taken]) -> Result:
    """Of a run of the step, with one `taken` for each fault that was injected."""
    faults, at = [], BASELINE
    for i, each in enumerate(taken):
        end = at + each.duration
        effect = "" if each.untested else "hit 30 calls"
        faults.append(
            Fault(
                f"f{i}",
                "partition",
                planned.key,
                ("n1",),
                "clean",
                "",
                at,
                end,
                end + 0.1,
                at,
                each.untested,
                (),
                effect,
                connections_hit=each.connections_hit,
                hit_nothing=each.hit_nothing,
                untested_cause=each.untested.cause.value if isinstance(each.untested, Reason) else "",
            )
        )
        at = end + (PATIENCE + 0.1 if each.stuck else PAUSE)
    pairs = list(zip(faults, taken, strict=True))
    unhealthy = tuple(_outage(f, t, "") for f, t in pairs if t.failing and not t.blind)
    return Result(
        verdict=Verdict.HELD,
        ending="finished",
        name=planned.key,
        target=planned.service,
        duration=at,
        measurements={
            "restarts": [{"fault": fault.id, **each.restart} for fault, each in pairs if each.restart],
            "exits": [_exit(fault, **row) for fault, each in pairs for row in each.exits],
            "events": [
                _liveness(taken),
                *(_event(fault, *row) for fault, each in pairs for row in each.events),
            ],
            "connections": [{**POOL, "fault": fault.id, **each.connections} for fault, each in pairs],
        },
        phases=(Phase("recovery", faults[-1].healed_at or at, at),) if faults else (),
        faults=tuple(faults),
        probes=(
            *(Recovery(name, name, request="GET /health", outages=unhealthy) for name in ("shop", "api")),
            *(Recovery(j.service, j.name, journey=True, outages=_outages(pairs, j.name)) for j in JOURNEYS),
        ),
        journeys=tuple(_journey(journey, pairs, round(at * RATE)) for journey in JOURNEYS),
        calls=tuple(_calls(planned, f, t) for f, t in pairs if planned.service != planned.dependency),
    )


Pairs = Sequence[tuple[Fault, Taken]]


def _exit(fault: Fault, at=0.2, back_at=None, **more):
    times = {"at": fault.injected_at + at, "back_at": back_at and fault.injected_at + back_at}
    return {"service": "api", "node": "n1", **times, **more}


def _liveness(taken):
    probe = {"probe": "GET /live", "patience": max((each.patience for each in taken), default=0)}
    return {"service": "api", "node": "n1", "at": -1.0, "liveness": probe}


def _event(fault: Fault, node, reason, text):
    return {
        "service": "api",
        "node": node,
        "at": fault.injected_at + 1,
        "reason": reason,
        "text": text,
        "count": 1,
    }


def _outages(pairs: Pairs, journey: str) -> tuple[Outage, ...]:
    return tuple(_outage(fault, taken, journey) for fault, taken in pairs if journey in taken.failing)


def _outage(fault: Fault, taken: Taken, journey: str) -> Outage:
    lasted = taken.duration + 0.4 if taken.until is None else taken.until
    if journey in taken.stuck:
        return Outage(fault.injected_at, None, None, 0.2)
    return Outage(fault.injected_at, fault.injected_at + lasted, lasted, 0.2)


def _journey(journey: Journey, pairs: Pairs, passes: int) -> JourneyResult:
    faults = tuple(_under(journey.name, fault, taken) for fault, taken in pairs)
    effects = tuple(_effect(name, pairs, passes) for name in journey.effects)
    return JourneyResult(
        journey.name, journey.service, (), passes, passes, 1.0, USUAL, 2 * USUAL, faults, effects
    )


def _under(name: str, fault: Fault, taken: Taken) -> JourneyUnderFault:
    passes, fails, stuck = round(taken.duration * RATE), name in taken.failing, name in taken.stuck
    outage = _outage(fault, taken, name).duration if fails else None
    share = taken.share * min(1.0, (taken.until or taken.duration) / taken.duration) if fails else 0.0
    waits = bool(fails and taken.waiting and taken.users_wait)
    p50 = None if share == 1 else 0.27 if name in taken.slower else USUAL
    return JourneyUnderFault(
        fault.id,
        "failed" if fails else "slower" if name in taken.slower else "unaffected",
        passes,
        1 - share,
        p50,
        p50,
        recovered=not stuck,
        time_to_recover_from_injected=outage,
        time_to_recover_from_healed=None
        if stuck
        else max(0.0, round((outage or 0) - taken.duration - 0.1, 3)),
        lost=0,
        duplicated=0,
        probes_stayed_up=taken.blind or not taken.failing,
        timed_out=passes if waits else 0,
        longest=taken.waiting
        if waits
        else max(taken.calls, 1) * (taken.timeout or 0) or taken.died_after or USUAL,
        partial=taken.partial * (name == "order"),
        answers_compared=True,
        changed_answers=ChangedAnswers(0, "list", passes, passes) if name in taken.emptied else None,
    )


def _effect(name: str, pairs: Pairs, passes: int) -> EffectResult:
    marks = [
        WrongMark(f"cb1f04a9c2{i:010}", kind, fault.injected_at + i / RATE, "", found, True, fault.id)
        for fault, taken in pairs
        for kind, found, wrong in (
            ("lost", 0, taken.lost),
            ("duplicated", 2, taken.duplicated),
            ("partial", 1, {"charged": taken.partial}),
        )
        for i in range(wrong.get(name, 0))
    ]
    lost, twice, partial = (
        sum(mark.kind == kind for mark in marks) for kind in ("lost", "duplicated", "partial")
    )
    compared = {"requires": ("stored",), "partial": partial} if name == "charged" else {}
    verdict = Verdict.VIOLATED if marks else Verdict.HELD
    return EffectResult(
        name, "once", verdict, "", passes, passes - lost, lost, twice, tuple(marks), **compared
    )


def _calls(planned: Step, fault: Fault, taken: Taken) -> CallsUnderFault:
    users, passes = USERS[planned.dependency], round(2 * taken.duration * RATE)
    usual = len(users) / len(JOURNEYS)
    return CallsUnderFault(
        fault.id,
        planned.dependency,
        calls=round(passes * usual * taken.calls),
        passes=passes,
        calls_per_pass=usual * taken.calls,
        usual_calls_per_pass=usual,
        backs_off=taken.backs_off,
        dead=taken.dead,
        gave_up=10 if taken.timeout else 0,
        gave_up_after=taken.timeout,
        waiting=10 if taken.waiting else 0,
        waiting_for=taken.waiting,
        died=10 if taken.died_after else 0,
        died_after=taken.died_after,
        longest_wait=taken.waiting or taken.timeout or USUAL,
        journeys=tuple(
            CallsOfJourney(name, taken.calls * (name in users), float(name in users)) for name in BOTH
        ),
    )


Changes = Mapping[str, Taken]  # by the key of a step with one question, such as `api -> db#down`


def tried(plan: Plan, key: str, changes: Changes, run: str) -> Try:
    """A run of the step, which ends with the first fault that a journey does not recover from."""
    planned, taken = plan.step(key), []
    for question in planned.questions.values():
        taken.append(changes.get(planned.only([question]).key) or sound(planned, question))
        if taken[-1].stuck:
            break
    return Try(key, run, result(planned, taken))


def with_effects(run: Try, only: str = "", **changes: object) -> Try:
    """Changes fields of all effects of the run, or of the one with that name."""
    journeys = tuple(
        replace(j, effects=tuple(replace(e, **changes) if only in ("", e.name) else e for e in j.effects))
        for j in run.result.journeys
    )
    return replace(run, result=replace(run.result, journeys=journeys))


def with_open_jobs(run: Try) -> Try:
    """As if a burst had kept orders in progress at each fault."""
    effects = JOURNEYS[1].effects
    work = tuple(OpenWork(fault.id, "order", True, effects, effects) for fault in run.result.faults)
    return replace(run, result=replace(run.result, open_work=work))


def assessed(
    changes: Changes, plan: Plan | None = None, runs: Iterable[object] = ()
) -> tuple[Plan, list[Try]]:
    """Each step once, then each change again. `runs` are the ids of the first runs; the others count from 1."""
    plan, given = plan or shop_plan(), iter(runs)
    keys = [*(planned.key for planned in plan.steps), *(key for key in changes if not changes[key].stuck)]
    return plan, [tried(plan, key, changes, str(next(given, n))) for key, n in zip(keys, count(1))]


_BROWSE = Taken(failing=["browse"], calls=16, backs_off=False)
WEAK: Changes = {
    "api -> recommendations#hanging": Taken(33.0, ["browse"], waiting=32.8),
    "api -> recommendations#errors": _BROWSE,
    "api -> recommendations#down": _BROWSE,
    "api -> payments#lost-response": Taken(failing=["order"], calls=2, duplicated={"charged": 12}),
    "api -> payments#down": Taken(10.0, ["order"], calls=2, blind=True),
    "api -> db#down": Taken(failing=BOTH, stuck=BOTH),
    "worker": Taken(lost={"mailed": 2}),
    "queue": replace(Taken(20.0), lost={"mailed": 14}),
}


def example(runs: Iterable[object] = ()) -> tuple[Plan, list[Try]]:
    """The weak shop, with nine kinds of findings."""
    return assessed(WEAK, runs=runs)


def example_report(runs: Iterable[object] = ()) -> Report:
    return build_report(*example(runs))
