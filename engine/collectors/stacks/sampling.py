"""Takes one sample: the stacks of all threads in the processes of a node."""

import math
import os
import re
import subprocess
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from engine import drivers, kinds
from engine.collectors.stacks import go, jvm, preloaded, python
from engine.collectors.stacks.threads import Thread, Wait, waits
from engine.drivers.kubernetes.driver import Kubernetes
from engine.drivers.local import node_pids
from engine.drivers.ssh import remote_engine
from engine.errors import EngineError, Refused, Unreachable
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.host import processes, under_exec
from engine.host.code import Preloads, distributions, go_binary, sources
from engine.runtime.clock import now_ns
from engine.target import Node

APPLICATIONS = ("http", "grpc", "worker", "tcp")  # kinds of service
MAX_PROCESSES = 17  # of one node: a master and 16 workers
MAX_FRAMES = 80
SEARCH_INTERVAL = 5.0  # seconds between two searches for the preloads of a node that is down
LOG_ERRORS = "Make the service log a stack trace when a call fails."
_NO_RIGHTS = "reading its process is not permitted. Run chaosboard as root, with CAP_SYS_PTRACE."
_NO_ANSWER = "its process ended or did not answer. Run the test again."
_OTHER_STORES = (
    "CassandraDaemon",
    "PulsarBrokerStarter",
    "-Dsolr.solr.home",
    "-Dactivemq.home",
)
_SLOW_LOG = "Set `slowlog` and `request_slowlog_timeout = 2s` in the pool of PHP-FPM."
_EVENT_LOOP = re.compile(r"/(asyncio|gevent|eventlet|trio|twisted)/|io\.netty\.")
_SLEEP = re.compile(r"\tat (\S+/)?java\.lang\.Thread\.sleep|time\.Sleep\(|.*/asyncio/tasks\.py.* in sleep$")

Frames = tuple[stack_traces.Frame, ...]


@dataclass
class Stack:
    """The threads that have the same frames up to the first one in own code, whichever route led there."""

    text: str
    root: str
    own: list[str]
    trace: stack_traces.Trace | None
    threads: dict[str, Wait] = field(default_factory=dict)

    @property
    def is_awaited(self) -> bool:
        return any(wait.is_awaited for wait in self.threads.values())


@dataclass
class Sample:
    at: int = field(default_factory=now_ns)
    stacks: dict[Frames, Stack] = field(default_factory=dict)
    missing: str = ""  # why a process could not be read, and the remedy
    programs: list[str] = field(default_factory=list)
    is_native: bool = False  # no process has a known runtime

    @property
    def has_event_loop(self) -> bool:
        """Returns whether the node has an event loop whose waiting calls can't be seen."""
        stacks = self.stacks.values()
        return any(_EVENT_LOOP.search(each.text) for each in stacks) and not any(
            each.is_awaited for each in stacks
        )


