"""The supervisor, which also stores the seed and restarts its parts when Python code changes."""

import json
import os
import queue
import secrets
import shutil
import sys
import threading
import time
from pathlib import Path

from watchfiles import PythonFilter, watch

from chaosboard.supervisor import fork_server, preparation
from chaosboard.supervisor.board import Board
from chaosboard.supervisor.part import GivenUp
from chaosboard.supervisor.preparation import CannotStart
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from tests.dev import stand_ins

WATCHED = [ROOT / name for name in ("apps", "chaosboard", "engine")]
# Each start removes these. Undo records and fetched programs stay.
DATA = ("db.sqlite3*", "runs", "histories", "memory", "halt", "logs")


class DevBoard(Board):
    def __init__(self, state: Path, port: int) -> None:
        super().__init__(state, "127.0.0.1", port, demo=False)
        self._changes: queue.SimpleQueue[Path] = queue.SimpleQueue()
        self._settings: dict[str, str] = {}
        self._is_engine_changed = False

    def _start(self) -> int:
        self._remove_data()
        if not (password := self.state / "password").exists():
            password.write_text(secrets.token_urlsafe(12))
        (self.state / stand_ins.FILE).write_text(json.dumps(stand_ins.start()))
        self._settings = {
            "DJANGO_SETTINGS_MODULE": "tests.dev.settings",
            "DEBUG": os.environ.get("DEBUG") or "1",
            PORTS: os.environ.get(PORTS) or str(stand_ins.start_unlisted(self.state)),
        }
        watcher = threading.Thread(target=self._watch)
        watcher.start()
        try:
            return super()._start()
        finally:
            self.stopping.set()
            watcher.join()

    def _remove_data(self) -> None:
        for path in (path for pattern in DATA for path in self.state.glob(pattern)):
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()

    def _environ(self) -> dict[str, str]:
        self._settings = super()._environ() | self._settings
        return self._settings  # the supervisor adds REDIS_URL

    def _prepare(self, environ: dict[str, str]) -> None:
        super()._prepare(environ)
        self._run("seed")

    def _run(self, module: str) -> None:
        began = time.monotonic()
        done = self.forks.run([sys.executable, "-m", f"tests.dev.{module}"], module)
        if done is None or done.returncode:
            why = done.stderr if done else self._log_of_imports()
            raise CannotStart("The start was interrupted." if self.stopping.is_set() else why)
        self.say(f"  {module:<16}done in {time.monotonic() - began:3.1f} s")

    def _log_of_imports(self) -> str:
        return (self.state / "logs" / f"{fork_server.NAME}.log").read_text()

    def _report_start(self, password: str | None, linked: str) -> None:
        if not self.stopping.is_set():
            self.say(
                f"chaosboard is running at {self.url} (started in {time.monotonic() - self.began:.1f} s)"
            )
            self.say(f"Sign in: admin / {(self.state / 'password').read_text()}")
            self.say(f"Changes to the code are reloaded. Logs are in {self.state / 'logs'}.")
            self.say("Press Ctrl-C to roll back all faults and stop. The next start has fresh data.")

    def _watch(self) -> None:
        for changes in watch(*WATCHED, watch_filter=PythonFilter(), stop_event=self.stopping):
            for _, path in changes:
                self._changes.put(Path(path))

    def _keep_running(self) -> None:
        """A mistake in the code does not end the supervisor."""
        while not self.stopping.is_set():
            try:
                if not self._changes.empty():
                    self._reload()
                self._run_until(lambda: not self._changes.empty())
            except (CannotStart, GivenUp) as error:
                self.say(f"{str(error).strip()}\nWaiting for the next change.")
                while self._changes.empty() and not self.stopping.wait(0.1):
                    pass

    def _reload(self) -> None:
        began = time.monotonic()
        changed = [self._changes.get() for _ in range(self._changes.qsize())]
        self._is_engine_changed |= any(path.is_relative_to(ROOT / "engine") for path in changed)
        self.say(f"{changed[-1].relative_to(ROOT)} has changed.")
        keepers = [keeper for keeper in self.keepers if keeper.part.forked]
        for keeper in keepers:
            keeper.terminate()
            keeper.up, keeper.failures = False, 0
        self.forks.stop()
        is_imported = self.forks.start(self.state, ROOT, self._settings)
        for keeper in keepers:
            keeper.stop()
        if not is_imported:
            raise CannotStart(self._log_of_imports())
        preparation.prepare_database(ROOT, self._settings, self.forks, self.say)
        if self._is_engine_changed:
            self._run("analysis")
            self._is_engine_changed = False
        self._run_until(self._all_up)
        self.say(f"Reloaded in {time.monotonic() - began:.1f} s.")
