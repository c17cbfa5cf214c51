from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import paths
from engine.assessment.diagnosis.stopped_effects import first_stopping_fault
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules, pools
from engine.assessment.signs.observations import Observation, probes_of
from engine.assessment.signs.sign import name_journeys, worst_first
from engine.formats.json_object import Json
from engine.judge.result_parts.journey_result import FAILED, LOST

CONNECT_LATER = "Make {} retry its first connection to {} until it succeeds. Or let it exit, so that its supervisor restarts it."
LIMITS = {
    "systemd": "set Restart=always, RestartSec=2 and StartLimitIntervalSec=0",
    "supervisord": "set autorestart=true and raise startretries",
    "Docker": "use the restart policy unless-stopped",
    "pm2": "set exp_backoff_restart_delay",
}


class StartOrder(Rule):
    """If a service starts while a dependency is down, it exits or never connects, even after the dependency is back.

    A resilient service connects on first use, retries, or exits and is restarted by its supervisor.

    Cause: The service tries to connect once at its start, and nothing tries again.

    Example: After a reboot, the application starts before its database. Its pool raises an error, the process exits,
    and nothing restarts it.
    """

    title = "Start order"
    harm = 60
    is_habit = True
    fix = "Make {service} retry {dependency} at startup, or connect on first use. Otherwise let a supervisor restart it."
    category = RECOVERY
    explains = ("crash", "no-reconnect", "slow-recovery", "hard-dependency", "retry-storm")
    provoked_by = Trait.STARTS_CALLER
    needs = "a caller that can be restarted while its dependency is down"

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if not observation.has(Trait.STARTS_CALLER) or not (rows := observation.restarts):
            return
        name, dependency = observation.step.service, observation.dependency
        outcomes = {row.get("outcome"): row for row in rows}
        if any(p.outages and p.outages[-1].end is None for p in probes_of(observation.result, dependency)):
            yield NotMeasured(f"Start: {dependency} was not back by the end of the run", is_inconclusive=True)
        elif "abandoned" in outcomes:
            yield _judge_abandoned_start(observation, outcomes["abandoned"], history)
        elif "waiting" in outcomes:
            yield NotMeasured(f"Start: the supervisor of {name} was still waiting", "Shorten its backoff.")
        elif not observation.has_recovered or first_stopping_fault(observation.result):
            yield _judge_missing_connection(observation, history)
        elif not all(row.get("tried") for row in rows):
            yield NotMeasured(
                f"Start: {name} was still starting when {dependency} came back", "Allow longer faults."
            )
        elif paths.in_background(observation.plan, name) and not any(
            j.effects for j in observation.plan.journeys
        ):
            yield Clear()
            yield NotMeasured(
                f"Start: no journey checks whether {name} works", "Add a data check to a journey."
            )
        else:
            yield Clear()
            yield from effect_rules.clear_counted_effects(observation, LOST, blamed_elsewhere=True)


def _judge_abandoned_start(observation: Observation, row: Json, history: History) -> Outcome:
    name, dependency, manager = observation.step.service, observation.dependency, row["manager"]
    if not row.get("has_parent", True) and _was_supervised(name, history):
        return NotMeasured(
            f"Start: {name} no longer runs under its supervisor",
            "Restart it under its supervisor, and assess again.",
        )
    exits = [end for end in observation.crashes(name) if not end.get("worker")]
    how = exits[-1].get("how", "exited") if exits else "exited"
    then = f"{manager} gave up" if manager else "nothing started it again"
    return Found(
        name,
        f"{name} stayed down after {dependency} was back: it {how} at startup, and {then}",
        worst_first([journey for journey in observation.journeys if journey.under.impact == FAILED]),
        share=1.0,
        fix=f"Make {name} retry {dependency} at startup, or {LIMITS[manager]}." if manager in LIMITS else "",
        is_certain=True,
    )


def _was_supervised(name: str, history: History) -> bool:
    """Returns whether a supervisor restarted the service after a kill in any run. It may have quit since."""
    kills = (other for other in history if other.has(Trait.KILLS) and other.dependency == name)
    return any(end["back_at"] and end["back_at"] < other.end for other in kills for end in other.exits(name))


def _judge_missing_connection(observation: Observation, history: History) -> Outcome:
    name, dependency = observation.step.service, observation.dependency
    restarted = (name, observation.result.faults[0].service)
    earlier = (other for other in history if not (other.has(Trait.STARTS_CALLER) or other.has_recovered))
    leaks = pools.quote_exhausted_pool(observation, name) and any(
        pools.quote_exhausted_pool(o, name) for o in earlier
    )
    if (
        leaks
        or observation.healed_idle
        or any(
            other.dependency in restarted and (not other.has_recovered or first_stopping_fault(other.result))
            for other in history
            if not other.has(Trait.STARTS_CALLER)
        )
    ):
        return NotMeasured(
            f"Start: the failures after the restart of {name} may have another cause", "See the run."
        )
    sentence, fix = f"{name} started without {dependency}", CONNECT_LATER.format(name, dependency)
    if failing := worst_first([journey for journey in observation.journeys if not journey.under.recovered]):
        sentence += f", and {name_journeys(failing)} kept failing after {dependency} was back"
        return Found(name, sentence, failing, share=1.0, fix=fix, is_certain=True)
    sentence += f", and did no work after {dependency} was back"
    wrong = effect_rules.during_fault(observation, LOST)
    return replace(
        effect_rules.finding_from_marks(name, sentence, wrong) if wrong else Found(name, sentence), fix=fix
    )
