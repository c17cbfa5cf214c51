"""The containers of a pod: which of them is the application, and whether it runs."""

import re

from engine.drivers.kubernetes.answers import Object
from engine.errors import Refused
from engine.formats.text import join

DEFAULT = "kubectl.kubernetes.io/default-container"  # annotation of a pod
# Names of injected containers. Their ports only lead to the application, or are their own.
INJECTED = re.compile(
    r"(istio|linkerd|queue)-proxy|linkerd-debug|(kuma|envoy)-sidecar|consul-dataplane|daprd|vault-agent|otc-container"
)
# Names of containers that usually help another one. With the port of a node, they are the application.
HELPER = re.compile(
    r".*(sidecar|exporter|reloader|cloud-?sql-proxy|oauth2?-proxy|rbac-proxy).*"
    r"|envoy|metrics|fluent-?bit|fluentd|filebeat|promtail|vector|(otel|opentelemetry)-collector|(jaeger|datadog)-agent"
)


def target_container(pod: Object, named: str = "", port: int = 0) -> str:
    """Returns the name of the container that faults hit. Raises Refused if `named` is not in the pod.

    Without a name it is the one with the port, else the default of kubectl, else the first that is no known sidecar.
    Native sidecars are init containers, so only their name selects them.
    """
    containers = pod["spec"]["containers"]
    names: list[str] = [container["name"] for container in containers]
    if named:
        starters = pod["spec"].get("initContainers") or []
        known = [*names, *(one["name"] for one in starters if one.get("restartPolicy") == "Always")]
        if named not in known:
            raise Refused(f"The pod {pod['metadata']['name']} has no container {named}, only {join(known)}.")
        return named
    serving = [
        one["name"] for one in containers if port in ports(one) and not is_injected_sidecar(one["name"])
    ]
    default = (pod["metadata"].get("annotations") or {}).get(DEFAULT)
    candidates = serving or names
    return str(default) if default in candidates else min(candidates, key=sidecars_last)


def is_injected_sidecar(name: str) -> bool:
    return bool(INJECTED.fullmatch(name))


def sidecars_last(name: str) -> tuple[bool, bool]:
    """Returns a sort key that puts application containers first, then helpers, then injected sidecars."""
    return is_injected_sidecar(name), bool(HELPER.fullmatch(name))


def ports(container: Object) -> list[int]:
    """Returns the ports that the container declares, or else those of its probes."""
    if declared := [port["containerPort"] for port in container.get("ports") or []]:
        return declared
    probes = [container.get(f"{kind}Probe") or {} for kind in ("readiness", "liveness", "startup")]
    asked = [
        (probe.get(way) or {}).get("port") for probe in probes for way in ("httpGet", "tcpSocket", "grpc")
    ]
    return sorted({port for port in asked if isinstance(port, int)})


def status(pod: Object, name: str) -> Object:
    """Returns the container's status, or {} if the kubelet has reported none."""
    reported = pod.get("status") or {}
    statuses = [*(reported.get("containerStatuses") or []), *(reported.get("initContainerStatuses") or [])]
    return next((one for one in statuses if one["name"] == name), {})


def running_id(pod: Object, name: str) -> str:
    """Returns the container's runtime id, which changes at each restart, or "" if it isn't running."""
    now = status(pod, name)
    return str(now.get("containerID", "")).rpartition("/")[2] if "running" in now.get("state", {}) else ""


def stays_down(pod: Object, name: str) -> bool:
    """Whether the container has ended, and the restart policy of its pod does not start it again."""
    end = status(pod, name).get("state", {}).get("terminated")
    if end is None or name not in [container["name"] for container in pod["spec"]["containers"]]:
        return False
    policy = pod["spec"].get("restartPolicy")
    return bool(policy == "Never" or (policy == "OnFailure" and not end.get("exitCode")))
