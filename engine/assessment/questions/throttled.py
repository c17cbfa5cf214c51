from engine.assessment.questions import RETRY_AFTER, SPEAKS_HTTP, Question, Scenario, Subject, Trait
from engine.errors import Refused
from engine.experiment.reader import format_duration
from engine.formats.json_object import Json

REJECTIONS: dict[str, Json] = {
    "http": {"status": 429, "retry_after": format_duration(RETRY_AFTER)},
    "grpc": {"code": "RESOURCE_EXHAUSTED"},
}


class Throttled(Question):
    """HTTP calls get 429 with `Retry-After: 1`, and gRPC calls get RESOURCE_EXHAUSTED. S3 calls get 503 SlowDown.

    The fault lasts for 5 passes of each journey, or 10 s at most. For HTTPS calls, first allow decryption with
    `exec --trust` or `trust`.
    """

    circumstance = "while {dependency} throttled its callers"
    failure = "{dependency} throttles calls"
    order = 22
    traits = Trait.UNAVAILABLE | Trait.THROTTLES | Trait.BRIEF
    needs_time = False

    def scenarios(self, subject: Subject) -> list[Scenario]:
        service = subject.service
        if service.kind not in SPEAKS_HTTP:
            return []
        if service.connection.tls and not subject.at_caller:
            raise Refused(f"TLS hides the requests to {service.name}, so chaosboard can't make them fail.")
        parameters = subject.calls | REJECTIONS[service.kind]
        return [
            [subject.timing.sampled(f"{service.kind}-abort", parameters, 5, detected=subject.is_optional)]
        ]
