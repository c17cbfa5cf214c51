"""Containers of a Docker engine, local or remote: everything is asked of the engine's API."""

import contextlib
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine.drivers import Driver, Life, Selector
from engine.drivers.docker import (
    addresses,
    footprints,
    guests,
    limits,
    lives,
    logs,
    networks,
    policy,
    refusals,
    resources,
    swarm,
    victim_check,
)
from engine.drivers.docker import engine as containers
from engine.drivers.docker.engine import ACT_TIMEOUT, READ_TIMEOUT
from engine.drivers.docker.nodes import Containers
from engine.drivers.docker.reach import Reach, internal_addresses
from engine.drivers.logs.stream import LogStream
from engine.drivers.server_settings import start_settings
from engine.drivers.shared import backend_errors, rejoining
from engine.drivers.shared import bare_databases as databases
from engine.drivers.shared.processes import not_running, why_not_working
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import resources as _resources
from engine.host.control_groups import cgroups, group_limits, hierarchies
from engine.host.footprints import Footprint
from engine.host.processes import SIGNALS, Identity, identity, tree
from engine.parameters import param
from engine.runtime import container_flags
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Limit, ReadBack, Usage


@dataclass(frozen=True)
class Docker(Driver):
    """A Docker container on this host or another one."""

    container: str = param(help="Container name or ID.")
    base_url: str = param(
        "",
        help="Docker address, for example tcp://host:2376. Default: DOCKER_HOST, the context or a local socket.",
    )
    context: str = param("", help=addresses.CONTEXT_HELP)
    shows_effect: ClassVar[bool] = True
    finder: ClassVar[type[Selector] | None] = Containers

    def __post_init__(self) -> None:
        containers.refuse_ssh(self.base_url)

    # What the board asks

    def why_not_offered(self, capability: type) -> str:
        try:
            info, why = containers.cached_info(self.engine_url())
        except Unreachable as error:
            return str(error)
        if capability is Contained and not why:
            return self._why_not_here()
        if capability is Limit and not why and not limits.controllers(info):
            return f"the Docker engine{backend_errors.at_url(self.engine_url())} has no control groups to limit resources with."
        return why

    def why_not_inject(self, node: Node) -> str:
        try:
            url = addresses.Engine(self.context, self.base_url).resolve_context().base_url
            with self._inspect_container() as (api, attrs):
                why = refusals.why_not_inject(attrs, url)
                if why or node.portless:
                    return why
                return victim_check.why_wrong_container(api, attrs, self.engine_url(), node)
        except EngineError as error:
            return str(error)

    def why_unreachable(self, node: Node) -> str:
        with contextlib.suppress(EngineError), self._inspect_container() as (api, attrs):
            for container in containers.list_containers(api, filters={"id": attrs["Id"]}):
                return Reach(self.engine_url()).why_not_at(container, node.own_address)
        return ""

    def called_at(self, node: Node) -> list[str]:
        with self._inspect_container() as (api, attrs):
            listed = containers.list_containers(api, filters={"id": attrs["Id"]})
        return [
            address for container in listed for address in internal_addresses(container, node.own_endpoint[1])
        ]

    def may_restart_unhealthy(self, node: Node) -> bool:
        """Returns whether the container has a health check, on which Swarm or autoheal may restart it."""
        with self._inspect_container() as (_, attrs):
            return bool(attrs["State"].get("Health"))

    def why_not_restart(self, node: Node) -> str:
        try:
            return str(self.capture(node)["why_not_restart"])
        except EngineError:
            return ""  # `why_not_inject` says it

    def why_not_keep_down(self, node: Node) -> str:
        with contextlib.suppress(EngineError), self._inspect_container() as (_, attrs):
            if task := swarm.task_of(attrs):
                return (
                    f"Can't keep {task['slot']} down: Swarm replaces it. Use pause, or leave out keep_down."
                )
        return ""

    def victim(self, node: Node) -> str:
        try:
            with self._inspect_container() as (_, attrs):
                return containers.describe(attrs)
        except EngineError:
            return ""

    def footprint(self, node: Node) -> Footprint:
        with self._inspect_container() as (api, attrs):
            return footprints.container_footprint(api, attrs, self.engine_url())

    def engine_url(self) -> str:
        return addresses.Engine(self.context, self.base_url).url()

    @contextlib.contextmanager
    def _inspect_container(self) -> Iterator[tuple[Any, containers.Attrs]]:
        with containers.engine(self.engine_url(), READ_TIMEOUT) as api:
            if (attrs := swarm.find(api, self.container)) is None:
                raise Unreachable(
                    f"The Docker engine{backend_errors.at_url(self.engine_url())} has no container {self.container}.",
                    "List its containers with `docker ps -a`.",
                )
            yield api, attrs

    def _why_not_here(self) -> str:
        """Returns why this host can't reach into the container's processes, or ""."""
        if remedy := container_flags.remedy(container_flags.PRESSURE):
            return f"faults inside a container need more rights. {remedy}"
        try:
            with self._inspect_container() as (_, attrs):
                if containers.is_on_this_host(attrs["Id"], attrs["State"]["Pid"]):
                    return ""
        except EngineError as error:
            return str(error)
        return f"the processes of container {self.container} are not seen on this host. Use the ssh driver."

    def family(self, captured: Captured) -> list[Identity]:
        with _inspect_existing(captured) as (_, attrs):
            return tree(attrs["State"]["Pid"])

    def groups(self, captured: Captured) -> list[str]:
        with _inspect_existing(captured) as (_, attrs):
            groups = (
                hierarchies.group_directory(attrs["State"]["Pid"], name) for name in cgroups.OF_CONTAINERS
            )
            return sorted({str(group) for group in groups if group})

    def _volumes(self) -> dict[str, str]:
        """Maps the container's path of each writable volume to its directory on this host."""
        with self._inspect_container() as (_, attrs):
            writable = (mount for mount in attrs["Mounts"] if mount.get("RW") and mount.get("Source"))
            return {
                mount["Destination"]: mount["Source"] for mount in writable if Path(mount["Source"]).is_dir()
            }

    def life(self, node: Node, before: str) -> Life | None:
        with self._inspect_container() as (api, attrs):
            return lives.read_life(api, attrs, before)

    def _resource_source(self, node: Node) -> _resources.Source | None:
        with self._inspect_container() as (_, attrs):
            if not containers.is_up(attrs):
                return None
            if containers.is_on_this_host(attrs["Id"], pid := attrs["State"]["Pid"]):
                return _resources.of_group([pid], attrs["Id"], attrs["RestartCount"])

        def read() -> _resources.Counters | None:
            with self._inspect_container() as (api, attrs):
                return resources.read_counters(api, attrs)

        return _resources.Source(read, resources.PAUSE)

    def follow_logs(self, node: Node, stream: LogStream) -> None:
        with self._inspect_container() as (api, attrs):
            logs.follow_output(api, attrs, self.engine_url(), stream)

    def why_not_running(self, node: Node) -> str:
        with containers.engine(self.engine_url(), READ_TIMEOUT) as api:
            # Docker lists a container at once, but inspects it only after its start is complete.
            for entry in containers.list_containers(api, all=True, filters={"name": self.container}):
                is_meant = f"/{self.container}" in entry["Names"] and not swarm.slot_of(entry["Labels"])
                if is_meant and entry["State"] in ("exited", "restarting"):
                    return not_running(f"container {entry['State']}")
            attrs = swarm.find(api, self.container)
        if attrs is None:
            return not_running(f"there is no container {self.container}")
        now = attrs["State"]
        if now["Status"] != "running":
            return "paused" if now["Status"] == "paused" else not_running(f"container {now['Status']}")
        if containers.is_on_this_host(attrs["Id"], now["Pid"]):  # Docker doesn't know of SIGSTOP
            with contextlib.suppress(Unreachable):
                return why_not_working(identity(now["Pid"]))
        return ""

    def pids(self, node: Node) -> list[int]:
        """Returns the container's pids, or [] if it runs on another host."""
        with self._inspect_container() as (_, attrs):
            pid = attrs["State"]["Pid"]
            return (
                [process["pid"] for process in tree(pid)]
                if containers.is_on_this_host(attrs["Id"], pid)
                else []
            )

    # Capture

    def capture(self, node: Node) -> Captured:
        """Records the container's state for the rollback. Raises Refused if it is protected, Unreachable if missing."""
        with self._inspect_container() as (api, attrs):
            captured, task = self._capture(attrs), swarm.task_of(attrs)
            along = guests.capture(api, attrs, self.engine_url())
            whys = [captured["why_not_restart"], *(guest["why_not_restart"] for guest in along)]
            whys += [swarm.why_not_replaced(api, task)] if task else []
            return {
                **captured,
                "task": task,
                "may_answer_when_down": bool(task),  # Swarm passes connections on to the other tasks
                "guests": along,
                "why_not_restart": next(filter(None, whys), ""),
            }

    def capture_life(self, node: Node) -> Captured:
        return self.capture(node)

    def capture_followers(self, node: Node, peers: Sequence[Node], captured: Captured) -> Captured:
        """Checks that a database can rejoin its peers after a restart, and records what that needs."""
        if not peers or "id" not in captured:
            return {}
        with _inspect_existing(captured) as (api, attrs):
            rejoining.check(
                node, peers, "container", lambda: start_settings.container_settings(attrs["Config"])
            )
            return databases.capture(node, peers, containers.main_program_name(api, attrs, node.kind))

    def capture_limits(self, node: Node) -> Captured:
        with self._inspect_container() as (_, attrs):
            return {
                **self._capture(attrs),
                "limits": limits.read_limits(attrs),
                "groups": _writable_groups(attrs),
            }

    def capture_networks(self, node: Node) -> Captured:
        with self._inspect_container() as (api, attrs):
            return {**self._capture(attrs), "networks": networks.capture(api, attrs)}

    def _capture(self, attrs: containers.Attrs) -> Captured:
        if why := refusals.why_not_inject(attrs, self.engine_url()):
            raise Refused(why)
        return {
            "engine": self.engine_url(),
            "id": attrs["Id"],
            "name": containers.name_of(attrs),
            "started_at": attrs["State"]["StartedAt"],
            "restarts": attrs["RestartCount"],
            "policy": attrs["HostConfig"].get("RestartPolicy"),
            "why_not_restart": refusals.why_not_restart(attrs),
        }

    # Capabilities: kill, restart

    def signal(self, captured: Captured, signal: str) -> None:
        """Sends a signal unless the container ignores it. The restart policy stays on, except with keep_down."""
        with _inspect_existing(captured) as (api, attrs):
            _check_will_restart(api, captured, graceful=signal != "KILL")
            if containers.is_up(attrs) and containers.reacts_to_signal(api, attrs, SIGNALS[signal]):
                policy.signal(api, attrs, captured, SIGNALS[signal])

    def stop(self, captured: Captured, grace: float) -> None:
        with _inspect_existing(captured) as (api, _):
            _check_will_restart(api, captured, graceful=True)
            api.stop(captured["id"], timeout=math.ceil(grace))

    def start(self, node: Node, captured: Captured) -> None:
        """Restarts the container and those that share its namespaces, unless it was removed or a manager replaces it."""
        with _inspect_captured(captured) as (api, attrs):
            if (
                attrs
                and _is_unmanaged(attrs)
                and (attrs["State"]["Running"] or databases.may_start(captured))
            ):
                policy.start(api, attrs, captured)
            if captured.get("guests") and (now := self.running(node, captured)).gone and not now.untouched:
                guests.start(api, captured["guests"])

    def keep_down(self, captured: Captured, alive: Callable[[], bool]) -> None:
        """Does nothing, since `signal` has already turned the restart policy off."""

    def let_restart(self, captured: Captured) -> None:
        with _inspect_captured(captured) as (api, attrs):
            if attrs:
                policy.restore(api, attrs, captured)

    def running(self, node: Node, captured: Captured) -> ReadBack:
        """Returns whether the container runs, or unknown if it was removed and not replaced."""
        with _inspect_captured(captured) as (api, attrs):
            return _check_running(api, captured, attrs)

    def works(self, node: Node, captured: Captured) -> ReadBack:
        """Verifies that the container runs with its restart policy, as do those that share its namespaces."""
        with _inspect_captured(captured) as (api, attrs):
            own = policy.read_back(attrs, captured, _check_running(api, captured, attrs))
            return guests.read_back(
                api, captured.get("guests", []), databases.add_leader_details(captured, own)
            )

    # Pause

    def pause(self, captured: Captured) -> None:
        with _inspect_existing(captured) as (api, attrs):
            if _was_restarted(captured, attrs):
                raise Refused(f"Container {captured['name']} has just restarted.", "Try again.")
            containers.pause(api, captured["id"])

    def unpause(self, captured: Captured) -> None:
        with _inspect_captured(captured) as (api, attrs):
            if attrs and attrs["State"]["Paused"] and not _was_restarted(captured, attrs):
                api.unpause(captured["id"])

    def unpaused(self, captured: Captured) -> ReadBack:
        """Verifies that the fault's pause of the container has ended."""
        name = captured["name"]
        with _inspect_captured(captured) as (_, attrs):
            if attrs is None:
                return ReadBack(True, f"container {name} was removed meanwhile, and its pause with it")
        if not attrs["State"]["Paused"] and _was_restarted(captured, attrs):
            return ReadBack(True, f"container {name} was restarted, and is not paused")
        if not attrs["State"]["Paused"]:
            how = "runs on" if attrs["State"]["Running"] else f"is {attrs['State']['Status']}, and not paused"
            return ReadBack(True, f"container {name} {how}")
        if _was_restarted(captured, attrs):  # no pause outlives the end of what it paused
            return ReadBack(True, f"container {name} was restarted, and then paused outside chaosboard")
        return ReadBack(False, f"container {name} is still paused")

    # Limit

    def why_not_limit(self, cpu: float | None, memory: int | None) -> str:
        try:
            with self._inspect_container() as (_, attrs):
                groups = _writable_groups(attrs)
                limits.check_controllers(self.engine_url(), groups, cpu, memory)
                if not groups:
                    limits.build_lowering_update(limits.read_limits(attrs), cpu, memory)
        except EngineError as error:
            return str(error)
        return ""

    def limit(self, captured: Captured, mark: str, cpu: float | None, memory: int | None) -> None:
        limits.check_controllers(captured["engine"], captured["groups"], cpu, memory)
        limits.refuse_more(captured["limits"], cpu, memory)
        with _inspect_existing(captured) as (api, _):
            if captured["groups"]:
                group_limits.lower(captured["groups"], cpu, memory)
            else:
                containers.update(
                    api, captured["id"], limits.build_lowering_update(captured["limits"], cpu, memory)
                )

    def usage(self, captured: Captured, mark: str) -> Usage | None:
        if captured["groups"]:
            return group_limits.usage(
                str(Path(limit["file"]).parent) for limit in captured["groups"].values()
            )
        with _inspect_captured(captured) as (api, attrs):
            if attrs is None or not containers.is_up(attrs):
                return None
            return limits.usage(attrs, containers.stats(api, captured["id"]))

    def unlimit(self, captured: Captured, mark: str) -> None:
        if captured["groups"]:
            group_limits.restore(captured["groups"])
            return
        with _inspect_captured(captured) as (api, attrs):
            if attrs and (
                wanted := limits.build_restoring_update(captured["limits"], limits.read_limits(attrs))
            ):
                containers.update(api, captured["id"], wanted)

    def unlimited(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the container has its original CPU and memory limits again."""
        name, groups, old = captured["name"], captured["groups"], captured["limits"]
        if groups:
            try:
                now, left = (
                    limits.describe_limits(*group_limits.read(groups)),
                    group_limits.have_changed(groups),
                )
            except EngineError:
                if group_limits.groups_exist(groups):
                    raise
            if not group_limits.groups_exist(groups):
                return ReadBack(True, f"container {name} has ended or was removed, and its limits with it")
        else:
            with _inspect_captured(captured) as (_, attrs):
                if attrs is None:
                    return ReadBack(True, f"container {name} was removed meanwhile, and its limits with it")
            told = limits.read_limits(attrs)
            now, left = (
                limits.describe_limits(limits.processors(told), told["Memory"]),
                bool(limits.build_restoring_update(old, told)),
            )
        if left:
            had = limits.describe_limits(limits.processors(old), old["Memory"])
            return ReadBack(False, f"container {name} may use {now}; it was {had}")
        return ReadBack(True, f"container {name} may use {now} again")

    # Isolate

    def isolate(self, captured: Captured, mark: str) -> None:
        with _inspect_existing(captured) as (api, attrs):
            networks.disconnect_all(api, attrs, captured["networks"])

    def attached(self, captured: Captured) -> list[str]:
        with _inspect_captured(captured) as (_, attrs):
            return sorted(attrs["NetworkSettings"]["Networks"]) if attrs else []

    def rejoin(self, captured: Captured, mark: str) -> None:
        with _inspect_captured(captured) as (api, attrs):
            if attrs:
                networks.reconnect_all(api, attrs, captured["networks"])

    def rejoined(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the container is back on all its networks."""
        name = captured["name"]
        with _inspect_captured(captured) as (_, attrs):
            if attrs is None:
                return ReadBack(True, f"container {name} was removed")
        if off := networks.unrestored_networks(attrs, captured["networks"]):
            return ReadBack(False, f"container {name} is not as it was on {join(off)}")
        moved = networks.describe_address_changes(attrs, captured["networks"])
        return ReadBack(True, "; ".join([f"container {name} is on its networks again", *moved]))


@contextlib.contextmanager
def _inspect_captured(captured: Captured) -> Iterator[tuple[Any, containers.Attrs | None]]:
    """Yields the engine's API and the captured container's attributes, or None if it was removed."""
    with containers.engine(captured["engine"], ACT_TIMEOUT) as api:
        yield api, containers.inspect(api, captured["id"])


@contextlib.contextmanager
def _inspect_existing(captured: Captured) -> Iterator[tuple[Any, containers.Attrs]]:
    """Yields the engine's API and the captured container's attributes. Raises Unreachable if it is gone."""
    with _inspect_captured(captured) as (api, attrs):
        if attrs is None:
            raise Unreachable(f"Container {captured['name']} has just been removed.")
        yield api, attrs


def _writable_groups(attrs: containers.Attrs) -> Captured:
    """Returns the container's control groups, or {} if it is remote or this user may not write them."""
    groups = group_limits.capture(group_limits.name_of(attrs["Id"], attrs["State"]["Pid"]))
    return groups if group_limits.are_writable(groups) else {}


def _is_unmanaged(attrs: containers.Attrs) -> bool:
    return not swarm.task_of(attrs) and not containers.manager_of(attrs)


def _check_running(api: Any, captured: Captured, attrs: containers.Attrs | None) -> ReadBack:
    if task := captured.get("task") or swarm.task_of(attrs):
        return swarm.check_running(api, captured, task, attrs)
    return containers.check_running(captured, attrs or containers.inspect(api, captured["name"]))


def _check_will_restart(api: Any, captured: Captured, *, graceful: bool) -> None:
    """Raises Refused if the container would not come back. `graceful` means it may exit with code 0."""
    if why := captured["why_not_restart"]:
        raise Refused(why)
    if (
        graceful
        and captured.get("task")
        and (why := swarm.why_not_replaced(api, captured["task"], graceful=True))
    ):
        raise Refused(why)


def _was_restarted(captured: Captured, attrs: containers.Attrs) -> bool:
    return bool(attrs["State"]["StartedAt"] != captured["started_at"])
