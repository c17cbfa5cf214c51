"""The Services in front of a pod: other pods call their addresses, not the pod's."""

from engine.drivers.kubernetes.answers import Object


def addresses(services: list[Object], pod: Object, port: int) -> list[str]:
    """Returns the host:port of each Service that leads to this port of the pod."""
    labels = (pod["metadata"].get("labels") or {}).items()
    containers = pod["spec"].get("containers") or []
    names = [p.get("name") for c in containers for p in c.get("ports") or [] if p["containerPort"] == port]
    return [
        f"[{ip}]:{entry['port']}" if ":" in ip else f"{ip}:{entry['port']}"
        for spec in (service["spec"] for service in services)
        if spec.get("selector") and spec["selector"].items() <= labels
        for ip in spec.get("clusterIPs") or []
        for entry in spec.get("ports") or []
        if ip != "None" and entry.get("targetPort", entry["port"]) in (port, *names)
    ]
