"""The runner's side of the process that performs the journeys."""

import os
from collections.abc import Callable, Iterable, Sequence
from dataclasses import asdict
from pathlib import Path

from engine import kinds
from engine.errors import EngineError
from engine.experiment import Experiment, patient_faults
from engine.journeys.effects import READ_TIMEOUT
from engine.journeys.passes import obtained_secrets
from engine.run.child_processes.journey_orders import JourneyOrder, SweepOrder
from engine.run.child_processes.observer_specs import JourneysSpec
from engine.run.child_processes.observers import START_TIMEOUT, Child
from engine.run.injection.call_sweep.relay import Relay
from engine.run.injection.window import FaultWindow
from engine.run.watchers.effect_watch import LATE_READINGS, MAX_DRAINING
from engine.target import Target

FIRST_PASSES = 10  # in a row, for which the start leaves time


def _counts_calls(experiment: Experiment) -> bool:
    """Returns whether the run counts the application's calls, which a data check's requests would distort."""
    awaits_recovery = any(step.until and step.until.recovered for step in experiment.faults)
    is_assessing_calls = experiment.pace and not awaits_recovery
    return bool(is_assessing_calls or experiment.expect.calls_per_pass or experiment.expect.call_factor)


def time_for_redelivery(experiment: Experiment, services: Sequence[Target]) -> float:
    """Returns the seconds to wait for redelivered messages: the experiment's, or else the brokers' default."""
    return experiment.recovery.redelivery or max(
        kinds.facts_of(service.kind).redelivery for service in services
    )


def _tell(child: Child, order: JourneyOrder) -> None:
    child.tell(order)


