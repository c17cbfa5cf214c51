from engine.assessment.questions import Question, Scenario, Subject, Trait
from engine.assessment.questions.shared.host_names import host_names, is_in_containers
from engine.errors import Refused


class Dns(Question):
    """The caller can't resolve the dependency's host name, and its open connections are reset.

    The fault lasts for 10 passes of each journey, or 10 s at most. This question needs root, and a dependency that
    is called by name.
    """

    circumstance = "while the name of {dependency} did not resolve"
    failure = "The name of {dependency} does not resolve"
    if_missed = "{caller} made no lookup of {dependency}"
    order = 47
    traits = Trait.UNAVAILABLE | Trait.BRIEF
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service, caller, names = subject.service, subject.caller, host_names(subject.service)
        if not names and not all(map(is_in_containers, (service, caller or service))):
            return []
        if not caller:
            raise Refused("DNS faults can only be injected on the caller's side.")
        for other in subject.services:
            if other.name in caller.depends_on and other.name != service.name and names & host_names(other):
                raise Refused(
                    f"{service.name} shares its host name with {other.name}, so both would fail.",
                    "Give each service its own host name.",
                )
        parameters = {**subject.calls, "fail_lookups": True, "may_miss": True}
        return [[subject.timing.sampled("disconnect", parameters, 10, detected=subject.is_optional)]]
