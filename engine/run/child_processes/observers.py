"""Starts and stops the child processes of a run. Its observers are the prober and the load generator."""

import contextlib
import json
import os
import selectors
import subprocess
import sys
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from engine import ROOT, drivers
from engine import state as files
from engine.errors import EngineError, TimedOut
from engine.experiment import Experiment
from engine.parameters import dump
from engine.probes import leadership_of
from engine.run.child_processes import fork_server
from engine.run.child_processes.observer_specs import (
    LeaderSpec,
    LoadSpec,
    ObserverSpec,
    ProberSpec,
    ProbeSpec,
)
from engine.run.injection.window import FaultWindow
from engine.target import Target

PROBER = "engine.run.child_processes.prober"
LOAD_GENERATOR = "engine.run.child_processes.load_generator"
START_TIMEOUT = 60.0  # seconds for a child process to say that it is ready, also on a busy machine
LOAD_STOP_TIMEOUT = 120.0  # seconds for the workload to end, check its data and remove it
PROBER_STOP_TIMEOUT = 10.0  # seconds
POLL_INTERVAL = 0.2  # seconds
MAX_REASON = 500  # characters
LEADER_INTERVAL = 0.02  # seconds between two checks of which node is the leader


class Child:
    """A process of this run that reads one line of JSON, says "ready", and ends with "done" after "stop".

    It ends at once when its standard input closes, which happens when the run's own process dies.
    Without `spec`, it loads its modules and waits for `begin`. With `may_fork`, it may come from the fork server.
    """

    def __init__(
        self,
        module: str,
        spec: ObserverSpec | None,
        state: Path,
        log: Path,
        pass_fds: tuple[int, ...] = (),
        *,
        may_fork: bool = False,
    ) -> None:
        part = module.rpartition(".")[2]
        self.name = part.replace("_", " ")
        self.log = log
        self._masked: set[str] = set()
        environ = {**os.environ, files.OWNER: str(state), files.PART: part}
        with open(log, "ab") as errors:
            forked = fork_server.fork(module, part, state, errors, pass_fds) if may_fork else None
            self.process = forked or subprocess.Popen(
                [sys.executable, "-m", module],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=errors,
                env=environ,
                cwd=ROOT,
                pass_fds=pass_fds,
                process_group=0,  # Ctrl-C is for the run, which then ends its children in order
            )
        if spec is not None:
            self.begin(spec)

    def begin(self, spec: ObserverSpec) -> None:
        """Sends the child its spec, which starts its work."""
        self._send_line(json.dumps({**spec, "cwd": os.getcwd()}))

    def discard(self) -> None:
        """Kills a child that has not begun, since it would log the end of its input as an error."""
        self.process.kill()
        self.kill()

    def _send_line(self, line: str) -> None:
        assert self.process.stdin
        try:
            self.process.stdin.write(line.encode() + b"\n")
            self.process.stdin.flush()
        except BrokenPipeError:
            return  # `wait_for` raises with the reason

    def wait_for(self, word: str, seconds: float, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Raises EngineError where the child does not say `word` in time. Calls `meanwhile` now and then."""
        assert self.process.stdout
        end, output = time.monotonic() + seconds, b""
        with selectors.DefaultSelector() as selector:
            selector.register(self.process.stdout, selectors.EVENT_READ)
            while word.encode() not in output:
                left = end - time.monotonic()
                if left <= 0:
                    raise TimedOut(f"The {self.name} was not {word} after {seconds:g} s.", self.last_words())
                if not selector.select(min(left, POLL_INTERVAL)):
                    meanwhile()
                    continue
                chunk = os.read(self.process.stdout.fileno(), 4096)
                if not chunk:
                    raise self._stated_error() or EngineError(
                        f"The {self.name} ended before it was {word}.", self.last_words()
                    )
                output += chunk

    def _stated_error(self) -> EngineError | None:
        """Returns the error that the child has logged as the reason for its end, or None if it crashed."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(1.0)
        _, marker, reason = f"\n{self.log.read_text(errors='replace', encoding='utf-8')}".rpartition(
            f"\n{self.name}: "
        )
        if not marker:
            return None
        if self.process.returncode == os.EX_TEMPFAIL:  # see `parent_pipe.give_up`
            message, _, remedy = reason.removesuffix("\n").rpartition("\n")
            return TimedOut(" ".join(message.split())[:MAX_REASON], remedy)
        return EngineError(" ".join(reason.split())[:MAX_REASON])

    def last_words(self) -> str:
        """Returns the last lines of the children's log, for an error message."""
        lines = self.log.read_text(errors="replace", encoding="utf-8").strip().splitlines()[-3:]
        return " ".join(lines)[-500:]

    def alive(self) -> bool:
        return self.process.poll() is None

    def follow(self, service: Target) -> None:
        """Tells the child where the nodes of a service are now."""
        self.tell(service.to_dict())

    def tell(self, message: Mapping[str, object]) -> None:
        self._send_line(json.dumps(message))

    def mask(self, secrets: set[str]) -> None:
        """Has the child mask these secrets in the answers that it quotes."""
        if new := secrets - self._masked:
            self._masked |= new
            self.tell({"mask": [secret.encode(errors="replace").decode() for secret in new]})

    def ask_to_stop(self) -> None:
        self._send_line("stop")

    def stop(self, seconds: float, meanwhile: Callable[[], None] = lambda: None) -> None:
        """Waits for the child to say "done" after `ask_to_stop`, and ends the process in any case."""
        try:
            self.wait_for("done", seconds, meanwhile)
        finally:
            self.kill()

    def kill(self) -> None:
        """Closes the child's pipes, which ends it, and kills it if it still runs a second later."""
        for pipe in (self.process.stdin, self.process.stdout):
            if pipe:
                try:
                    pipe.close()
                except BrokenPipeError:
                    continue
        try:
            self.process.wait(1.0)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()


class Observers:
    """Controls the prober and, if the experiment has a workload, the load generator."""

    def __init__(
        self, experiment: Experiment, target: Target, watched: Sequence[Target], directory: Path
    ) -> None:
        self.experiment = experiment
        self.target = target
        self.watched = watched
        self.directory = directory
        self.coordinators: Sequence[Target] = ()  # such as the Sentinels through which test clients connect
        self.prober: Child | None = None
        self.load: Child | None = None
        self.leader_options: dict[str, str] = {}  # see `Dataset.leader_options`
        self._waiting: dict[str, Child] = {}  # the processes that have not begun, by their module
        self._fault_states: list[str] = []

    def warm_up(self, state: Path) -> None:
        """Starts the processes, so that they load while the run checks the services."""
        log = self.directory / "children.log"
        may_fork = bool(self.experiment.exited)  # an assessment makes many runs
        for module in (PROBER, LOAD_GENERATOR) if self.experiment.workload else (PROBER,):
            if module not in self._waiting:
                self._waiting[module] = Child(module, None, state, log, may_fork=may_fork)

    def start(self, state: Path, run: str, secrets: Iterable[str] = ()) -> None:
        """Starts the prober and the load generator, and waits until both are ready. Raises EngineError if one fails."""
        kind = self.target.kind
        common: ObserverSpec = {
            "target": self.target.to_dict(),
            "directory": str(self.directory),
            "run": run,
        }
        probes: list[ProbeSpec] = [
            {
                "name": s.name,
                "kind": s.kind,
                "params": dump(s.probe),
                "service": s.service,
                "every": s.every,
                "timeout": s.timeout,
                "entry": bool(s.entry),
            }
            for s in self.experiment.steady_state
        ]
        watched = [service.to_dict() for service in self.watched]
        leader: LeaderSpec | None = None
        if leadership := leadership_of(self.target):
            leader = {"kind": kind, "every": max(LEADER_INTERVAL, leadership.every)}
        if leader and self.experiment.workload:
            leader["awaits_options"] = True
        prober_spec: ProberSpec = {**common, "watched": watched, "probes": probes, "leader": leader}
        self.warm_up(state)
        self.prober = self._waiting.pop(PROBER)
        self.prober.begin(prober_spec)
        self.prober.mask(set(secrets))
        if self.experiment.workload:
            load_spec: LoadSpec = {
                **common,
                "target": self._with_aliases(self.target).to_dict(),
                "workload": self.experiment.to_dict()["workload"],
                "coordinators": [service.to_dict() for service in self.coordinators],
                "has_application": bool(self.watched or self.experiment.journeys),
            }
            self.load = self._waiting.pop(LOAD_GENERATOR)
            self.load.begin(load_spec)
            try:
                self.load.wait_for("ready", START_TIMEOUT)
            except EngineError:
                self.load.kill()
                self.load = None  # so that its end is not reported a second time
                raise
            dataset = files.read(self.directory / "dataset.json") or {}
            self.leader_options = dataset.get("leader_options", {})
            self.prober.tell({"leader_options": self.leader_options})
        self.prober.wait_for("ready", START_TIMEOUT + self._longest_check)

    @property
    def _longest_check(self) -> float:
        return max(state.timeout for state in self.experiment.steady_state)

    def follow(self, service: Target) -> None:
        """Tells the prober and the load generator where the nodes of a service are now."""
        if self.prober:
            self.prober.follow(service)
        if self.load:
            self.load.follow(self._with_aliases(service))

    def _with_aliases(self, service: Target) -> Target:
        """Returns the service for the load generator, with all known addresses of its nodes if test clients connect.

        Their library is sent to the addresses that the nodes announce, which may differ from the configured ones.
        """
        if not (self.experiment.workload and self.experiment.workload[1].connects_as_application):
            return service
        nodes = (replace(node, aliases=tuple(drivers.called_at(node))) for node in service.nodes)
        return replace(service, nodes=tuple(nodes))

    def follow_faults(self, windows: Iterable[FaultWindow]) -> None:
        """Tells the prober when a fault has changed its state, since a silent node may answer again then."""
        states = [window.state for window in windows]
        if self.prober and states != self._fault_states:
            self._fault_states = states
            self.prober.tell({"faults_changed": True})

    def check(self) -> None:
        """Raises EngineError if the prober or the load generator has died."""
        for child in (self.prober, self.load):
            if child and not child.alive():
                raise EngineError(f"The {child.name} stopped, so the run has no data.", child.last_words())

    def end(self, in_a_hurry: Callable[[], bool] = lambda: False) -> list[str]:
        """Ends the load generator, which first reads back what it wrote, and then the prober. Returns their errors.

        The load generator stops waiting for replicas as soon as the run is `in_a_hurry`.
        """

        def pass_on_hurry() -> None:
            if self.load and self.load.alive() and in_a_hurry():
                self.load.tell({"hurry": True})

        for waiting in self._waiting.values():
            waiting.discard()
        if self.prober and self.leader_options:  # the removal of the data must not look like a lost leader
            self.prober.tell({"watch_leader": False})
        errors = []
        prober_timeout = PROBER_STOP_TIMEOUT + self._longest_check
        for child, timeout in ((self.load, LOAD_STOP_TIMEOUT), (self.prober, prober_timeout)):
            if child:
                child.ask_to_stop()
                try:
                    child.stop(timeout, pass_on_hurry)
                except EngineError as error:
                    errors.append(str(error))
        return errors
