"""Containers of a Docker engine: how the engine is asked, and what its answers mean.

What an engine tells of a container (`attrs`) is the mapping of its inspect call.
"""

import os
import re
import shutil
import time
import warnings
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from signal import SIGKILL
from typing import Any
from urllib.parse import urlsplit

from engine.drivers.docker import addresses
from engine.drivers.shared import backend_errors, wrappers
from engine.errors import EngineError, Refused, TimedOut, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.runtime import in_run
from engine.target.capabilities import ReadBack
from engine.wire.dial import make_tls_context

USUAL = addresses.USUAL
READ_TIMEOUT = 15.0  # seconds for an engine to answer, also on a busy host
ACT_TIMEOUT = 30.0  # seconds for an engine to stop or start a container
FREEZE_TIMEOUT = 5.0  # seconds for the kernel to freeze all processes of a container
INFO_MAX_AGE = 2.0  # seconds for which the answer of an engine about itself is kept
OWN_LABEL = "chaosboard.part"
MANAGERS = {  # that replace a container of theirs, by one of its labels
    "io.kubernetes.pod.name": "Kubernetes",
    "com.hashicorp.nomad.alloc_id": "Nomad",
    "com.amazonaws.ecs.task-arn": "Amazon ECS",
}
Attrs = Mapping[str, Any]

_info_cache: dict[str, tuple[float, Attrs, str]] = {}
_versions: dict[str, str] = {}  # of the API, by the address of the engine


def usual_engine() -> str:
    """Returns the address of the engine that `docker` would use, or else of a reachable one.

    Raises Unreachable if the current context can't be used.
    """
    return addresses.Engine().url()


def refuse_ssh(url: str) -> None:
    """Raises ValueError for an engine behind ssh: it would be reached with chaosboard's own keys."""
    if url.startswith("ssh:"):
        raise ValueError(
            "base_url: to reach an engine over SSH, use the ssh driver and set its `local` to docker"
        )


@contextmanager
def engine(url: str, patience: float) -> Iterator[Any]:
    """Yields an API client for the Docker engine at `url`, with a timeout of `patience` seconds.

    Raises Unreachable where it does not answer, Refused where it says no, EngineError where it fails.
    """
    try:
        import docker
        import requests
    except ImportError:
        raise Unreachable(
            f"The Python package docker is missing on {os.uname().nodename}.",
            "Install it there: apt-get install python3-docker, or pip install docker.",
        ) from None
    # A run asks often, and an engine starts programs such as runc each time that it tells its version.
    client, version = None, _versions.get(url, "auto") if in_run.is_running() else "auto"
    try:
        client = docker.APIClient(**_connection_arguments(url), version=version, timeout=patience)
        _versions[url] = client.api_version
        yield client
    except docker.errors.APIError as error:
        kind = Refused if error.is_client_error() else EngineError
        raise kind(f"The Docker engine says: {error.explanation or error}") from None
    except requests.exceptions.Timeout:
        raise TimedOut(
            f"The Docker engine{backend_errors.at_url(url)} did not answer within {patience:g} s.",
            "Check whether it is overloaded.",
        ) from None
    except (docker.errors.DockerException, requests.exceptions.RequestException, OSError) as error:
        raise _build_unreachable_error(url, error) from None
    finally:
        if client is not None:
            client.close()


def _connection_arguments(url: str) -> dict[str, object]:
    """Returns the client's address and TLS settings, from the environment or else the Docker context."""
    import docker

    if url == (os.environ.get("DOCKER_HOST") or USUAL) and "tls" in (named := docker.utils.kwargs_from_env()):
        tls = {
            "client_cert": named["tls"].cert,
            "ca_cert": named["tls"].ca_cert,
            "verify": named["tls"].verify,
        }
    elif not (tls := addresses.certificates(url)):
        return {"base_url": url, "tls": False}
    if not tls["verify"]:
        host = re.escape(urlsplit(url).hostname or "")
        warnings.filterwarnings("ignore", f"Unverified HTTPS request is being made to host '{host}'")

    class ContextTLSConfig(docker.tls.TLSConfig):  # type: ignore[misc]  # the library has no types
        def configure_client(self, client: Any) -> None:
            """Sets `verify` on each request, since REQUESTS_CA_BUNDLE overrides the session's setting."""
            super().configure_client(client)
            client.request = partial(client.request, verify=client.verify)
            if self.verify:
                pools = client.get_adapter("https://").poolmanager
                pools.connection_pool_kw["ssl_context"] = make_tls_context(self.ca_cert)

    return {"base_url": url, "tls": ContextTLSConfig(**tls)}


