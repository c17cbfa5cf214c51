from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import name_journeys, worst_first
from engine.formats.text import capitalize

KEPT = 32.0  # seconds: above the 30 s for which the JVM keeps an address


class StaleAddress(Rule):
    """A service keeps calling an old address, and does not look its name up again within 35 s or the name's TTL.

    If any part of the service resolves the name again, chaosboard assumes that the whole service uses the new
    address.

    Cause: The service resolves the name once, at its start.

    Example: nginx has `proxy_pass http://backend:8080`. The backend's container is replaced and gets another address,
    and nginx answers 502 until it is reloaded.
    """

    title = "Stale address"
    harm = 65
    fix = "Make {service} look up the name of {dependency} for each new connection, or cache the address no longer than its TTL."
    category = RECOVERY
    explains = ("no-reconnect", "slow-recovery", "hard-dependency")
    provoked_by = Trait.MOVES
    needs = "root, and a dependency that is called by a name from DNS"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not observation.has(Trait.MOVES):
            return None
        if observation.figure("lookups"):
            return Clear()
        if observation.duration < KEPT:
            return NotMeasured(
                "New address: the fault ended before a cache may have expired",
                "Allow longer faults.",
                is_inconclusive=True,
            )
        caller = observation.step.service
        failing = worst_first(
            [journey for journey in observation.journeys if observation.is_lasting(journey)]
        )
        sentence = (
            f"{caller} called the old address of {observation.dependency} for {int(observation.duration)} s, "
            "and never looked its name up again"
        )
        sentence += f". {capitalize(name_journeys(failing))} kept failing" if failing else ""
        return Found(caller, sentence, failing, is_certain=True)