class Sampler:
    """Samples one node. A process that has refused is not asked again."""

    def __init__(self) -> None:
        self._refusals: dict[int, str] = {}
        self._packages: dict[int, list[str]] = {}
        self._preloads: Preloads | None = None
        self._search_at = 0.0
        self.sources: sources.Sources | None = None
        self._examined: list[int] = []

    def prepare(self, node: Node, check_access: Callable[[], None]) -> None:
        """Asks a Node.js process under `exec` to track where its calls begin. Repeat this within 10 s."""
        try:
            if not self._preloads and time.monotonic() >= self._search_at:
                self._search_at = math.inf  # a node without preloads gets none later
                if preloads := Preloads.of(local_pids_of(node)[0]):
                    check_access()
                self._preloads = preloads
            if self._preloads:
                self._preloads.renew()
        except (EngineError, psutil.Error, OSError):  # a sample says why
            self._preloads, self._search_at = None, time.monotonic() + SEARCH_INTERVAL

    def close(self) -> None:
        if self._preloads:
            self._preloads.close()

    def take(self, node: Node) -> Sample:
        sample = Sample()
        try:
            dump = _ask_agent(node) or self.dump(node)
        except EngineError as error:
            return Sample(missing=str(error))
        sample.missing = dump["missing"]
        sample.programs = dump.get("programs", [])  # an older agent sends none
        sample.is_native = dump.get("native", False)
        for process in dump["processes"]:
            for frames, threads in process["stacks"]:
                stack = sample.stacks.setdefault(
                    *_parse_stack(tuple(frames), process["root"], process["own"])
                )
                stack.threads |= {id: Wait(*wait) for id, wait in threads.items()}
        return sample

    def dump(self, node: Node) -> Json:
        """Reads the node's processes on this host. An agent sends the result to the run."""
        dump: Json = {"processes": [], "missing": ""}
        try:
            pids = local_pids_of(node)
        except EngineError as error:
            return {**dump, "missing": str(error)}
        except (psutil.AccessDenied, PermissionError):
            return {**dump, "missing": _NO_RIGHTS}
        except (psutil.Error, OSError):
            return {**dump, "missing": _NO_ANSWER}
        dump["programs"] = _programs(pids)
        if pids != self._examined:
            self._examined, self.sources = pids, sources.of_processes(pids) or self.sources
        if preloads := Preloads.of(pids[0]):
            self._preloads = preloads
            with suppress(OSError):
                preloads.ask()
        for pid in pids:
            try:
                if pid not in self._refusals and (
                    process := self._read_process(node, pid, pids[0], preloads)
                ):
                    dump["processes"].append(process)
            except PermissionError:
                self._refusals[pid] = _NO_RIGHTS
            except Refused as error:
                self._refusals[pid] = str(error)
            except EngineError as error:
                dump["missing"] = str(error)
            except (OSError, ValueError, subprocess.TimeoutExpired):
                dump["missing"] = _NO_ANSWER
        if not dump["processes"] and not dump["missing"]:
            reasons = (self._refusals[pid] for pid in pids if pid in self._refusals)
            dump["missing"] = next(
                reasons, "chaosboard reads only the stacks of Python, Java, Go, Node.js and Ruby."
            )
            dump["native"] = self._refusals.keys().isdisjoint(pids)
        return dump

    def _read_process(self, node: Node, pid: int, main: int, preloads: Preloads | None) -> Json | None:
        if pid not in self._packages:
            self._packages[pid] = distributions.own_packages(pid) or distributions.own_packages(main)
        root = processes.link(f"/proc/{pid}/cwd")
        if not (
            threads := [t for t in _read_threads(pid, node, preloads, root, self._packages[pid]) if t.frames]
        ):
            return None
        by_task = waits(pid)
        stacks: dict[tuple[str, ...], dict[str, Wait]] = {}
        for thread in threads:
            wait = (
                Wait(is_idle=True) if any(map(_SLEEP.match, thread.frames[:5])) else by_task.get(thread.task)
            )
            stacks.setdefault(thread.frames, {})[f"{pid} {thread.id}"] = (wait or Wait())._replace(
                is_awaited=thread.is_awaited
            )
        return {"root": root, "own": self._packages[pid], "stacks": list(stacks.items())}


def _ask_agent(node: Node) -> Json | None:
    """Returns the stacks that the agent of a pod reads, or None without one. Raises EngineError."""
    if not isinstance(driver := drivers.control(node), Kubernetes) or not driver.agent:
        return None
    ((_, agent),) = driver.others()
    assert isinstance(agent, remote_engine.RemoteDriver)
    return agent.ask({"do": "stacks", "node": agent.remote_node(node)})["stacks"]


def local_pids_of(node: Node) -> list[int]:
    driver = drivers.control(node)
    if driver is None:
        raise Refused("it has no driver that finds its process.", "Give the node a driver.")
    try:
        if isinstance(driver, Kubernetes):
            pids = driver.local_pids(node)
        else:
            pids = [] if isinstance(driver, remote_engine.RemoteDriver) else node_pids.pids_of(node)
    except Unreachable:
        pids = []
    if not pids:
        raise Unreachable(
            "its process is not on chaosboard's host.",
            "Run chaosboard where the node runs, or use agents for pods.",
        )
    if why := processes.why_protected(pids[0]):
        raise Refused(why)
    return pids[:MAX_PROCESSES]


