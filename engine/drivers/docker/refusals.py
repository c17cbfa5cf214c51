"""Why a container must not get a fault. Each function gives the reason, or "" where there is none."""

import os
from urllib.parse import urlsplit

from engine.drivers.docker.engine import OWN_LABEL, Attrs, hosts_this_process, manager_of, name_of
from engine.host import processes
from engine.state import PART

SERVICES = ("REDIS_URL", "DATABASE_URL")


def why_not_inject(attrs: Attrs, url: str) -> str:
    name, state = name_of(attrs), attrs["State"]
    if why := why_protected(attrs, url):
        return f"Container {name} {why}"
    if state.get("Restarting"):
        return f"Container {name} is in a restart loop. Fix it first."
    if state.get("Paused"):
        return f"Container {name} is already paused. Unpause it first: docker unpause {name}"
    if not state.get("Running"):
        return f"Container {name} is not running: it is {state.get('Status', 'down')}. Start it first: docker start {name}"
    return ""


def why_not_restart(attrs: Attrs) -> str:
    """Returns why the container could not be started again after it exits, or ""."""
    if manager := manager_of(attrs):
        return f"Can't end container {name_of(attrs)}: {manager} would replace it. Use a fault that keeps it running."
    if not attrs["HostConfig"].get("AutoRemove"):
        return ""
    return (
        f"Container {name_of(attrs)} is removed as soon as it ends (--rm), so it could not be restarted. "
        "Run it without --rm."
    )


def why_protected(attrs: Attrs, url: str) -> str:
    """Returns how chaosboard runs in the container or depends on it, or "" if it does neither."""
    labels = attrs["Config"].get("Labels") or {}
    environ = attrs["Config"].get("Env") or []
    if OWN_LABEL in labels or any(variable.startswith(f"{PART}=") for variable in environ):
        return "is part of chaosboard."
    if hosts_this_process(attrs["Id"]):
        return "runs chaosboard."
    for service in SERVICES:
        if _serves_url(attrs, url, os.environ.get(service, "")):
            return f"serves the {service} of chaosboard."
    return ""


def _serves_url(attrs: Attrs, url: str, service: str) -> bool:
    try:
        parts = urlsplit(service)
        host, port = parts.hostname or "", parts.port
    except ValueError:
        return False
    if not host:
        return False
    if host in names_of(attrs):
        return True
    engine = urlsplit(url)
    here = engine.scheme == "unix" and processes.is_local(host)
    return bool(port) and (here or host == engine.hostname) and _serves_host_port(attrs, port or 0, here)


def names_of(attrs: Attrs) -> set[str]:
    """The names and addresses by which others reach the container."""
    names = {name_of(attrs), attrs["Id"][:12], attrs["Config"].get("Hostname") or ""}
    for endpoint in attrs["NetworkSettings"]["Networks"].values():
        addresses = {endpoint.get("IPAddress"), endpoint.get("GlobalIPv6Address")}
        names |= {*(endpoint.get("Aliases") or []), *addresses}
    return names - {"", None}


def _serves_host_port(attrs: Attrs, port: int, here: bool) -> bool:
    """Returns whether the container serves a port of the engine's host. `here`: the engine is local."""
    published = attrs["NetworkSettings"].get("Ports") or {}
    if any(binding["HostPort"] == str(port) for bindings in published.values() for binding in bindings or []):
        return True
    if not here or attrs["HostConfig"]["NetworkMode"] != "host" or not attrs["State"]["Running"]:
        return False
    family = processes.tree(attrs["State"]["Pid"])
    return bool(processes.listeners(port) & {process["pid"] for process in family})
