"""chaosboard's own container, as its engine describes it."""

import os
from urllib.parse import urlsplit

from chaosboard.paths import STATE
from chaosboard.supervisor.preparation import CannotStart
from engine.drivers.docker import engine as containers
from engine.host.restarting import kernel_attributes
from engine.runtime import container_flags as flags


def inspect_own_container() -> containers.Attrs:
    """Returns Docker's description of this container. Raises CannotStart with any flag that is missing.

    Raises EngineError if the engine fails.
    """
    if not (id := containers.own_id()):
        raise CannotStart(
            "This command only works inside the chaosboard container. Use `chaosboard up` here."
        )
    engine = urlsplit(containers.usual_engine())
    if engine.scheme == "unix" and not os.path.exists(engine.path):
        raise CannotStart(f"Docker's socket is not mounted. Add -v /var/run/docker.sock:{engine.path}.")
    if engine.scheme == "unix" and not os.access(engine.path, os.W_OK):
        raise CannotStart(f"User {os.geteuid()} is not allowed to use Docker's socket. Add --user 0.")
    with containers.engine(containers.usual_engine(), containers.ACT_TIMEOUT) as api:
        attrs = containers.inspect(api, id)
    if attrs is None:
        raise CannotStart(
            "The mounted socket belongs to another Docker engine. Mount the socket of the engine that runs chaosboard."
        )
    if not any(STATE.is_relative_to(path) for path in _writable_mounts(attrs)):
        raise CannotStart(f"chaosboard needs a volume to store its rollback data. Add -v chaosboard:{STATE}.")
    return attrs


def url(own: containers.Attrs, port: int) -> str:
    """Returns the URL at which people open the pages. Raises CannotStart if `port` is not published."""
    if own["HostConfig"].get("NetworkMode") == "host":
        return f"http://localhost:{port}"
    if bindings := (own["NetworkSettings"].get("Ports") or {}).get(f"{port}/tcp"):
        return f"http://localhost:{bindings[0]['HostPort']}"
    raise CannotStart(f"Port {port} is not published. Add -p 127.0.0.1:{port}:{port}.")


def missing_flags(own: containers.Attrs) -> list[str]:
    given = {
        flags.PIDS: own["HostConfig"].get("PidMode") == "host",
        **{flag: kernel_attributes.has_capability(number) for flag, number in flags.CAPABILITIES.items()},
        flags.APPARMOR: own.get("AppArmorProfile") != "docker-default",
        flags.GROUP_NAMES: own["HostConfig"].get("CgroupnsMode") != "private",
        flags.GROUP_FILES: "/sys/fs/cgroup" in _writable_mounts(own),
    }
    return [flag for flag, is_given in given.items() if not is_given]


def _writable_mounts(own: containers.Attrs) -> list[str]:
    return [
        mount["Destination"] for mount in own.get("Mounts") or [] if mount["RW"] and mount["Type"] != "tmpfs"
    ]
