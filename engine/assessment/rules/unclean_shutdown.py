from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import paths
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules, losses
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import worst_first
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.result_parts.journey_result import FAILED, LOST
from engine.target import WORKER

OF_JOBS = (
    "At the stop signal, make {} take no new jobs, and finish or requeue its current jobs before it exits."
)
OF_KILLED = (
    "Make {} handle the stop signal within its grace time. "
    "A process that runs as PID 1 needs its own signal handler. A start script must launch the program with `exec`."
)
OF_ERRORS = (
    "At the stop signal, make {} finish its open requests first, and only then close its pools and clients."
)
OF_PODS = (
    "Give {0} a preStop hook that sleeps 5 s, so that its Service stops sending requests before the pod shuts down. "
    "At SIGTERM, make {0} finish its open requests before it exits."
)
OF_REFUSED = " Also give it a readiness probe, so that new pods get no requests before they listen."
MIN_LINGERED = 1.0  # seconds in which kube-proxy may still send new connections to a deleted pod
GATEWAY_ERRORS = (0, 502)  # no answer, or a balancer's word for that


class UncleanShutdown(Rule):
    """A graceful restart cuts off requests that are in progress, or loses acknowledged jobs.

    A request is cut off if the node then closes its connection, or answers with a status of 500 or more. Refused
    connections, the listen backlog and idle connections don't count. During a Kubernetes rollout, refused
    connections do count, because other pods of the Service could have answered.

    Cause: The process exits at the stop signal without waiting for its open work.

    Example: A deployment sends SIGTERM to a server without a handler for it. Each open request ends with a closed
    connection.
    """

    title = "Unclean shutdown"
    harm = 45
    fix = "At the stop signal, make {service} stop listening, finish its open requests, and only then exit."
    identity = ("service",)
    category = OUTAGE
    explains = ("lost-effect",)
    provoked_by = Trait.DEPLOYS
    needs = "a node that can be restarted while it has work open"

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if not observation.has(Trait.DEPLOYS) or not (rows := observation.restarts):
            return
        name = observation.dependency
        is_worker = paths.service(observation.plan, name).kind == WORKER
        cut = _find_rollout_failures if "lingered" in rows[-1] else _find_cut_requests
        if found := _find_lost_jobs(observation, rows, history) or (not is_worker and cut(observation, rows)):
            yield found
        elif is_worker:
            yield from effect_rules.clear_counted_effects(observation, LOST)
        elif any(map(_has_drained, rows)):
            yield Clear()
            yield from effect_rules.clear_counted_effects(observation, LOST)
        else:
            # Requests that only hand over a job are too quick to be open. Their effects still close a finding.
            counted = effect_rules.clear_counted_effects(observation, LOST)
            yield from (replace(each, only_effects=True) for each in counted if isinstance(each, Clear))
            yield _why_not_measured(name, rows)

    def is_tested_by(self, observation: Observation) -> bool:
        is_worker = paths.service(observation.plan, observation.dependency).kind == WORKER
        return is_worker or any(map(_has_drained, observation.restarts))


def _has_drained(row: Json) -> bool:
    """Returns whether the node finished its open requests, or a pod lingered long enough to do so."""
    if "lingered" not in row:
        return bool(row.get("finished"))
    return bool(row["passes"]) and max(row["lingered"], default=0.0) >= MIN_LINGERED


def _find_rollout_failures(observation: Observation, rows: list[Json]) -> Found | None:
    name, cut, refused = observation.dependency, len(rows[-1]["cut_off"]), rows[-1]["refused"]
    if not cut + refused:
        return None
    how = [f"{number:,} {verb}" for number, verb in ((cut, "cut off"), (refused, "refused")) if number]
    sentence = f"{text.count(cut + refused, 'request')} failed during a rollout of {name} ({text.join(how)})"
    failed = worst_first([journey for journey in observation.journeys if journey.under.impact == FAILED])
    has_lingered = min(rows[-1]["lingered"], default=0.0) >= MIN_LINGERED
    fix = OF_PODS.format(name) + (OF_REFUSED if refused and has_lingered else "")
    return Found(name, sentence, failed, fix=fix, is_certain=cut + refused > 1)


def _why_not_measured(name: str, rows: list[Json]) -> NotMeasured:
    if "lingered" in rows[-1]:
        return NotMeasured(
            f"Shutdown: the pods of {name} exited at once, and no request arrived at that moment",
            "Raise the rates of the journeys, or add a preStop hook.",
        )
    if any("finished" in row for row in rows):
        remedy = "Add a journey that calls a dependency, or that takes 100 ms or more."
        return NotMeasured(f"Shutdown: no request was open when {name} got the signal", remedy)
    return NotMeasured(
        f"Shutdown: the open requests of {name} can't be seen", "Run chaosboard as root on its host."
    )


def _find_cut_requests(observation: Observation, rows: list[Json]) -> Found | None:
    if not (statuses := [status for row in rows for status in row.get("cut_off", ())]):
        return None
    name, errors = observation.dependency, [status for status in statuses if status not in GATEWAY_ERRORS]
    what, fix = f"{'was' if len(statuses) == 1 else 'were'} cut off", ""
    if len(errors) == len(statuses):
        what, fix = f"failed with status {errors[0]}", OF_ERRORS
    sentence = f"{text.count(len(statuses), 'accepted request')} {what} {observation.circumstance}"
    ends = observation.exits(name)[:1]
    if not errors and any(end.get("signal") == "SIGKILL" or end.get("status") == 137 for end in ends):
        waited = text.seconds(rows[-1]["stopped_at"] - rows[-1]["signaled_at"])
        sentence, fix = f"{sentence}: it was killed {waited} after the stop signal", OF_KILLED
    failed = worst_first([journey for journey in observation.journeys if journey.under.impact == FAILED])
    return Found(name, sentence, failed, fix=fix.format(name), is_certain=len(statuses) - len(errors) > 1)


def _find_lost_jobs(observation: Observation, rows: list[Json], history: History) -> Found | None:
    """Returns a finding for jobs lost in the shutdown, unless slow calls or the downtime alone explain them."""
    name, loss = (
        observation.dependency,
        losses.losses_by_cause(observation, history).get(losses.Cause.DROPPED),
    )
    slowed = (other for other in history if other.traits == Trait.WAITS and other.step.service == name)
    if not loss or any(effect_rules.during_fault(other, LOST) for other in slowed):
        return None
    if not any(mark.at < rows[-1]["stopped_at"] for wrong in loss.wrong for mark in wrong.marks):
        return None
    found = effect_rules.finding_from_marks(
        name, f"{loss.text} {observation.circumstance}, although acknowledged", loss.wrong
    )
    return replace(found, fix=OF_JOBS.format(name), directness=1)