class JourneyProcess:
    """Does nothing where the experiment has no journeys. `services` begin with the target."""

    def __init__(self, experiment: Experiment, services: Sequence[Target], directory: Path) -> None:
        self._journeys = experiment.journeys
        self._rate_factor = experiment.rate_factor
        self._pace = experiment.pace
        self._may_fork = bool(experiment.exited)  # an assessment makes many runs
        self._redelivery = time_for_redelivery(experiment, services)
        self._fails_each_call = experiment.fails_each_call
        self._services = services
        self._counts_calls = _counts_calls(experiment)
        self._directory = directory
        self._child: Child | None = None
        self._waiting: Child | None = None  # the process, before it has begun
        self.secrets = obtained_secrets.ObtainedSecrets()
        self._secrets_pipe = -1  # its number in the child
        self._relay: int | None = None  # likewise
        self._ready = False
        self._is_patient = False
        self._reported: set[tuple[str, str]] = set()  # each fault's id with the states that the child knows
        self._may_wait = patient_faults.may_wait(experiment)

    def warm_up(self, state: Path) -> None:
        """Starts the process, so that it loads while the run checks the services."""
        if self._journeys and not self._waiting:
            self._secrets_pipe = self.secrets.open()
            self._relay = Relay(state).open() if self._fails_each_call else None
            ends = tuple(end for end in (self._secrets_pipe, self._relay) if end is not None)
            try:
                log = self._directory / "children.log"
                self._waiting = Child(
                    "engine.run.child_processes.journey_generator",
                    None,
                    state,
                    log,
                    ends,
                    may_fork=self._may_fork,
                )
            finally:
                for end in ends:
                    os.close(end)

    def start(self, state: Path, run: str, reset: Sequence[str] = ()) -> None:
        """Sends the process its journeys. `reset` are the services to which chaosboard has reset connections."""
        self.warm_up(state)
        self._child, self._waiting = self._waiting, None
        if self._child:
            target, *others = (service.to_dict() for service in self._services)
            spec: JourneysSpec = {
                "target": target,
                "directory": str(self._directory),
                "run": run,
                "services": others,
                "journeys": [journey.to_dict() for journey in self._journeys],
                "rate_factor": self._rate_factor,
                "pace": asdict(self._pace) if self._pace else None,
                "logins": str(state) if self._pace else "",
                "reset": list(reset),
                "redelivery": self._redelivery,
                "each_call": str(state) if self._fails_each_call else "",
                "secrets_pipe": self._secrets_pipe,
                "relay": self._relay,
            }
            self._child.begin(spec)

    def wait_until_ready(self, meanwhile: Callable[[], None]) -> None:
        """Waits for the first passes. Raises EngineError with the server's words if a journey or an effect fails."""
        if self._child and not self._ready:
            self._child.wait_for("ready", self._patience(FIRST_PASSES), meanwhile)
            self._ready = True
            if not self._fails_each_call:  # such a run times the effects of each try itself
                _tell(self._child, {"follow_effects": "direct" if self._counts_calls else "all"})

    def read_early(self, meanwhile: Callable[[], None]) -> None:
        """Reads the effects before the first fault, so that no fault is blamed for what is wrong already."""
        if self._child and any(journey.effects for journey in self._journeys):
            _tell(self._child, {"read_early": True})
            self._child.wait_for("listed", self._patience(0), meanwhile)

    def announce_faults(self) -> None:
        """Tells the process that from now on a request which a server drops has failed, and is not sent again."""
        if self._child:
            _tell(self._child, {"faults_begin": True})

    def ask(self, order: SweepOrder, seconds: float, meanwhile: Callable[[], None]) -> None:
        """Sends the child an order about failing single calls, and waits until it is done. Raises EngineError."""
        if self._child:
            _tell(self._child, {"each_call": order})
            self._child.wait_for("through", seconds, meanwhile)

    def stop_sweep(self, reason: str) -> None:
        if self._child:
            _tell(self._child, {"stop_sweep": reason})

    def _patience(self, passes: int) -> float:
        """Returns the seconds to allow for this many passes and for reading the effects."""
        within = max((e.patience for journey in self._journeys for e in journey.effects), default=0.0)
        longest = max(journey.longest_pass for journey in self._journeys)
        return START_TIMEOUT + passes * longest + within + 2 * (LATE_READINGS + 1) * READ_TIMEOUT

    def follow(self, service: Target) -> None:
        if self._child:
            self._child.follow(service)

    def mask(self, secrets: set[str]) -> None:
        if self._child:
            self._child.mask(secrets)

    def follow_faults(self, windows: Iterable[FaultWindow]) -> None:
        """Reports the times of injections and rollbacks, after which the child stores the first failed requests."""
        if not self._child:
            return
        for window in windows:
            if window.injected_at and (window.id, window.state) not in self._reported:
                self._reported.add((window.id, window.state))
                times = {time for time in (window.injected_at, window.healed_at()) if time}
                _tell(self._child, {"faults_changed": list(times)})

    def be_patient(self, *, on: bool) -> None:
        """Sets whether requests may outlast their timeout. It does nothing if a journey can abort the run."""
        if self._child and self._may_wait and on != self._is_patient:
            self._is_patient = on
            _tell(self._child, {"patient": on})

    def pause(self, *, on: bool) -> None:
        if self._child:
            _tell(self._child, {"paused": on})

    def burst(self, kind: str) -> None:
        """Starts a burst of extra `jobs` or `requests`. An empty `kind` ends the burst."""
        if self._child:
            _tell(self._child, {"burst": kind})

    def close_loop(self, passes: int, *, may_fail: bool = False) -> None:
        """Has this many passes of each journey sent back to back. With 0, it stops that."""
        if self._child:
            _tell(self._child, {"closed_loop": {"passes": passes, "may_fail": may_fail}})

    def end_surge(self) -> bool:
        """Sets the journeys back to their own rates. Returns False if they have these already."""
        if not self._child or self._rate_factor == 1:
            return False
        self._rate_factor = 1.0
        _tell(self._child, {"rate_factor": self._rate_factor})
        return True

    def check(self) -> None:
        """Raises EngineError where the process has died."""
        self.secrets.read()
        if self._child and not self._child.alive():
            raise EngineError(
                "The journey generator stopped, so the run has no data.", self._child.last_words()
            )

    def ask_to_stop(self, rolled_back: int) -> None:
        """Tells the process to begin no further pass. `rolled_back` is the last fault's end in monotonic ns, or 0."""
        self.be_patient(on=False)
        if self._child and self._ready:
            _tell(self._child, {"rolled_back": rolled_back, "redelivery": self._redelivery})

    def end(self, in_a_hurry: Callable[[], bool]) -> list[str]:
        """Waits for the effects to be read, only briefly if `in_a_hurry`, and ends the child. Returns its errors."""
        if self._waiting:
            self._waiting.discard()
            self.secrets.close()
        child, self._child = self._child, None
        if child is None:
            return []

        def pass_on_hurry() -> None:
            if in_a_hurry():
                _tell(child, {"hurry": True})

        try:
            if self._ready:
                child.wait_for("done", self._patience(1) + self._redelivery + MAX_DRAINING, pass_on_hurry)
        except EngineError as error:
            return [str(error)]
        finally:
            child.kill()
            self.secrets.close()
        return []
