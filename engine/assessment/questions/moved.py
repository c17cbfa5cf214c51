import math
from contextlib import suppress

from engine.assessment.questions import Asking, Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.host_names import host_names, is_in_containers
from engine.errors import Refused
from engine.experiment.until import Until

PATIENCE = 35.0  # seconds; the JVM keeps an address for 30 s
MAX_TTL = 120.0  # seconds that are waited for
LOOKUP_TIMEOUT = 1.0  # seconds


class Moved(Question):
    """The dependency's host name resolves to a new address, and the old address stops working.

    The fault lasts until the caller resolves the name again. chaosboard waits 35 s for that, or for the name's TTL
    up to 2 min. This question needs root. Names in `/etc/hosts`, and lookups through nscd or nss-resolve, are not
    tested.
    """

    circumstance = "after {dependency} moved to a new address"
    failure = "{dependency} moves to a new address"
    order = 48
    traits = Trait.MOVES

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, caller, names = subject.service, subject.caller, host_names(subject.service)
        if not names and not all(map(is_in_containers, (service, caller or service))):
            return []
        if not caller:
            raise Refused("A change of address can only be injected on the caller's side.")
        # A container gets a new address whatever the TTL of its name says.
        ttl = (
            max(map(_look_up_ttl, names), default=0)
            if subject.is_live and not is_in_containers(service)
            else 0
        )
        if ttl > MAX_TTL:
            raise Refused(
                f"{caller.name} may keep the address of {service.name} for its TTL of {ttl} s, which is too long to test."
            )
        passes = max(3, math.ceil(min(10, 2 * subject.timing.rate)))
        longest = max(PATIENCE, ttl + 5) + math.ceil(passes / subject.timing.rate)
        # Good passes show nothing where a fallback hides the refused calls.
        until = Until(2.0, good_passes=passes, looked_up=True)
        return [[Asking("move-address", subject.calls, 3.0, longest, until)]]


def _look_up_ttl(name: str) -> int:
    import dns.exception
    import dns.resolver

    with suppress(dns.exception.DNSException, OSError):
        return int(
            dns.resolver.resolve(name, search=True, lifetime=LOOKUP_TIMEOUT).chaining_result.minimum_ttl
        )
    return 0
