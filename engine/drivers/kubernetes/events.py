"""What a cluster reports about a pod: its events, and the liveness probe that may restart it."""

from datetime import datetime
from typing import NamedTuple

from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Refused


class PodEvent(NamedTuple):
    id: str
    reason: str  # such as Unhealthy or Killing
    message: str
    times: int  # Kubernetes counts equal events in one object
    last: float  # epoch seconds by the cluster's clock, mostly cut to whole ones; 0 if not known


def list_pod_events(api: Api, pod: Object) -> list[PodEvent]:
    """Returns the pod's events. Raises Refused without the right to list them."""
    namespace, uid = pod["metadata"]["namespace"], pod["metadata"]["uid"]
    try:
        events = api.every(Place("events", namespace), fields=f"involvedObject.uid={uid}")
    except Refused:
        why = f"The Kubernetes credentials lack permission to list events in namespace {namespace}."
        raise Refused(why, "Bind the role chaosboard-view to chaosboard's account.") from None
    return [_parse_event(event) for event in events]


def _parse_event(event: Object) -> PodEvent:
    series = event.get("series") or {}
    last = series.get("lastObservedTime") or event.get("lastTimestamp") or event.get("eventTime")
    return PodEvent(
        event["metadata"]["uid"],
        event.get("reason", ""),
        event.get("message", "").strip(),
        series.get("count") or event.get("count") or 1,
        datetime.fromisoformat(last).timestamp() if last else 0.0,
    )


def liveness_probe(pod: Object, container: str) -> Object:
    """Returns what the container's probe asks, and the seconds after which it gives up; empty without one."""
    own: Object = next((each for each in pod["spec"]["containers"] if each["name"] == container), {})
    if not (probe := own.get("livenessProbe")):
        return {}
    if "tcpSocket" in probe:  # the kernel answers it, whatever the application waits for
        return {"probe": "a TCP connection", "patience": 0}
    asks = "a command" if "exec" in probe else "gRPC"
    if "httpGet" in probe:
        asks = f"GET {probe['httpGet'].get('path', '/').partition('?')[0]}"
    period, timeout = probe.get("periodSeconds", 10), probe.get("timeoutSeconds", 1)
    return {"probe": asks, "patience": probe.get("failureThreshold", 3) * max(period, timeout) + timeout}
