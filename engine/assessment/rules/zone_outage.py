from collections.abc import Iterable

from engine.assessment import kinds, paths, placement
from engine.assessment.advice import diagnosis
from engine.assessment.cluster import measured
from engine.assessment.placement import WeakSpot
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.single_point import FAILOVER_TIME, LAST_PASSES
from engine.assessment.signs.observations import Observation, Seen, probes_of
from engine.assessment.signs.sign import describe_failures, worst_first
from engine.formats import text
from engine.judge.result import Outage
from engine.target.places import Place


class ZoneOutage(Rule):
    """Journeys fail, their data waits or a store takes no writes for as long as one zone or host is lost.

    The finding names each required service that had its only node, all its nodes or its quorum there. If none had,
    it names the services whose checks failed, and needs a second run.

    Cause: The nodes are not spread, or the nodes elsewhere don't take over.

    Example: Two of three Kafka controllers and the only consumer are in zone a. Without it, no order is stored.
    """

    title = "Zone or host outage"
    harm = 55
    fix = "Spread the nodes of {service} and its dependencies, and check that they fail over."
    identity = ("service",)
    category = OUTAGE
    provoked_by = Trait.LOSES_PLACE
    needs = "nodes in two zones or on two hosts"
    of_store = "stops taking writes"
    key_suffix = r":(?:zone|host):\S+"  # each place has its own finding

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not (place := observation.step.lost_place):
            return None
        journeys = worst_first(observation.journeys)
        if observation.fault.needed_rollback or not observation.has_recovered:
            if failed := [
                j for j in journeys if not j.under.recovered or _last_to_the_end(j.outages, observation)
            ]:
                return _explain_outage(observation, place, f"failed {describe_failures(failed)}", failed)
            worst = max(journeys, key=_wait_of_data)
            if wait := _wait_of_data(worst):
                harm = f"delayed the data of journey {worst.name} by {text.seconds(wait)}"
                return _explain_outage(observation, place, harm, [worst], chart=kinds.DELAY)
            return _explain_outage(observation, place, f"failed the checks of {observation.dependency}", [])
        if spots := _weak_spots(observation, place):
            names = text.join([spot.service for spot in spots])
            return NotMeasured(
                f"{text.capitalize(str(place))} held {_describe_shares(spots)}, but no measured request needed that.",
                f"Add a journey with a data check that needs {names}, or mark the dependency as optional.",
                is_inconclusive=True,
            )
        return Clear()

    def check_store(self, observation: Observation) -> Outcome | None:
        if not (place := observation.step.lost_place):
            return None
        pause = measured.longest_write_pause(observation.result)
        if not pause or (pause.resumed and pause.after_rollback is None):
            return Clear()
        return _explain_outage(observation, place, f"stopped the writes to {observation.dependency}", [])


def _last_to_the_end(outages: Iterable[Outage], observation: Observation) -> bool:
    end = observation.end
    return any(o.start < end and (o.end is None or o.end > end - LAST_PASSES) for o in outages)


def _wait_of_data(journey: Seen) -> float:
    """Returns the seconds by which its latest data was late, or 0."""
    return max((effect.backlog.excess for effect in journey.whole.effects if effect.backlog), default=0.0)


def _lost_nodes(observation: Observation) -> dict[str, tuple[str, ...]]:
    """Returns the nodes that the fault has hit, for each service that the application requires."""
    plan, result = observation.plan, observation.result
    parts = (fault for fault in result.faults if fault.id in observation.fault_ids)
    lost = {fault.service or result.target: fault.nodes for fault in parts}
    chains = {name: paths.path(plan, plan.entry, name) or [] for name in lost}
    return {name: nodes for name, nodes in lost.items() if not paths.first_optional(plan, chains[name])}


def _weak_spots(observation: Observation, place: Place) -> list[WeakSpot]:
    lost = _lost_nodes(observation).items()
    spots = (
        placement.find_weak_spot(paths.service(observation.plan, name), own, place) for name, own in lost
    )
    return sorted(filter(None, spots), key=lambda spot: not spot.is_quorum)


def _describe_shares(spots: list[WeakSpot]) -> str:
    return text.join([spot.share for spot in spots])


def _services_without_takeover(observation: Observation, spots: list[WeakSpot]) -> list[str]:
    """Returns the services with nodes elsewhere whose checks failed to the end, unless a dependency explains that."""
    failing = {spot.service for spot in spots}
    for name in _lost_nodes(observation):
        outages = (outage for probe in probes_of(observation.result, name) for outage in probe.outages)
        if _last_to_the_end(outages, observation):
            failing.add(name)
    return [
        name
        for name in sorted(failing - {spot.service for spot in spots})
        if all(paths.path(observation.plan, name, other) is None for other in failing - {name})
    ]


def _explain_outage(
    observation: Observation, place: Place, harm: str, journeys: list[Seen], chart: str = ""
) -> Outcome:
    """Returns the finding for a lost zone or host, naming the services that had too many nodes there.

    Without such a service, it returns NotMeasured if the fault was too short for a failover or the RTO.
    """
    spots, lasted = _weak_spots(observation, place), text.seconds(observation.duration)
    failovers = (service.failover for service in observation.plan.services)
    needed = max(FAILOVER_TIME, observation.plan.objectives.rto or 0.0, *failovers)
    if not spots and observation.duration < needed and observation.has_recovered:
        reason = f"The outage lasted until {place} was back after {lasted}, too soon for a failover."
        return NotMeasured(reason, "Allow longer faults.", is_inconclusive=True)
    sentences, fixes = [f"Losing {place} {harm}, with no recovery in {lasted}"], [spot.fix for spot in spots]
    if spots:
        sentences.append(f"{text.capitalize(str(place))} held {_describe_shares(spots)}")
    if failing := _services_without_takeover(observation, spots):
        names = text.join(failing)
        sentences.append(f"The checks of {names} kept failing, although nodes outside {place} got no fault")
        fixes.append(f"Check that the other nodes of {names} take over, and that clients reach them.")
    elif not spots and (weakness := diagnosis.find_weakness(observation.result)):
        sentences.append(weakness.sentence)
        fixes.append(weakness.fix)
    elif not spots:
        sentences.append("Each required service had nodes elsewhere")
        fixes.append(
            f"Check that callers and balancers switch to the nodes outside {place}, and that leaders fail over."
        )
    return Found(
        observation.dependency,
        ". ".join(sentences),
        journeys,
        fix=" ".join(fixes),
        chart=chart,
        is_certain=bool(spots),
        suffix=f":{place.word}",
    )