def _build_unreachable_error(url: str, error: BaseException) -> Unreachable:
    text = str(error)
    if "timed out" in text.lower():
        return TimedOut(
            f"The Docker engine{backend_errors.at_url(url)} is not responding.",
            "Check whether it is overloaded.",
        )
    for sign, why in (
        ("FileNotFound", "there is no such socket"),
        ("ConnectionRefused", "connection refused"),
        ("PermissionError", "chaosboard may not use it"),
    ):
        if sign in text:
            text = why
    remedy = "Start it, or change the service's Docker address (base_url)."
    if "PermissionError" in str(error):
        remedy = "Add this user to the group docker, or run chaosboard as root."
    # Any user can enter a path, and must not learn what else is there.
    if url != USUAL and _lacks_socket(url):
        text, remedy = (
            "there is no such socket",
            "Start it, or check the Docker address (base_url) and its permissions.",
        )
    if url == USUAL and shutil.which("podman"):
        remedy += f" For Podman, run `systemctl{' --user' if os.geteuid() else ''} start podman.socket`."
    return Unreachable(
        f"The Docker engine{backend_errors.at_url(url)} can't be reached: {backend_errors.redact_host(text, url)}.",
        remedy,
    )


def _lacks_socket(url: str) -> bool:
    scheme, _, path = url.strip().partition("://")
    try:
        return scheme.lower().endswith("unix") and not Path("/", path).is_socket()
    except OSError:
        return True


def cached_info(url: str) -> tuple[Attrs, str]:
    """Returns (the engine's `info`, "") or ({}, the error), cached for INFO_MAX_AGE seconds."""
    when, info, why = _info_cache.get(url, (-INFO_MAX_AGE, {}, ""))
    if time.monotonic() - when > INFO_MAX_AGE:
        info, why = {}, ""
        try:
            with engine(url, READ_TIMEOUT) as api:
                info = api.info()
        except EngineError as error:
            why = str(error)
        _info_cache[url] = (time.monotonic(), info, why)
    return info, why


def is_rootless(url: str) -> bool:
    return "name=rootless" in (cached_info(url)[0].get("SecurityOptions") or [])


def inspect(api: Any, name: str) -> Attrs | None:
    """Returns the attributes of the container with this name or id, or None if there is none."""
    import docker

    try:
        return _fill_null_fields(api.inspect_container(name))
    except docker.errors.NotFound:
        return None


def list_containers(api: Any, **which: object) -> list[Json]:
    """Lists the engine's containers with missing fields filled in, so that each has a name."""
    empty: Json = {"Labels": {}, "Ports": [], "Command": "", "Image": ""}
    return [
        _fill_null_fields(entry)
        | {key: entry.get(key) or value for key, value in {**empty, "Names": [entry["Id"][:12]]}.items()}
        for entry in api.containers(**which) or []
    ]


def _fill_null_fields(container: Attrs) -> Json:
    """Replaces the null or missing settings in an engine's answer with empty mappings."""
    settings = container.get("NetworkSettings") or {}
    networks = {name: network for name, network in (settings.get("Networks") or {}).items() if network}
    return {
        **container,
        "HostConfig": container.get("HostConfig") or {},
        "NetworkSettings": {**settings, "Networks": networks},
    }


def update(api: Any, id: str, resources: Mapping[str, int]) -> None:
    """Changes a container's limits through the raw API, since the library lacks some of them."""
    check_response(
        api.post(f"{api.base_url}/v{api.api_version}/containers/{id}/update", json=dict(resources))
    )


def connect_network(api: Any, id: str, network: str, settings: Mapping[str, object]) -> None:
    """Connects a container to a network through the raw API, since the library lacks `GwPriority`."""
    url = f"{api.base_url}/v{api.api_version}/networks/{network}/connect"
    check_response(api.post(url, json={"Container": id, "EndpointConfig": settings}, timeout=api.timeout))


def stats(api: Any, id: str) -> Attrs:
    """Returns a container's counters at once. It uses the raw API, as older libraries lack `one-shot`."""
    url = f"{api.base_url}/v{api.api_version}/containers/{id}/stats?stream=false&one-shot=true"
    return dict(check_response(api.get(url, timeout=READ_TIMEOUT)).json())


def check_response(answer: Any) -> Any:
    import docker
    import requests

    try:
        answer.raise_for_status()
    except requests.exceptions.HTTPError as error:
        docker.errors.create_api_error_from_http_exception(error)
    return answer


def pause(api: Any, id: str) -> None:
    """Pauses a container; tries again where the kernel was too busy to freeze all its processes in time."""
    import docker

    end = time.monotonic() + FREEZE_TIMEOUT
    while True:
        try:
            api.pause(id)
            return
        except docker.errors.APIError as error:
            if "unable to freeze" not in str(error) or time.monotonic() > end:
                raise
        time.sleep(0.1)


def reacts_to_signal(api: Any, attrs: Attrs, signal: int) -> bool:
    """Returns whether a signal affects the container, whose pid 1 ignores those without a handler.

    Asks `ps` on the engine's host; True where that can't tell.
    """
    if signal == SIGKILL or attrs["HostConfig"].get("PidMode"):
        return True
    rows = _ps(api, attrs, "caught,blocked")
    masks = rows.get(_init_pid(rows, attrs), [])
    return not masks or any(int(mask[-8:], 16) >> (signal - 1) & 1 for mask in masks)


