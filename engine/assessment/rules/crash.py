from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.diagnosis import key_suffixes
from engine.assessment.diagnosis.stopped_effects import fault_that_stopped
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import Observation, probes_of
from engine.assessment.signs.outage_signs import is_back
from engine.assessment.signs.sign import finding_key, worst_first
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import FAILED
from engine.target import WORKER as WORKER_KIND

ORDERLY_SIGNALS = ("SIGTERM", "SIGINT", "SIGQUIT", "SIGHUP")  # with which a manager stops a process
ORDERLY_STATUSES = (None, 0, 130, 143)  # the last two follow SIGINT and SIGTERM
RESTART_TIME = 3.0  # seconds in which a recycled process is back
KILLED_AFTER = 25.0  # seconds of a hang, from which a master kills its worker, as gunicorn does after 30 s
AT_ONCE = 1.5  # seconds after a fault's first hit
WATCHDOG_SIGNALS = ("SIGKILL", "SIGABRT", "SIGALRM")
# Harm of a process that came back: if no request failed meanwhile, and if it was only a worker and requests did.
UNNOTICED_WORKER, UNNOTICED, WORKER = 10, 20, 30


class Crash(Rule):
    """A process exits because a dependency fails, even if a supervisor starts it again.

    A worker's orderly exit is not a crash. An exit that also happens without a fault is not a crash either. If a
    server's master process kills a hanging worker process, the finding is `no-timeout`.

    A crash is critical if the service stays down, even if its container keeps running. It is also critical if
    requests fail while a whole node is down. Its severity is low if a master replaces a worker and no request
    fails. Crashes in different functions are separate findings. An unhandled `error` event in Node.js is also a
    separate finding. A finding closes when its fault no longer causes that particular crash.

    Cause: Nothing catches the error of a call, or the error event of an idle connection.

    Example: A Node.js service has no listener for `error` on its PostgreSQL pool. The database restarts, and the
    service exits with status 1.
    """

    title = "Crash"
    harm = 70
    fix = "Make {service} keep running when a call to {dependency} fails. Handle errors on idle connections too."
    category = RECOVERY
    explains = (
        "no-reconnect",
        kinds.BACKGROUND_STOPPED,
        "hard-dependency",
        "slow-recovery",
        "metastable",
        "cascade",
        "stale-connection",
        "leak",
    )
    provoked_by = Trait.UNAVAILABLE | Trait.ENDS_NODE
    needs = "a caller with a driver, and a dependency that fails"
    about = About.EXIT
    key_suffix = key_suffixes.OF_TRACEBACK
    catching = "When the call raises `{}`, fail only that request or job."

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if not observation.step.callers:
            return
        others = (s.name for s in observation.plan.services if s.name != observation.dependency)
        crashed = {
            name: rows for name in others if (rows := _exits_that_are_crashes(observation, name, history))
        }
        for service, exits in crashed.items():
            for suffix, own in group_by_traceback(observation, exits).items():
                yield replace(_build_finding(observation, service, own), suffix=suffix)
        if crashed or "exits" not in observation.result.measurements:
            return
        unseen = [
            name for name in observation.step.callers if not paths.service(observation.plan, name).has_driver
        ]
        for name in unseen:
            remedy = "Give its nodes a driver."
            yield NotMeasured(f"Crash: the exits of {name} can't be seen", remedy, place=(name, name, ""))
        if len(unseen) < len(observation.step.callers):
            yield Clear()

    @classmethod
    def when_fixed(cls, service: str, result: Result) -> str:
        return f"{service} did not crash in this way again"


def _exits_that_are_crashes(observation: Observation, service: str, history: History) -> list[Json]:
    exits = [row for row in observation.crashes(service) if row not in stuck_workers(observation, service)]
    usual = set(map(_manner_of_exit, _exits_without_fault(service, history))) if exits else set()
    first_hit = (observation.calls and observation.calls.first_at) or observation.fault.injected_at

    def is_crash(row: Json) -> bool:
        if _stayed_down(row, observation):
            return True
        if _manner_of_exit(row) in usual:
            return False
        # An orderly exit with a restart looks like recycling, unless it follows the fault at once.
        is_prompt = row["at"] < first_hit + AT_ONCE and not row.get("worker") and not row.get("signal")
        return is_abnormal(row) or is_prompt

    return list(filter(is_crash, exits))


def stuck_workers(observation: Observation, service: str) -> list[Json]:
    """Returns the exits of worker processes that a watchdog killed during a hang, or just after it."""
    if not any(map(observation.has, Trait.SILENT | Trait.SILENCES_OPEN)):
        return []
    exits = [
        row
        for row in observation.crashes(service)
        if row.get("worker")
        and is_abnormal(row)
        and not row.get("out_of_memory")
        and row["at"] <= observation.end + RESTART_TIME
    ]
    waited = observation.calls and observation.calls.died_after
    if exits and exits[0]["at"] >= observation.fault.injected_at + KILLED_AFTER:
        return exits
    if (waited or 0.0) < AT_ONCE and not any(
        row["at"] >= observation.fault.injected_at + KILLED_AFTER for row in exits
    ):
        return []
    # gunicorn's workers catch the signal, and exit with status 1.
    traces = (log.trace for log in logged_errors.new_logs(observation, service) if log.trace)
    was_aborted = any(frame.function == "handle_abort" for trace in traces for frame in trace.frames)
    return [row for row in exits if was_aborted or row.get("signal") in WATCHDOG_SIGNALS]


