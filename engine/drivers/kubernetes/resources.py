"""The CPU and memory of a pod's container, from the metrics API. Without that API, only restarts are known."""

from contextlib import suppress

from engine.drivers.kubernetes import containers
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import EngineError
from engine.host.resources import Counters

METRICS = "/apis/metrics.k8s.io/v1beta1"
PAUSE = 5.0  # seconds between two questions; metrics-server itself measures every 15 s or less often


class _Metrics(Place):
    @property
    def path(self) -> str:
        return f"{METRICS}/namespaces/{self.namespace}/{self.resource}/{self.name}"


def read_counters(api: Api, pod: Object, container: str) -> Counters:
    metadata, status = pod["metadata"], containers.status(pod, container)
    specs = [*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ())]
    limits = (_find_by_name(specs, container).get("resources") or {}).get("limits") or {}
    usage: Object = {}
    if "running" in (status.get("state") or {}):
        with suppress(EngineError):  # the cluster has no such API, or the role lacks the right
            metrics = api.call("GET", _Metrics("pods", metadata["namespace"], metadata["name"]), once=True)
            usage = _find_by_name(metrics.get("containers") or [], container).get("usage") or {}
    restarts = status.get("restartCount", 0)
    memory, memory_limit = _quantity(usage, "memory"), _quantity(limits, "memory")
    return Counters(
        f"{metadata['uid']} {restarts}",
        memory=None if memory is None else round(memory),
        cpu=_quantity(usage, "cpu"),
        cpu_limit=_quantity(limits, "cpu"),
        memory_limit=None if memory_limit is None else round(memory_limit),
        restarts=restarts,
    )


def _find_by_name(entries: list[Object], name: str) -> Object:
    return next((entry for entry in entries if entry.get("name") == name), {})


def _quantity(values: Object, key: str) -> float | None:
    # Only hosts that reach a cluster have the package.
    from kubernetes.utils.quantity import parse_quantity  # type: ignore[import-untyped]  # it has no stubs

    with suppress(KeyError, ValueError):
        return float(parse_quantity(values[key]))
    return None
