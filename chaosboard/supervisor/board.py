"""The supervisor's main loop, and the orderly shutdown."""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING

from chaosboard import environment, ports, processes
from chaosboard.demo import REQUEST_FILE
from chaosboard.supervisor import _address, _demo_links, fork_server, links, parts, preparation
from chaosboard.supervisor.forks import ForkServer
from chaosboard.supervisor.part import GivenUp, Keeper
from chaosboard.supervisor.preparation import CannotStart
from engine.formats.text import count
from engine.runtime import venv
from engine.undo import warden

if TYPE_CHECKING:
    from chaosboard.demo.systems import Demo

HOME = Path(__file__).resolve().parents[2]
POLL_INTERVAL = 0.1  # seconds
IDLE_POLL_INTERVAL = 1.0  # seconds, while all parts are up
# Parts that can inject faults stop before the second rollback; the warden stops after it.
INJECTORS = ("demo", "beat", "worker-runs", "worker-control", "web")


def say(text: str) -> None:
    print(text, flush=True)


class Board:
    def __init__(self, state: Path, host: str, port: int, *, demo: bool, say: Callable[[str], None] = say):
        self.state = state
        self.host = host
        self.port = port
        self.say = say
        self.url = parts.url_of(host, port)
        self.keepers: list[Keeper] = []
        self.demo: Demo | None = None
        self._with_demo = demo
        self._demo_starting = False
        self.stopping = threading.Event()
        self.forks = ForkServer(self.stopping)
        self.began = time.monotonic()

    def run(self) -> int:
        """Runs until a signal, and returns the exit status."""
        self._listen_for_signals()
        preparation.check_python()
        preparation.make_state(self.state)
        lock = preparation.take_lock(self.state, self.url)
        with lock:
            (self.state / "supervisor.pid").write_text(f"{os.getpid()}\n", encoding="utf-8")
            for line in preparation.clear_leftovers(self.state, HOME):
                self.say(line)
            _demo_links.close_demo_links(self.state)
            (self.state / REQUEST_FILE).unlink(missing_ok=True)  # meant for an earlier start
            preparation.check_port(self.host, self.port)
            try:
                status = self._start()
            finally:
                left = self._shut_down()
            (self.state / "supervisor.pid").unlink(missing_ok=True)
        return 1 if left else status

    def _start(self) -> int:
        try:
            self.say(f"Starting chaosboard in {self.state}")
            preparation.fetch_programs(self.say, self.stopping)
            linked = _address.publish(self.state, self.host, self.port)
            environ = self._environ()
            self._redis(environ)
            password = self._prepare(environ)
            self.keepers.append(links.LinkKeeper(links.part(self.state), self.state, HOME, {}, self.say))
            self._add(parts.board(self.state, self.host, self.port), environ)
            self._run_until(self._all_up)
            self._report_start(password, linked)
            if self._with_demo and not self.stopping.is_set():
                self._start_demo()
            self._keep_running()
        except (GivenUp, CannotStart) as error:
            self.say(f"Stopping: {error}")
            return 1
        return 0

    def _keep_running(self) -> None:
        self._run_until(self._check_demo_request)

    def _prepare(self, environ: dict[str, str]) -> str | None:
        """Starts the fork server and migrates the tables. Returns the password of a new administrator."""
        began = time.monotonic()
        if forking := self.forks.start(self.state, HOME, environ):
            self.say(f"  {fork_server.NAME:<16}up in {time.monotonic() - began:3.1f} s")
        began = time.monotonic()
        try:
            password = preparation.prepare_database(HOME, environ, self.forks, self.say)
        except CannotStart:
            if self.stopping.is_set():
                raise CannotStart("The start was interrupted.") from None
            raise
        self.say(f"  {'database':<16}ready in {time.monotonic() - began:3.1f} s")
        if not forking:  # not earlier: it also fails for a wrong setting, which the database step explains
            log = self.state / "logs" / f"{fork_server.NAME}.log"
            self.say(f"  {fork_server.NAME:<16}not up, so the parts need more memory; see {log}")
        return password

    def _check_demo_request(self) -> bool:
        """Starts the demo if the overview requested it. Always False, so that `_run_until` goes on."""
        asked = self.state / REQUEST_FILE
        if asked.exists():
            asked.unlink()
            if self.demo is None or self.demo.has_failed():
                self._start_demo()
        if self.demo and self._demo_starting and self.demo.systems_started():
            self._demo_starting = False
            self.demo.start_experiments()
        return False

    def _start_demo(self) -> None:
        from chaosboard.demo.systems import Demo  # not above: the lab's modules double this process

        if self.demo:
            self.demo.stop_systems()
        self.say("Starting the demo. The Overview shows its progress.")
        self.demo = Demo(self.state, HOME, self.url, self.say)
        self.demo.start_systems()
        self._demo_starting = True

    def _environ(self) -> dict[str, str]:
        environ = parts.environment(self.state)
        if not os.environ.get("ALLOWED_HOSTS"):
            environ["ALLOWED_HOSTS"] = preparation.allowed_hosts(self.host)
        return environ

    def _redis(self, environ: dict[str, str]) -> None:
        if given := environment.redis("REDIS_URL"):
            if problem := parts.redis_problem(given):
                raise CannotStart(problem)
            return
        part, environ["REDIS_URL"] = parts.bundled_redis(self.state)
        self._add([part], environ)
        self._run_until(self._all_up)

    def _add(self, new_parts: list[parts.Part], environ: dict[str, str]) -> None:
        for part in new_parts:
            self.keepers.append(Keeper(part, self.state, HOME, environ, self.say, forks=self.forks))

    def _all_up(self) -> bool:
        return all(keeper.up for keeper in self.keepers)

    def _run_until(self, done: Callable[[], bool]) -> None:
        while not self.stopping.is_set() and not done():
            for keeper in self.keepers:
                keeper.check(time.monotonic())
            self._repeat_notices()
            warden.end_frozen(self.state)  # its keeper starts another
            if self.demo:
                self.demo.check()
            self.stopping.wait(
                IDLE_POLL_INTERVAL if self._all_up() and not (self.demo or done()) else POLL_INTERVAL
            )

    def _repeat_notices(self) -> None:
        """Prints what the parts say when they install a package on first use."""
        with suppress(OSError):
            taken = (self.state / venv.NOTICES).rename(self.state / f"{venv.NOTICES}.1")
            for line in taken.read_text(encoding="utf-8").splitlines():
                self.say(line)

    def _report_start(self, password: str | None, linked: str) -> None:
        if self.stopping.is_set():
            return
        self.say(f"chaosboard is running at {self.url} (started in {time.monotonic() - self.began:.1f} s)")
        if linked != self.url and not environment.text("CHAOSBOARD_URL"):
            self.say(f"Links in notifications point to {linked}. Set CHAOSBOARD_URL for another address.")
        if password:
            self.say(f"Sign in: admin / {password} (shown once)")
        self.say("Press Ctrl-C to roll back all faults and stop.")

    def _listen_for_signals(self) -> None:
        def heard(number: int, _frame: FrameType | None) -> None:
            if not self.stopping.is_set():
                print("\nRolling back faults and stopping…", file=sys.stderr)
            self.stopping.set()

        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, heard)

    def _shut_down(self) -> bool:
        """Rolls back all faults and stops everything in order. Whether a fault or a process is left."""
        self.forks.stop()
        healed, _ = preparation.heal(self.state, HOME)
        if self.demo:
            self.demo.stop_experiments()
        self._stop([k for k in self.keepers if k.part.name in INJECTORS])
        more, problem = preparation.heal(self.state, HOME)
        self._stop([k for k in self.keepers if k.part.name in ("warden", "monitor")])
        self._stop([k for k in self.keepers if k.part.name == "redis"])
        (self.state / "redis" / "url").unlink(missing_ok=True)
        if self.demo:
            self.demo.stop_systems()
        open_links = links.release(self.state)
        left = processes.stop(links.others(processes.find_processes(self.state), self.state))
        if problem:
            self.say(problem)
        self.say(f"Stopped. {count(healed + more, 'fault')} rolled back.")
        if left:
            self.say(f"Still running: {', '.join(ports.describe(p.pid) for p in left)}")
        for line in open_links:
            self.say(line)
        return bool(left or problem)

    def _stop(self, keepers: list[Keeper]) -> None:
        for keeper in keepers:
            keeper.terminate()
        for keeper in keepers:
            keeper.stop()
