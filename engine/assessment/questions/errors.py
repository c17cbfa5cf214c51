from engine.assessment.questions import SPEAKS_HTTP, Question, Scenario, Subject, Trait
from engine.errors import Refused


class Errors(Question):
    """HTTP and gRPC calls get an error.

    The fault lasts for 10 passes of each journey, or 10 s at most. For HTTPS calls, first allow decryption with
    `exec --trust` or `trust`.
    """

    circumstance = "while {dependency} answered with errors"
    failure = "{dependency} answers with errors"
    order = 20
    traits = Trait.UNAVAILABLE | Trait.BRIEF
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        if service.kind not in SPEAKS_HTTP:
            remedy = (
                "If the service uses HTTP or gRPC, set its type accordingly." if service.kind == "tcp" else ""
            )
            raise Refused(f"Errors can be injected only into HTTP and gRPC, not into {service.kind}.", remedy)
        if service.connection.tls and not subject.at_caller:
            raise Refused(f"TLS hides the requests to {service.name}, so chaosboard can't make them fail.")
        return [
            [subject.timing.sampled(f"{service.kind}-abort", subject.calls, 10, detected=subject.is_optional)]
        ]
