"""Evidence outside of runs: how a node ended, and its last log lines."""

import time
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import asdict

from engine import drivers
from engine.collectors.records.known_secrets import NodeSecrets, reveal_secrets
from engine.collectors.shared import exit_rows
from engine.collectors.shared.log_lines import clean_text
from engine.collectors.shared.log_patterns import Patterns
from engine.collectors.shared.log_reader import LogReader
from engine.drivers.local import exit_watch
from engine.drivers.logs import files, past, reading
from engine.formats.json_object import Json
from engine.host.exits import exit_monitor
from engine.runtime.clock import NS, now_ns
from engine.target import Node, Target

__all__ = ["NodeSecrets", "Postmortem", "reveal_secrets"]

RESTART = 10.0  # seconds after an exit in which a supervisor may start the node again
MAX_MESSAGES, MAX_SOURCES = 20, 3  # of one log, and logs of one node; a traceback is one message


class Postmortem:
    """Keeps a node's last exit and finds its logs. Call `poll` at least once a minute. `check_access` raises Refused if
    the node may not be read.
    """

    def __init__(
        self,
        service: Target,
        node: Node,
        claims: files.Claims,
        secrets: NodeSecrets,
        check_access: Callable[[], None],
    ) -> None:
        self.node, self.secrets = node, secrets
        self.exit: Json = {}  # the latest, with the keys of `measurements.exits`; `at` is in epoch seconds
        self.pids: tuple[int, ...] = ()  # of the last two main processes
        self._service, self._claims, self._check_access = service, claims, check_access
        self._exits = exit_watch.ExitWatch(node, is_light=True)
        self._end: Json = {}
        self._was_running = False
        self._logs: past.PastLogs | None = None

    @property
    def has_just_ended(self) -> bool:
        """Returns whether the node ended lately, so that a poll is due for its exit or its next process."""
        is_recent = self._was_running or 0 < time.time() - self.exit.get("at", 0) < RESTART
        return is_recent and not self._exits.lineage.main

    def poll(self) -> None:
        """Finds the node's present process and its log files, and reads no log. Raises EngineError."""
        if self._service.logs is not False:
            self._logs = self._logs or past.PastLogs(
                self._service, self.node, self._claims, self.secrets.add, self._check_access
            )
            self._logs.locate()
        if isinstance(drivers.control(self.node), drivers.RemoteDriver):
            return  # asking would keep an engine running on that host
        life, exits = self._exits.poll(self.node)
        if life is None and self._logs and self._logs.pid not in (0, *self.pids):
            exit_monitor.MONITOR.follow(self._exits.lineage, self._logs.pid)  # no driver knows this process
        for end in map(asdict, exits):
            self._end = exit_rows.merge(self._end if self._end.get("life") == end["life"] else {}, end)
            facts = {key: self._end[key] for key in ("status", "signal", "out_of_memory")}
            self.exit = {
                **facts,
                "how": exit_rows.describe_exit(self._end),
                "at": time.time() - (now_ns() - end["at"]) / NS,
            }
        self._was_running = bool(pid := self._exits.lineage.main)
        if pid not in (0, *self.pids):
            self.pids = (*self.pids[-1:], pid)

    def last_lines(self) -> list[Json]:
        """Returns a row with the masked end of each log, or one row that says why there is none."""
        if self._logs is None:
            return []
        if self.node.control in ("process", "systemd") and not self.pids:  # so its secrets are unknown
            return [{"missing": f"{self.node.name} was not running when chaosboard looked for its log."}]
        readers: dict[str, LogReader] = defaultdict(LogReader)
        texts: dict[str, deque[str]] = defaultdict(lambda: deque(maxlen=MAX_MESSAGES))
        pace, mask = reading.Pacer(), Patterns(lambda text: self.secrets.mask(self.node, text)).example
        for source, text, at, _ in self._logs.read_end():
            texts[source].extend(message.text for message in readers[source].feed(text, at))
            pace()
        rows = []
        for source, reader in list(readers.items())[:MAX_SOURCES]:
            texts[source].extend(message.text for message in reader.finish())
            rows.append(
                {"source": mask(clean_text(source)), "text": mask(clean_text("\n".join(texts[source])))}
            )
        return rows or [{"missing": mask(clean_text(self._logs.missing)) or "The log has no lines."}]

    def forget_logs(self) -> None:
        """Closes the node's logs. Call it when the node is back, since its new process may write elsewhere."""
        if self._logs:
            self._logs.close()
            self._logs = None

    def close(self) -> None:
        self.forget_logs()
        exit_monitor.MONITOR.exits(self._exits.lineage, last=True)