def lowered_harm(
    observation: Observation, exits: list[Json], *, is_down: bool, has_failed: bool
) -> int | None:
    """Returns a lower harm for a crash that users hardly noticed, or None to keep the rule's harm."""
    if is_down or not exits or _left_service_down(observation, exits):
        return None
    if has_failed and paths.is_optional(observation.plan, (exits[0]["service"], observation.dependency)):
        return None
    if all(row.get("worker") for row in exits):
        return WORKER if has_failed else UNNOTICED_WORKER
    return None if has_failed else UNNOTICED


def group_by_traceback(observation: Observation, exits: list[Json]) -> dict[str, list[Json]]:
    """Groups a service's exits by their traceback's key suffix. An exit without one joins the previous group.

    A traceback that is more frequent than the exits is of an error that the process survived.
    """
    logs = logged_errors.new_logs(observation, exits[0]["service"]) if exits else []
    fatal = [log for log in logs if log.trace and log.row["count"] <= len(exits)]
    groups: dict[str, list[Json]] = {}
    suffix = ""
    for row in exits:
        # A pattern has only its first and its last time.
        near = [
            log for log in fatal if min(abs(log.row[key] - row["at"]) for key in ("at", "last_at")) < AT_ONCE
        ]
        for log in logged_errors.last_error_before(near if groups else near or fatal, row):
            suffix = key_suffixes.suffix_for(log.trace)
        groups.setdefault(suffix, []).append(row)
    return groups


def _exits_without_fault(service: str, history: History) -> Iterator[Json]:
    """Yields the exits of each baseline, and the orderly ones while calls were only slow."""
    for other in history:
        rows, first = other.result.measurements.get("exits", ()), other.result.faults[0].injected_at
        yield from (row for row in rows if row["service"] == service and row["at"] < first)
        if other.traits == Trait.WAITS:
            yield from (row for row in other.crashes(service) if not is_abnormal(row))


def _manner_of_exit(row: Json) -> tuple[object, ...]:
    return row.get("worker"), row.get("status"), row.get("signal")


def is_abnormal(row: Json) -> bool:
    is_orderly = row.get("status") in ORDERLY_STATUSES and row.get("signal") in (None, *ORDERLY_SIGNALS)
    return bool(row.get("out_of_memory")) or not is_orderly


def _stayed_down(row: Json, observation: Observation) -> bool:
    """Returns whether the process did not come back by itself. A start by the rollback doesn't count."""
    if row.get("worker"):
        return False
    if row["back_at"] is None:  # one that is recycled just as the run ends has had no time to come back
        return bool(row["at"] < observation.last_pass - AT_ONCE)
    return bool(row["at"] + RESTART_TIME <= observation.end <= row["back_at"])


def _left_service_down(observation: Observation, exits: list[Json]) -> bool:
    """Returns whether the service stopped working after a child process exited, as happens under nodemon."""
    service = exits[0]["service"]
    if not is_back(observation) or not all(row.get("worker") for row in exits):
        return False
    outages = (outage for probe in probes_of(observation.result, service) for outage in probe.outages)
    effects = (effect for journey in observation.journeys for effect in journey.whole.effects)
    is_idle = paths.service(observation.plan, service).kind == WORKER_KIND and any(
        fault_that_stopped(effect, observation.result) == observation.fault for effect in effects
    )
    is_last = observation.part is not None or observation.fault.id == observation.result.faults[-1].id
    return is_idle or any(o.end is None and (is_last or o.start < observation.end) for o in outages)


def _build_finding(observation: Observation, service: str, exits: list[Json]) -> Found:
    first, is_down = exits[0], any(_stayed_down(row, observation) for row in exits)
    is_hollow = _left_service_down(observation, exits)
    child = "process" if is_hollow else "worker"
    who = f"A {child} of {service}" if first.get("worker") else service
    sentence = f"{who} {first.get('how') or 'exited'} {observation.circumstance}"
    sentence += f" ({text.count(len(exits), 'exit')} in all)" if len(exits) > 1 else ""
    sentence += ", and nothing started it again" if is_down and exits[-1]["back_at"] is None else ""
    sentence += f", and {service} did not work again" if is_hollow else ""
    # A supervisor, such as gunicorn's master, kills a process that waits for too long.
    was_stuck = (
        any(map(observation.has, Trait.SILENT | Trait.SILENCES_OPEN)) and first["at"] < observation.end
    )
    causes = [kinds.NO_TIMEOUT] if was_stuck else []
    if observation.has(Trait.FREEZES_NODE):
        causes.append(kinds.SINGLE_POINT)
    failed = worst_first([journey for journey in observation.journeys if journey.under.impact == FAILED])
    lowered = lowered_harm(observation, exits, is_down=is_down, has_failed=bool(failed))
    return Found(
        service,
        sentence,
        failed,
        harm=lowered,
        # Recycling may use any status, and a baseline is too short to show it. So a second run must agree.
        is_certain=is_down or is_hollow,
        symptom_of=tuple(finding_key(kind, service, observation.dependency) for kind in causes),
        directness=_directness(observation, is_lasting=is_down or is_hollow, is_harmful=lowered is None),
    )


def _directness(observation: Observation, *, is_lasting: bool, is_harmful: bool) -> int:
    """Ranks a crash for quoting: the worst exit first, and then one under a fault that makes no call wait."""
    if is_lasting:
        return 4
    rank = 2 if is_harmful else 0
    return rank if observation.has(Trait.WAITS) else rank + 1