def programs_of(node: Node, check_access: Callable[[], None]) -> list[str]:
    """Returns the names of the node's programs, or none if its processes can't be seen from this host."""
    with suppress(EngineError, psutil.Error, OSError):
        check_access()
        return _programs(local_pids_of(node))
    return []


def _programs(pids: list[int]) -> list[str]:
    """Returns the names of the processes without children. A parent is a master, a shell or a supervisor."""
    names, parents = {}, set()
    for pid in pids:
        with suppress(psutil.Error):
            process = psutil.Process(pid)
            names[pid] = process.name()
            parents.add(process.ppid())
    return sorted({name for pid, name in names.items() if pid not in parents})


def _read_threads(pid: int, node: Node, preloads: Preloads | None, root: str, own: list[str]) -> list[Thread]:
    """Reads a process's threads as its runtime allows. An unknown runtime, such as a shell, gives none."""
    state = processes.status(processes.identity(pid))
    if state == "gone" or under_exec.is_own(pid):
        return []
    if state in (psutil.STATUS_STOPPED, psutil.STATUS_TRACING_STOP) or processes.is_frozen(pid):
        raise Unreachable(
            "its process was paused.",
            "Inject the fault only into the dependency, so that this service keeps running.",
        )
    program = os.path.basename(os.readlink(f"/proc/{pid}/exe")).removesuffix(" (deleted)")
    if _is_store(program, Path(f"/proc/{pid}/cmdline").read_text("utf-8", "replace").split("\0")):
        raise Refused("it is a data store.", "Look at the stacks of its callers.")
    if program == "java":  # a program that only embeds a JVM may end at SIGQUIT
        return jvm.threads(pid)
    if program.startswith("node"):
        return preloaded.nodejs_promises(pid, preloads, root, own)
    if program.startswith("ruby"):
        return preloaded.ruby_threads(pid, preloads)
    if program.startswith("php"):
        remedy = _SLOW_LOG if "fpm" in program else LOG_ERRORS
        raise Refused("PHP's stack can only be inspected from inside the process.", remedy)
    if program.startswith(("python", "uwsgi")) or b"/libpython" in Path(f"/proc/{pid}/maps").read_bytes():
        return _python_threads(pid, preloads)
    return go.threads(pid, node) if go_binary.is_go(pid) else []


def _python_threads(pid: int, preloads: Preloads | None) -> list[Thread]:
    """Returns a Python process's threads and asyncio tasks. The tasks need neither py-spy nor its rights."""
    try:
        threads = python.threads(pid)
    except (EngineError, PermissionError):
        if tasks := preloaded.asyncio_tasks(pid, preloads):
            return tasks
        raise
    has_loop = any("/asyncio/" in frame for thread in threads for frame in thread.frames)
    has_loop = has_loop or b"/uvloop/" in Path(f"/proc/{pid}/maps").read_bytes()
    return [*threads, *preloaded.asyncio_tasks(pid, preloads if has_loop else None)]


def _is_store(program: str, words: list[str]) -> bool:
    """Returns whether a command runs a data store, which may have been added as a plain HTTP or TCP service."""
    stores = [name for kind, cls in kinds.REGISTRY if kind not in APPLICATIONS for name in cls.programs]
    marks = [*(name for name in stores if not name.islower()), *_OTHER_STORES]
    return program in stores or (
        program == "java" and any(re.search(rf"{re.escape(mark)}\b", " ".join(words)) for mark in marks)
    )


def _parse_stack(frames: tuple[str, ...], root: str, own: list[str]) -> tuple[Frames, Stack]:
    """Returns a stack's key and the stack. A long one keeps its innermost frames and those around own code."""
    heading = ["Stack (most recent call first):"] if frames[0].startswith("  File") else []
    trace = stack_traces.read_stack("\n".join([*heading, *frames]), root, own)
    parsed = trace.frames if trace else ()
    first_own = next((i for i, frame in enumerate(parsed) if frame.is_own), len(parsed))
    half = MAX_FRAMES // 2
    resume = max(half, first_own - half // 2)
    gap = ["\t..."] if resume > half else []
    kept = [*frames[:half], *gap, *frames[resume : resume + half]]
    return parsed[: first_own + 1], Stack("\n".join([*heading, *kept]), root, own, trace)
