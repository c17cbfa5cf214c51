"""All logs of one node: what its driver follows, the files of its processes, and those that its service names."""

import json
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import partial

import psutil

from engine.drivers.local import systemctl
from engine.drivers.local.node_pids import pids_of
from engine.drivers.logs import journal, outputs, slow_log
from engine.drivers.logs.files import Claims, LogFiles
from engine.drivers.logs.reading import Chunk
from engine.drivers.logs.stream import Logs, LogStream
from engine.drivers.shared.base import control
from engine.drivers.shared.found_process import FoundProcess
from engine.drivers.ssh.remote_engine import RemoteDriver
from engine.errors import EngineError, Refused, Unreachable
from engine.host import processes
from engine.host.code import distributions, own_code, sources
from engine.host.footprints import is_forwarder
from engine.host.sockets import address_owners
from engine.target import Node, Target
from engine.target.capabilities import Host

SEARCH_INTERVAL = 2.0  # seconds between two searches for new processes and files, at least
SEARCH_LOAD = 0.005  # the share of a processor that the searches of one node may use
MAX_PROCESSES = 32  # of one node, whose files are examined
MAX_PROGRAMS = 6  # processes of one node, whose packages are read
NAME_THEM = "List log files on this host under `logs`."


class NodeLogs:
    """`learn` is given the node's environment before any line that may quote it.

    `check_access` is called before each new process or container is read, and may raise Refused.
    """

    def __init__(
        self,
        service: Target,
        node: Node,
        claims: Claims,
        learn: Callable[[Mapping[str, str]], None],
        check_access: Callable[[], None] = lambda: None,
    ) -> None:
        self._check_access = check_access
        self.node = node  # the caller keeps it current
        self.root = ""  # the node's working directory
        self.own: set[str] = set()  # the application's own packages
        self.command = ""  # the package of the framework that its command starts
        self.folders: set[str] = set()  # in which its own code lies
        self.sources: sources.Sources | None = None
        self._named, self._learn, self._problem = service.log_files, learn, ""
        self._files = LogFiles(service.name, claims)
        self._main: processes.Identity | None = None
        self._pids: list[int] = []
        self._search_at = 0.0
        self._environment: Mapping[str, str] = {}
        driver = control(node)
        self._stream: LogStream | None = None
        if isinstance(driver, Logs):
            self._open(self._follow)
        self._has_processes = isinstance(driver, Host) or not isinstance(driver, Logs)

    @property
    def is_read(self) -> bool:
        return self._files.has_read or bool(self._stream and self._stream.has_connected)

    @property
    def missing(self) -> str:
        """Returns why no log has been read and what to do about it, or "" if one has."""
        of_stream = self._stream and (
            self._stream.problem or "The log did not open in time. Try a longer run."
        )
        return "" if self.is_read else self._files.problem or of_stream or self._problem

    def read(self, *, is_last: bool = False) -> Iterator[Chunk]:
        """Yields the new text of the node's stream and files. Searches for new files now and then."""
        if time.monotonic() >= self._search_at or (is_last and self._named):
            began = time.thread_time()
            self._search()
            pause = (time.thread_time() - began) / SEARCH_LOAD
            self._search_at = time.monotonic() + max(SEARCH_INTERVAL, pause)
        if self._stream:
            chunks = self._stream.read()
            self.root = self._stream.root or self.root
            if self._environment != self._stream.environment:
                self._environment = self._stream.environment
                self._learn(self._environment)
            yield from chunks
        yield from self._files.read()

    def only_language(self, source: str) -> str:
        """Returns the node's language if only that tells its tracebacks apart in a shared file, or ""."""
        return self._files.language if source in self._files.shared else ""

    def only_pids(self, source: str) -> list[int] | None:
        """Returns the node's pids if only those tell its messages apart in a shared file, or None."""
        return self._pids if source in self._files.shared_by_pid else None

    @property
    def file_problem(self) -> str:
        return self._files.problem

    def close(self) -> None:
        self._files.close()
        if self._stream:
            self._stream.close()

    def _open(self, follow: Callable[[LogStream], None]) -> None:
        self._stream = LogStream(follow)

    def _follow(self, stream: LogStream) -> None:
        if isinstance(driver := control(self.node), Logs):
            self._check_access()
            pids = getattr(driver, "local_pids", getattr(driver, "pids", None))
            if pids and (self.sources or not stream.has_connected):
                with suppress(EngineError):
                    self._add_packages(pids(self.node))
            driver.follow_logs(self.node, stream)

    def _add_packages(self, pids: list[int]) -> None:
        """Learns from the processes which packages and folders hold the application's own code."""
        if not self.sources:
            self.own = self.own.union(*map(distributions.own_packages, pids[:MAX_PROGRAMS]))
            self.command = next(filter(None, map(own_code.command_package, pids[:MAX_PROGRAMS])), "")
        self.sources = sources.of_processes(pids[:MAX_PROGRAMS]) or self.sources
        self.folders.update(self.sources.folders if self.sources else ())

    def _search(self) -> None:
        try:
            if self._has_processes:
                self._search_processes()
        except (EngineError, psutil.Error, OSError) as error:
            unseen = f"The process of {self.node.name} can't be examined. {NAME_THEM}"
            self._problem = self._problem or (str(error) if isinstance(error, EngineError) else unseen)
            self._has_processes = self._main is not None or not isinstance(error, Refused)
        for pattern in self._named:
            self._files.add_named(pattern)

    def _search_processes(self) -> None:
        """Finds the node's processes, learns their environment, and tails the logs that they have open."""
        found = []
        if is_new := self._main is None or processes.status(self._main) == "gone":
            pid = self._find_readable_process()
            found = outputs.find_pm2_logs(pid, self.node.control_params.get("port"))
            self._main = processes.identity(pid)
            self._inspect_stderr(pid)
        assert self._main
        family = [self._main["pid"], *processes.descendants(self._main["pid"])]
        for pid in set(family[:MAX_PROCESSES]) - set(self._pids):
            with suppress(psutil.Error, ValueError, AttributeError):
                self._learn(environment := psutil.Process(pid).environ())
                of_pm2 = json.loads(environment.get("pm2_env", "{}"))  # the variables of its cluster mode
                self._learn({name: value for name, value in of_pm2.items() if isinstance(value, str)})
        if is_new:
            self._add_packages(family)
            self._files.runtimes = {pid: own_code.runtime(pid) for pid in family[:MAX_PROCESSES]}
            found += [log for pid in family[:MAX_PROGRAMS] for log in slow_log.find_slow_logs(pid)]
        self._pids = family[:MAX_PROCESSES]
        for path, link in (*found, *outputs.find_open_logs(self._pids)):
            self._files.add_output(path, link, family)
            # Valkey opens its log anew for each line.
            if self.node.control == "lab" and path.endswith(".out"):
                for beside in outputs.expand_log_pattern(f"{path.removesuffix('.out')}.log"):
                    self._files.add_output(beside, beside, family)

    def _find_readable_process(self) -> int:
        """Returns the node's main pid. Raises for a protected process, such as chaosboard's database."""
        node, driver = self.node, control(self.node)
        if isinstance(driver, RemoteDriver):
            raise Refused(
                f"The {node.control} driver does not read logs.", "Read the logs on the node's host."
            )
        if driver and driver.offers(Host):
            pid = main_pid(node)
            why = driver.why_not_inject(node)
        else:
            holder = address_owners.server_at(*node.own_endpoint) if node.protocol == "tcp" else None
            if holder is None or node.control == "toxiproxy" or is_forwarder(holder):
                raise Refused(f"No process of {node.name} is known.", "Choose a driver, or set `logs`.")
            pid = processes.main_process(holder)
            why = processes.why_not_inject(pid)
        self._check_access()
        if why:
            raise Unreachable(f"The log of {node.name} is not read. {why}")
        return pid

    def _inspect_stderr(self, pid: int) -> None:
        """Notes where the process writes its errors, and follows the journal if they go there."""
        self.root = processes.link(f"/proc/{pid}/cwd")
        output = processes.link(f"/proc/{pid}/fd/2")
        kinds = {"pipe:": "a pipe", "socket:": "a socket", "/dev/pts": "a terminal", "/dev/null": "/dev/null"}
        where = next(
            (words for start, words in kinds.items() if output.startswith(start)), "no readable file"
        )
        self._problem = (
            f"{self.node.name} writes its output to {where}. Redirect it to a file, or set `logs`."
        )
        if output.startswith("socket:") and not self._stream:
            user, unit = systemctl.unit_of(pid)
            if unit:
                self._open(partial(journal.follow_journal, user, unit))


def main_pid(node: Node) -> int:
    """Returns the node's main pid without a full capture, which may query the server. Raises EngineError."""
    driver = control(node)
    return driver.find(node) if isinstance(driver, FoundProcess) else pids_of(node)[0]
