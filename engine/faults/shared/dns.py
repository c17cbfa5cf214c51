"""What the faults of names have in common: a name server of ours, laid between a program and the real ones.

`captured["way"]` is where ours is laid over its resolv.conf: on this `host`, `inside` the container of
the process, or in surroundings of its own, in which the process is started again (`restart`).
"""

import importlib.util
import os
from abc import abstractmethod
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar

from engine.drivers import Driver, RemoteDriver
from engine.errors import EngineError, Refused
from engine.faults import Fault, Part
from engine.faults.shared.restart_command import refuse_without_command
from engine.formats.text import join
from engine.host import actor, processes
from engine.host.dns import name_server, resolver
from engine.host.dns.name_server import Harm
from engine.host.namespaces import enter_network
from engine.host.network import networks
from engine.host.restarting import wrapping
from engine.host.storage import mounts
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, Process, ReadBack, Wrap


@dataclass(frozen=True)
class DnsFault(Fault):
    names: list[str] = param(
        ["*"], unit="names", help="Affected names, for example db.internal or *.example.com."
    )
    scope: str = param(
        "process",
        choices=("process", "host"),
        help="Affect only this process, or the whole host. A process that is not in a container is restarted to apply the fault.",
    )
    grace: float = param(
        5.0,
        unit="duration",
        help="Grace period before SIGKILL. During the rollback it is at most 2s.",
    )
    back_within: float = param(15.0, unit="duration", help="Timeout for a restart.")

    breaks: ClassVar[Part] = "DNS"
    measures: ClassVar[str] = "lookups hit"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = Either((Process, Contained))

    def __post_init__(self) -> None:
        if not self.names:
            raise ValueError("Enter host names, or * for all.")

    @abstractmethod
    def harm(self) -> Harm:
        """Returns how the fault's name server treats the queries: which names it delays or fails."""

    def whom(self, nodes: list[str]) -> str:
        """Describes the target, such as `n1` or `the host of n1 for db.internal`."""
        host = "the host of " if self.scope == "host" else ""
        return f"{host}{join(nodes)}" + ("" if self.names == ["*"] else f" for {join(self.names)}")

    @classmethod
    def why_not_here(cls) -> str:
        if why := mounts.why_not_mount():
            return f"{why} Run chaosboard, or its worker on that host, as root."
        if not importlib.util.find_spec("dns"):
            return (
                f"The Python package dnspython is missing on {os.uname().nodename}. "
                "Install it there: apt-get install python3-dnspython, or pip install dnspython."
            )
        return ""

    def _may_end(self, driver: Any, node: Node) -> bool:
        """Returns whether the fault restarts the process. One with its own mount namespace keeps running."""
        if self.scope == "host" or isinstance(driver, RemoteDriver) or not driver.offers(Wrap):
            return False
        with suppress(EngineError):
            return not wrapping.is_in_container(driver.find(node))
        return True

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = dict(driver.capture(node))
        main = driver.family(captured)[0]
        pid = os.getpid() if self.scope == "host" else main["pid"]
        path = resolver.real_path(pid)
        captured |= {
            "path": path,
            "main": main,
            "way": self._choose_way(driver, node, pid, path),
            "missing": (text := resolver.read(pid, path)) is None,
            "text": text,
            "upstreams": resolver.servers(text),
            "address": name_server.free_address(pid),
        }
        if captured["way"] == "restart":
            refuse_without_command(captured)
            captured["ports"] = wrapping.ports(node, driver.family(captured))
        return captured

    def _choose_way(self, driver: Any, node: Node, pid: int, path: str) -> str:
        """Returns where to replace resolv.conf: `host`, `inside` a container, or by a `restart`. May raise Refused."""
        if self.scope == "host":
            if needed := resolver.own_names(os.environ):
                raise Refused(
                    f"Can't inject DNS faults on this host: chaosboard depends on it. {join(needed)}.",
                    "Use `scope: process`, or use IP addresses in those settings.",
                )
            resolver.refuse_covered(path)
            return "host"
        if wrapping.namespace(pid, "mnt") != wrapping.namespace(os.getpid(), "mnt"):
            return "inside"
        if not driver.offers(Wrap):
            raise Refused(
                f"{node.name} can't be restarted with its own resolv.conf, which this fault needs.",
                "Use `scope: host` instead.",
            )
        wrapping.refuse_elsewhere(pid)
        wrapping.refuse_missing(resolver.PROGRAMS, "give a process a resolv.conf of its own")
        return "restart"

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Starts chaosboard's name server, and points the node's resolv.conf at it."""
        path, way = captured["path"], captured["way"]
        pid = os.getpid() if way == "host" else captured["main"]["pid"]
        ours = resolver.write_replacement(
            mark, resolver.replace_servers(captured["text"], captured["address"], mark)
        )
        if captured["missing"]:
            resolver.create_placeholder(pid, path)
        actor.start(mark)
        if way == "restart":
            wrapping.restart(
                driver,
                node,
                captured,
                lambda pid: _is_in_fault_namespace(pid, mark),
                environ={},
                before=resolver.command_prefix(mark, path),
                grace=self.grace,
                within=self.back_within,
            )
            return
        mounts.bind(pid, ours, path)
        if not mounts.has_marked_mount(pid, mark):
            raise EngineError(f"Could not mount a replacement over {path} of {node.name}.")

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        if captured["way"] == "inside":
            if processes.status(captured["main"]) == "gone":
                raise EngineError(f"{node.name} ended before the fault was injected.")
            enter_network(f"/proc/{captured['main']['pid']}/ns/net")
        name_server.serve(captured["address"], captured["upstreams"], self.harm(), alive, actor.acting)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        return True

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        """Counts the lookups that were hit. Without any, the node may cache names or bypass the fault."""
        if not mounts.holders(mark):
            return Effect(False)
        ask = partial(name_server.hits, captured["address"])
        inside = captured["way"] == "inside"
        hits = networks.inside(f"/proc/{captured['main']['pid']}/ns/net", ask) if inside else ask()
        if hits is None:
            return Effect(None if actor.describe_processes(mark) else False)
        return Effect.counted(True, hits, "lookup")

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if captured["way"] == "restart":
            wrapping.end(driver, node, captured, lambda pid: _is_in_fault_namespace(pid, mark), self.grace)
        for pid in mounts.holders(mark):
            mounts.unbind(pid, mark)
        actor.end(mark)
        if captured["missing"]:
            resolver.remove_placeholder(
                os.getpid() if captured["way"] != "inside" else captured["main"]["pid"], captured["path"]
            )
        resolver.replacement_file(mark).unlink(missing_ok=True)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if pids := mounts.holders(mark):
            return ReadBack(
                False, f"pid {pids[0]} still sees chaosboard's file in place of {captured['path']}"
            )
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"the name server of the fault is still there: {join(left)}")
        if resolver.replacement_file(mark).exists():
            return ReadBack(False, f"the file {resolver.replacement_file(mark)} is still there")
        asked = f"DNS lookups go to {join(captured['upstreams'])} again"
        if captured["way"] != "restart":
            return ReadBack(True, asked)
        answer: ReadBack = driver.running(node, captured)
        return ReadBack(answer.gone, f"{answer.text}; {asked}") if answer.gone else answer


def _is_in_fault_namespace(pid: int, mark: str) -> bool:
    """Returns whether the process was restarted in a mount namespace with this fault's resolv.conf."""
    own = wrapping.namespace(os.getpid(), "mnt")
    return wrapping.namespace(pid, "mnt") not in ("", own) and mounts.has_marked_mount(pid, mark)
