"""Places of objects in a cluster, and the errors of its API server in words."""

import json
from dataclasses import dataclass

from engine.drivers.kubernetes import chart
from engine.drivers.shared import backend_errors
from engine.errors import EngineError, Refused, TimedOut, Unreachable
from engine.formats.json_object import Json

Object = Json  # as the API shows it
FIRST_PAUSE = 0.2  # seconds before the second try; twice as long before each further one
MAX_PAUSE = 5.0  # seconds
GROUPS = {
    "pods": "/api/v1",
    "nodes": "/api/v1",
    "events": "/api/v1",
    "services": "/api/v1",
    "configmaps": "/api/v1",
    "secrets": "/api/v1",
    "deployments": "/apis/apps/v1",
    "replicasets": "/apis/apps/v1",
    "statefulsets": "/apis/apps/v1",
    "daemonsets": "/apis/apps/v1",
    "networkpolicies": "/apis/networking.k8s.io/v1",
    "horizontalpodautoscalers": "/apis/autoscaling/v2",
    "clusters": "/apis/postgresql.cnpg.io/v1",
    "selfsubjectaccessreviews": "/apis/authorization.k8s.io/v1",
}
CHAOS_MESH = "/apis/chaos-mesh.org/v1alpha1"  # the group of every resource that is not named above


@dataclass(frozen=True)
class Place:
    """Where an object is: `pods` `web-1` in namespace `shop`; without a name, all of them."""

    resource: str
    namespace: str = ""
    name: str = ""

    @property
    def path(self) -> str:
        inside = f"/namespaces/{self.namespace}" if self.namespace else ""
        base = f"{GROUPS.get(self.resource, CHAOS_MESH)}{inside}/{self.resource}"
        return f"{base}/{self.name}" if self.name else base

    def __str__(self) -> str:
        name = f" {self.name}" if self.name else ""
        return f"{self.resource}{name}" + (f" in namespace {self.namespace}" if self.namespace else "")


class NotThere(EngineError):
    """404: there is no such object."""


class Conflict(EngineError):
    """409: the object exists already, or another one has its name now."""


class Gone(EngineError):
    """410: the resource version is too old to continue a list or a watch."""


class Forbidden(Refused):
    """403: a right is missing, or a policy does not admit the request. `said` is the server's own reason."""

    def __init__(self, message: str, remedy: str, said: str) -> None:
        super().__init__(message, remedy)
        self.said = said


class TooMany(Unreachable):
    """429: not now. `reasons` are the causes that the server told: {"DisruptionBudget": "The budget …"}."""

    def __init__(self, message: str, remedy: str, reasons: dict[str, str]) -> None:
        super().__init__(message, remedy)
        self.reasons = reasons


def http_status(error: Exception) -> int:
    return int(getattr(error, "status", 0) or 0)


def _error_body(error: Exception) -> Object:
    """Returns the Kubernetes Status object in the error's body, or {}."""
    try:
        answer = json.loads(getattr(error, "body", None) or b"{}")
    except ValueError:
        return {}
    return answer if isinstance(answer, dict) else {}


def retry_delay(error: Exception, before: int) -> float:
    """Returns the seconds to wait: Retry-After, or a back-off by the number of retries `before`."""
    asked = (getattr(error, "headers", None) or {}).get("Retry-After", "")
    return min(float(asked) if str(asked).isdecimal() else FIRST_PAUSE * 2**before, MAX_PAUSE)


def translate_error(error: Exception, host: str, method: str, place: Place, sub: str) -> EngineError:
    """Converts an error of the Kubernetes client into an EngineError with a readable message."""
    from kubernetes.client import ApiException  # type: ignore[import-untyped]  # it has no types
    from urllib3.exceptions import HTTPError, ReadTimeoutError

    code, answer = http_status(error), _error_body(error)
    if isinstance(error, HTTPError | ValueError | OSError) or (isinstance(error, ApiException) and not code):
        reason = str(getattr(error, "reason", "") or error).strip().splitlines()[-1]
        is_slow = isinstance(getattr(error, "reason", error), ReadTimeoutError)
        return (TimedOut if is_slow else Unreachable)(
            f"The Kubernetes API{backend_errors.at_url(host)} did not answer: {backend_errors.redact_host(reason, host)}.",
            "Check that it is up and reachable.",
        )
    if not isinstance(error, ApiException):
        raise error
    said = str(answer.get("message") or getattr(error, "reason", "") or "").rstrip(".")
    thing = f"{place.resource}/{sub}" if sub else place.resource
    if code == 401:
        return Unreachable(
            f"The Kubernetes API{backend_errors.at_url(host)} does not accept the credentials.", "Renew them."
        )
    if code == 403:
        verb = {"GET": "get" if place.name else "list", "POST": "create", "PUT": "update"}.get(
            method, method.lower()
        )
        return Forbidden(
            f"The credentials may not {verb} {thing}"
            + (f" in namespace {place.namespace}: " if place.namespace else ": ")
            + f"{said}.",
            f"{chart.how_to_grant([(verb, thing, place.namespace)])}.",
            said,
        )
    if code == 429:
        causes = (answer.get("details") or {}).get("causes") or []
        reasons = {str(cause.get("reason")): str(cause.get("message")) for cause in causes}
        return TooMany(
            f"Kubernetes temporarily refused the request for {place}: {said}.", "Try again later.", reasons
        )
    if code >= 500:
        return Unreachable(
            f"The Kubernetes API{backend_errors.at_url(host)} failed ({code}) on {place}: {said}.",
            "Try again later.",
        )
    known = {404: NotThere, 409: Conflict, 410: Gone, 400: Refused, 422: Refused}
    return known.get(code, EngineError)(f"Kubernetes answered {code} on {place}: {said}.")