def main_program_name(api: Any, attrs: Attrs, kind: str) -> str:
    """Returns the name of the container's first process or the server it wraps, or "" if unknown."""
    rows, commands = _ps(api, attrs, "ppid,comm"), _ps(api, attrs, "args")
    if (first := _init_pid(rows, attrs)) not in rows:
        return ""
    processes = {
        pid: wrappers.Running(int(row[0]), row[-1], " ".join(commands.get(pid, ())))
        for pid, row in rows.items()
    }
    return processes[wrappers.find_server(processes, first, kind)].name


def _init_pid(rows: dict[int, list[str]], attrs: Attrs) -> int:
    """Returns the pid of the container's first process in `rows`. Podman's `ps` shows it as 1."""
    is_shared = attrs["HostConfig"].get("PidMode") not in (None, "", "private")
    return 1 if 1 in rows and not is_shared else int(attrs["State"]["Pid"])


def _ps(api: Any, attrs: Attrs, columns: str) -> dict[int, list[str]]:
    """Maps each pid of the container to these `ps` columns. Returns {} if the host has no `ps`."""
    import docker

    try:
        rows = api.top(attrs["Id"], ps_args=f"-eo pid,{columns}")["Processes"]
    except docker.errors.APIError:
        return {}
    return {int(row[0]): row[1:] for row in rows or []}


def name_of(attrs: Attrs) -> str:
    return str(attrs["Name"]).lstrip("/")


def is_up(attrs: Attrs) -> bool:
    """Returns whether the container runs. Docker also says "running" while it waits for a restart."""
    return bool(attrs["State"]["Running"] and not attrs["State"].get("Restarting"))


def restart_policy_of(attrs: Attrs) -> str:
    return (attrs["HostConfig"].get("RestartPolicy") or {}).get("Name") or "no"


def manager_of(attrs: Attrs) -> str:
    """Returns the name of the orchestrator that created the container, or ""."""
    return next(
        (name for label, name in MANAGERS.items() if label in (attrs["Config"].get("Labels") or {})), ""
    )


def describe(attrs: Attrs) -> str:
    """Returns a text such as `container web-1 (image nginx:local), pid 4711`."""
    policy = restart_policy_of(attrs)
    by_itself = "" if policy == "no" else f", restart policy {policy}"
    return f"container {name_of(attrs)} (image {attrs['Config']['Image']}), pid {attrs['State']['Pid']}{by_itself}"


def check_running(captured: Mapping[str, Any], attrs: Attrs | None) -> ReadBack:
    """Verifies that the captured container runs. If it was removed, `attrs` may be of a namesake."""
    name = captured["name"]
    if attrs is None or (attrs["Id"] != captured["id"] and not attrs["State"]["Running"]):
        return ReadBack(
            None, f"container {name} was removed in the meantime, so it cannot be started again; re-create it"
        )
    state = attrs["State"]
    if attrs["Id"] != captured["id"]:
        return ReadBack(
            True,
            f"container {name} was removed in the meantime; another container with the same name is running",
        )
    if state.get("Restarting"):
        return ReadBack(
            False, f"container {name} has ended, and waits for its restart policy", returning=True
        )
    if state.get("Paused"):
        return ReadBack(False, f"container {name} was paused outside chaosboard. Run: docker unpause {name}")
    if not state["Running"]:
        return ReadBack(False, f"container {name} is not running: it is {state['Status']}")
    again = attrs["RestartCount"] - captured["restarts"]
    policy = f"; its restart policy started it {count(again, 'time')} meanwhile" if again > 0 else ""
    untouched = state["StartedAt"] == captured["started_at"]
    return ReadBack(True, f"container {name} runs, pid {state['Pid']}{policy}", untouched)


def hosts_this_process(id: str, mounts: Path = Path("/proc/self/mountinfo")) -> bool:
    """Returns whether chaosboard runs in this container, judging by the files mounted in /etc."""
    try:
        lines = [line.split() for line in mounts.read_text().splitlines()]
    except OSError:
        return False
    return any(id in line[3] and line[4].startswith("/etc/") for line in lines)


def own_id(mounts: Path = Path("/proc/self/mountinfo")) -> str:
    """Returns the id of the container in which this process runs, or ""."""
    with suppress(OSError):
        if found := re.search(r"containers/([0-9a-f]{64})/\S+ /etc/", mounts.read_text()):
            return found[1]
    return ""


def is_part_of_chaosboard(entry: Attrs) -> bool:
    return OWN_LABEL in entry["Labels"] or hosts_this_process(entry["Id"])


def is_on_this_host(id: str, pid: int) -> bool:
    """Returns whether the container runs on this host, by looking for its id under /proc/`pid`."""
    for table in ("cgroup", "mountinfo"):
        with suppress(OSError):
            if id in Path(f"/proc/{pid}/{table}").read_text():
                return True
    return False
