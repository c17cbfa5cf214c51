from collections.abc import Iterator

from engine.assessment import paths
from engine.assessment.diagnosis import liveness
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.crash import Crash, is_abnormal
from engine.assessment.rules.shared.directness import directness_by
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import worst_first
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED


class LivenessRestart(Rule):
    """A supervisor restarts a service because a dependency fails. The restart can't fix the dependency.

    The liveness probe fails because it calls the dependency, or because it is queued behind requests that are
    waiting for the dependency. chaosboard detects such a restart from the event that the kubelet records. If there
    is no such event, chaosboard looks at how the container exited. It blames the probe after SIGTERM or SIGKILL,
    unless the pod was deleted. Outside Kubernetes, the finding appears if a supervisor restarts the service while
    its health check fails.

    Cause: The liveness probe and the readiness probe share one health page, which checks every dependency.

    Example: Both pods of web were restarted while redis was down: the liveness probe (GET /health) failed.
    """

    title = "Liveness restart"
    harm = 65
    fix = (
        "Keep {dependency} out of the liveness probe of {service}. The probe must also answer while requests wait "
        "for {dependency}."
    )
    category = RECOVERY
    explains = ("crash", *Crash.explains)
    provoked_by = Trait.UNAVAILABLE
    needs = "a caller with a supervisor, and a dependency that fails for as long as its liveness probe waits"
    about = About.HEALTH_CHECK

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        others = (s.name for s in observation.plan.services if s.name != observation.dependency)
        restarted = {name: nodes for name in others if (nodes := liveness.restarted_nodes(observation, name))}
        for service, nodes in restarted.items():
            yield _build_finding(observation, service, nodes)
        for service in (name for name in observation.step.callers if name not in restarted):
            if _is_stopped_again(observation, service, history):
                sentence = f"The supervisor of {service} stopped it {observation.circumstance}"
                yield Found(service, sentence, is_certain=True, directness=-1)
        pods = [
            row for name in observation.step.callers for row in liveness.liveness_probes(observation, name)
        ]
        if restarted or not (pods or observation.until.healthy) or not observation.has(Trait.UNAVAILABLE):
            return
        if any(map(observation.crashes, observation.step.callers)):
            return  # a container that has exited was not probed all the time
        if observation.duration >= (needed := liveness.seconds_until_restart(pods)):
            yield Clear()
        elif observation.has(Trait.REFUSES) and not observation.has(Trait.BRIEF):
            lasted = text.seconds(observation.duration)
            reason = f"Liveness: the fault ended after {lasted}, and the probe waits {text.seconds(needed)}"
            yield NotMeasured(reason, "Allow longer faults.", is_inconclusive=bool(observation.cut_after))


def _is_stopped_again(observation: Observation, service: str, history: History) -> bool:
    """Returns whether a supervisor that is known to restart the service did so again. A late and orderly exit counts,
    even if the service hangs in its shutdown.
    """
    exits, began = observation.crashes(service), observation.fault.injected_at
    is_asked = all(row["at"] >= began + liveness.UNHEALTHY_FOR and not is_abnormal(row) for row in exits)
    others = (each for each in history if each.dependency == observation.dependency)
    return bool(exits) and is_asked and any(liveness.exits_by_supervisor(each, service) for each in others)


def _build_finding(observation: Observation, service: str, nodes: list[str]) -> Found:
    failed = worst_first([journey for journey in observation.journeys if journey.under.impact == FAILED])
    if exits := liveness.exits_by_supervisor(observation, service):
        times = "once" if len(exits) == 1 else f"{len(exits)} times"
        sentence = f"The supervisor of {service} restarted it {times} {observation.circumstance}: its health check failed"
        return Found(service, sentence, failed, is_certain=len(exits) > len(nodes), directness=len(exits))
    total = paths.service(observation.plan, service).nodes
    if len(nodes) < total:
        who = f"{len(nodes)} of {total} pods of {service} {'was' if len(nodes) == 1 else 'were'}"
    else:
        who = {1: f"The only pod of {service} was", 2: f"Both pods of {service} were"}.get(
            total, f"All {total} pods of {service} were"
        )
    probe = next((row["probe"] for row in liveness.liveness_probes(observation, service) if row), "")
    why = f"the liveness probe {f'({probe}) ' if probe else ''}failed"
    return Found(
        service,
        f"{who} restarted {observation.circumstance}: {why}",
        failed,
        # A busy machine can fail the probe of one pod.
        is_certain=len(nodes) == total > 1 and bool(liveness.liveness_kill_events(observation, service)),
        directness=len(nodes) + directness_by(not observation.has(Trait.BLOCKS_CONNECTS)),
    )
