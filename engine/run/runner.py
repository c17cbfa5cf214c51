"""Performs one run: preparation, baseline, faults, recovery and analysis. Whatever happens, it rolls back the faults.

`_Run.perform` calls these phases, and its other methods follow in that order. Every phase calls `tick` while it waits.
"""

import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from engine import state as files
from engine.errors import EngineError, TimedOut
from engine.experiment import Experiment
from engine.formats.text import capitalize, count, join, seconds
from engine.host import reserves
from engine.judge.result import Result
from engine.records.events import Emit
from engine.run.conclusion import analyze_and_finish
from engine.run.injection.burst import timing
from engine.run.injection.idle import Idle
from engine.run.injection.readiness import Readiness
from engine.run.injection.window import FaultWindow
from engine.run.interventions import Interventions
from engine.run.interventions import none as no_interventions
from engine.run.preparation import own_resets, preflight, refusals, rehearsal, request_reach
from engine.run.preparation.baseline import Baseline
from engine.run.preparation.parts import RunEnded, RunParts
from engine.run.preparation.parts import is_in_use as is_in_use
from engine.run.preparation.parts import lock_file as lock_file
from engine.run.watchers import host_watch, recovery_watch
from engine.run.watchers.aborts import why_abort
from engine.run.watchers.until_watch import UntilWatch
from engine.run.watchers.wrong_victim import WrongVictims
from engine.runtime import in_run
from engine.runtime.clock import now_ns
from engine.target import Node, Target

TICK_INTERVAL = 0.02  # seconds between two checks of what is due
EMIT_INTERVAL = 0.05  # seconds between two batches of events
MIN_STEADY = 1.0  # seconds for which the target must be steady before a fault is injected
SETTLE_TIMEOUT = 15.0  # seconds within which the target must become steady
REACH_TIMEOUT = 4.0  # seconds for a node to answer: a busy one may miss a check


@in_run.mark_running()
def run(
    experiment: Experiment,
    target: Target,
    *,
    directory: Path,
    state: Path,
    emit: Emit,
    stop: Callable[[], str],
    run_id: str,
    interventions: Interventions = no_interventions,
    watched: Sequence[Target] = (),
    services: Sequence[Target] = (),
    permit_start: Callable[[], None] | None = None,
    permit_fault: Callable[[Target], None] | None = None,
    permit_reading: Callable[[Target, Node], None] | None = None,
    permit_alert: Callable[[Mapping[str, str]], bool] | None = None,
) -> Result:
    """Performs `experiment` on `target` and returns its result.

    `watched` are other services whose steady state is analyzed, too; those that the experiment describes are added.
    `services` are further ones that are not watched: those that journeys or faults name, and the target's dependents,
    whose journeys run.

    All that is measured is kept in `directory`. `emit` gets batches of events, in order; a fault is injected
    only after `emit` has returned from the event that announces it. `stop` gives a `StopReason`, or "";
    `interventions` returns what people asked for since its last call.

    `permit_start` is called once, just before the first fault. If it raises Refused, the run ends as not started.
    `permit_fault` gets a service with the nodes that are about to be hit: before the run, and before each fault.
    `permit_reading` gets a node before its logs, stacks or events are read. Both may raise Refused, in any thread.
    `permit_alert` gets the labels of an alert, and says whether the run may record it.
    """
    current = _Run(
        experiment,
        target,
        directory=directory,
        state=state,
        emit=emit,
        stop=stop,
        run_id=run_id,
        interventions=interventions,
        watched=watched,
        services=services,
        permit_fault=permit_fault,
        permit_reading=permit_reading,
        permit_alert=permit_alert,
    )
    current.injector.permit_start = permit_start
    try:
        return current.perform()
    finally:
        current.close()


class _Run(RunParts):
    """The phases of a run. `RunParts` holds its services, child processes and watchers."""

    def perform(self) -> Result:
        """Goes through the phases, rolls back all faults however they end, and returns the analyzed result."""
        ending, reason = "finished", ""
        self.host.start()
        try:
            self.prepare()
            self.measure_baseline()
            self.inject_faults()
            self.observe_recovery()
            self.wait_for_alerts()
            self.load.wait(lambda text: self.report.emit("note", level="info", text=text), self.tick)
        except RunEnded as end:
            ending, reason = end.ending, end.reason
        except (EngineError, OSError) as error:
            ending, reason = self.ending_after(error)
        except (KeyboardInterrupt, SystemExit):
            ending, reason = "aborted", "Process terminated."
        finally:
            self.injector.heal_all()
            self.injector.close()
        if reason and self.report.started is not None:  # before the baseline, the headline says it
            self.report.emit("note", level="error" if ending == "failed" else "warn", text=reason)
        if ending == "failed" and self.experiment.exited and not self.faults_began:
            preflight.report_exited_nodes(self)
        self.alerts.close()

        # The analysis reads the files of the child processes, so these end first.
        self.report.phase("judging", "checking written data")
        self.stop_and_clean_up(finished=ending == "finished")
        self.unlock_services()
        return analyze_and_finish(self.report.log, self.directory, self.report.at(), ending, reason)

    def prepare(self) -> None:
        """Checks and sets up all that the run needs. Raises if it is halted, impossible, unreachable or not steady."""
        preflight.announce(self)
        self.report.phase("preflight", "checking connections, permissions and steady state")
        self.lock_services()
        self.end_if_halted()
        preflight.check_experiment(self)

        self.journeys.warm_up(self.state)
        self.observers.warm_up(self.state)
        preflight.prepare_nodes(self)
        preflight.handle_exited_nodes(self)
        self.reset_earlier = own_resets.take_remembered(self.state, self.services)
        self.whole_cluster.wait(self.target, self.end_if_stopped)
        preflight.wait_until_reachable(self, REACH_TIMEOUT, SETTLE_TIMEOUT)
        preflight.inspect_target(self)

        reset = preflight.set_up_faults(self)
        request_reach.record_requests_without_calls(self)
        preflight.start_measuring(self, reset)
        self.wait_until_steady()
        self.injector.leader_options = self.observers.leader_options
        self.injector.note_leaders(self.tick)
        is_assessment = self.experiment.exited
        if not is_assessment:  # an assessment has checked its faults while it planned them
            rehearsal.rehearse(self.injector, self.experiment.baseline, self.tick)

    @property
    def min_steady(self) -> float:
        """Returns the seconds for which the target must be steady. With `pace`, they include a check of each probe."""
        return self.pace.extend_to_one_check(MIN_STEADY)

    def wait_until_steady(self) -> None:
        """Waits until the services are in steady state. Raises EngineError after SETTLE_TIMEOUT."""
        begin = now_ns()
        warm_up_end = begin + int(MIN_STEADY * 1e9)
        while True:
            self.tick()
            has_first_results = self.metrics.settled_until() > warm_up_end
            if has_first_results or now_ns() > warm_up_end + self.metrics.slack:  # or they are overdue
                unsteady = self.metrics.steady_state_problems(self.min_steady)
                if not unsteady:
                    return
                if now_ns() > begin + SETTLE_TIMEOUT * 1e9:
                    raise self.not_steady_error("is not in steady state", unsteady, self.min_steady)
            time.sleep(EMIT_INTERVAL)

    def measure_baseline(self) -> None:
        """Measures the services without a fault. If faults follow, it raises EngineError unless all stayed steady."""
        # The steps of an assessment follow each other, so the steady end of their preflight counts as baseline.
        is_assessment_step = self.experiment.exited and self.experiment.recovery.after_each
        head_start = MIN_STEADY if is_assessment_step else 0.0
        max_head_start = self.experiment.baseline if self.early_ends.is_on else self.experiment.baseline / 2
        began = self.report.started = now_ns() - int(min(head_start, max_head_start) * 1e9)
        self.metrics.begin(began)
        anchor = self.report.anchor
        wall_ns = anchor.wall_ns + began - anchor.monotonic_ns
        self.report.phase(
            "baseline",
            f"measuring for {seconds(self.experiment.baseline)}",
            started_at=anchor.iso(began),
            epoch=wall_ns / 1e9,
            ns=began,
        )
        self.load.start()
        end = began + int(self.experiment.baseline * 1e9)
        while now_ns() < end:
            self.tick()
            self.pace.refuse_if_rate_limited(began)
            time.sleep(min(EMIT_INTERVAL, max(0, end - now_ns()) / 1e9))
        self.pace.refuse_if_rate_limited(began, is_last=True)

        self.baseline = Baseline(self.experiment, (self.target, *self.watched), self.directory, began)
        if not self.experiment.faults:
            return
        over = max(self.min_steady, self.experiment.baseline / 2)
        if unsteady := self.unsteady_without_gaps(over):
            raise self.not_steady_error("did not stay in steady state before the fault", unsteady, over)
        self.baseline.refuse_failing_workload()
        self.injector.readiness = Readiness(self.directory, self.target.name, self.baseline.lanes)
        self.injector.wrong_victims = WrongVictims(self.directory, self.experiment, self.baseline.lanes)
        self.redirects.refuse_encrypted(self.experiment)
        self.load.refuse_ended()
        self.journeys.announce_faults()
        self.journeys.read_early(self.tick)

    def unsteady_without_gaps(self, over: float) -> list[str]:
        """Returns a text for each figure, such as availability, that missed its limit in the last `over` seconds.

        A busy host skips checks, and such a gap in the checks can make a healthy service look unsteady.
        So if figures missed their limits during a gap, it measures on, for at most `over` + SETTLE_TIMEOUT seconds.
        """
        end = now_ns() + (over + SETTLE_TIMEOUT) * 1e9
        while True:
            since = self.metrics.settled_until() - int(over * 1e9)
            unsteady = self.metrics.steady_state_problems(over)
            if not unsteady or not self.metrics.has_stalled(since) or now_ns() > end:
                return unsteady
            self.tick()
            time.sleep(EMIT_INTERVAL)

    def not_steady_error(self, what: str, unsteady: list[str], over: float) -> EngineError:
        """Returns the error for a run that can't begin, since the `unsteady` figures were out of tolerance."""
        reason = f"{self.target.name} {what}: {'; '.join(unsteady)}."
        overload_warnings = (check.text for check in self.expensive_checks if check.overloads)
        reason = " ".join([reason, *overload_warnings])
        return refusals.not_steady(reason, over, self.metrics, self.services, self.directory)

    def inject_faults(self) -> None:
        """Injects and rolls back all faults. With `after_each`, the services must recover between two of them."""
        if not self.experiment.faults:
            return
        names = {node.name for node in self.target.nodes}
        self.healthy_before_faults = names - set(self.metrics.unhealthy_nodes(names, self.min_steady))
        self.faults_began = now_ns()
        self.report.phase("fault", "injecting faults")
        # An experiment that fails the outgoing calls of a request one by one is driven by the conductor instead.
        if self.experiment.fails_each_call:
            idle = Idle(self.journeys, self.observers, self.directory)
            self.conductor.perform(self.injector, self.journeys, idle, self.tick)
            self.rolled_back_at = now_ns()
            return
        self.inject_until_rolled_back(self.faults_began)
        # `held` is the number of steps that still wait for a recovery before they may begin.
        while self.injector.held and self.wait_for_recovery():
            self.inject_until_rolled_back(self.faults_began)

    def inject_until_rolled_back(self, began: int) -> None:
        """Drives the injector until all faults are rolled back. `began` is the start of the fault phase.

        With `after_each`, it injects only the next fault, and those that begin `during` it.
        """
        self.injector.release(began)
        watches: dict[str, UntilWatch] = {}
        idle = Idle(self.journeys, self.observers, self.directory)
        bursts = timing.Bursts(self.experiment, self.journeys, self.directory)
        while not self.injector.settled():
            # Adapt the test traffic to the faults: let requests outlast their timeout, pause them, or send a burst.
            self.journeys.be_patient(on=self.injector.awaits_timeouts)
            idle.follow(self.injector.windows, began)
            bursts.follow(self.injector.windows, began)
            self.injector.tick(began)
            self.journeys.follow_faults(self.injector.windows)
            self.observers.follow_faults(self.injector.windows)
            self.early_ends.follow(self.injector.windows)
            self.tick()
            # A fault with `until` ends as soon as its conditions hold, or once it has crashed the caller.
            for window in self.injector.may_end_early():
                if window.id not in watches:
                    watches[window.id] = UntilWatch(window, self.metrics, self.directory)
                if watches[window.id].holds() or self.has_crashed_caller(window):
                    self.injector.reach_until(window)
            # While no fault is about to change, only the next events are due.
            time.sleep(EMIT_INTERVAL if self.injector.calm_for(EMIT_INTERVAL) else TICK_INTERVAL)
        for text in self.injector.drop_missed():
            self.report.emit("note", level="warn", text=text)
        bursts.stop()
        idle.pause(on=False)
        self.journeys.be_patient(on=False)
        self.rolled_back_at = now_ns()

    def has_crashed_caller(self, window: FaultWindow) -> bool:
        """Returns whether this fault on outgoing calls has crashed the calling service, which stays down."""
        caller = window.step.service or self.target.name
        hits_outgoing_calls = bool(window.step.fault.destination)
        return hits_outgoing_calls and caller in self.left_down.services()

    def observe_recovery(self) -> None:
        """Waits for the recovery from the last fault, and reports it. A timeout is a result, and not an error."""
        recovery, faults_left = self.experiment.recovery, self.injector.held
        self.report.phase("recovery", f"waiting for steady state, timeout {seconds(recovery.timeout)}")
        # A delayed follower is a replica that is configured to lag behind its leader.
        for node in sorted(self.injector.nodes_hit & self.delayed_followers.keys()):
            follower = self.delayed_followers[node]
            text = f"{node} {follower.lateness}, so it need not catch up"
            self.report.emit("note", level="info", text=text, node=node, delay=follower.delay)
        wait_for_last_checks_ns = 0 if recovery.after_each else self.metrics.lag + self.metrics.width
        has_recovered = not faults_left and self.wait_for_recovery(wait_for_last_checks_ns)
        self.whole_cluster.remember(has_recovered=has_recovered)
        if has_recovered:
            self.report.emit(
                "fact", name="recovered", value=None, text=f"steady for {seconds(recovery.stable)}"
            )
            return
        # The analysis says whether the gaps in the checks leave the recovery open.
        what = "No recovery seen" if self.metrics.has_stalled(self.rolled_back_at) else "Not recovered"
        text = f"{what} within {seconds(self.interventions.recovery_timeout)}"
        if crashed := self.left_down.services():
            text = f"Nothing has started {join(crashed)} again"
            self.report.emit(
                "fact", name="left_down", value=None, text=f"stopped waiting for {join(crashed)}"
            )
        if faults_left:
            text = f"{text}: {count(faults_left, 'fault')} left out"
        self.report.emit("note", level="warn", text=text)

    def wait_for_recovery(self, extra_ns: int = 0) -> bool:
        """Waits until the services work as before the faults, and returns whether they did so within the recovery timeout.

        Normally they must be steady for `recovery.stable` seconds, and the wait lasts at least `extra_ns` longer than that.
        A shorter time is enough if no request or check has failed since the rollback.
        """
        stable, begin = self.experiment.recovery.stable, now_ns()
        self.interventions.recovering = True
        is_steady, steady_since = False, 0
        self.early_ends.begin_recovery(self.injector.windows, begin)
        try:
            while now_ns() < begin + self.interventions.recovery_timeout * 1e9:
                self.tick()
                self.end_surge_if_due()
                has_waited = now_ns() >= begin + stable * 1e9 + extra_ns
                is_steady = has_waited and recovery_watch.is_as_before(self, stable, begin)
                steady_since = steady_since or (now_ns() if is_steady else 0)
                next_fault_waits_for_proxy = self.injector.held and self.redirects.is_restoring
                if not next_fault_waits_for_proxy and self.injector.stays_up:
                    if is_steady and not recovery_watch.must_drain_backlog(self, steady_since):
                        return True
                    # The full stable time is not proven yet, but nothing has failed since the rollback.
                    if not is_steady and recovery_watch.confirm_early_recovery(self, begin):
                        return True
                if recovery_watch.is_hopeless(self, stable, begin):
                    return False
                time.sleep(EMIT_INTERVAL)  # until more checks have ended
            return is_steady
        finally:
            self.interventions.recovering = False
            self.early_ends.end_recovery()

    def end_surge_if_due(self) -> None:
        """Ends a surge, which is a raised rate of test requests, `surge.hold` seconds after the last fault's rollback."""
        surge = self.experiment.surge
        faults_left = self.injector.held
        is_due = surge and not faults_left and now_ns() >= self.rolled_back_at + surge.hold * 1e9
        if is_due and self.journeys.end_surge():
            self.metrics.journeys.end_surge()
            self.report.emit("note", level="info", text="The journeys return to their usual rates")

    def wait_for_alerts(self) -> None:
        """Waits for the alerts that the experiment expects, at most until the recovery timeout."""
        end = self.rolled_back_at + self.interventions.recovery_timeout * 1e9
        while (
            self.faults_began
            and now_ns() < end
            and self.alerts.is_awaited((now_ns() - self.faults_began) / 1e9)
        ):
            self.tick()
            time.sleep(EMIT_INTERVAL)  # until the next answer or message

    def ending_after(self, error: Exception) -> tuple[str, str]:
        """Returns the run's ending and its reason after an error. A halt, a full disk or overload may be the cause."""
        # After a halt, the rollback watchdog may roll a fault back before it was injected, which raises an error here.
        if halt := files.current_halt(self.state):
            return "halted", capitalize(str(halt))
        if full := reserves.why_state_disk_full(self.state):
            return "aborted", full
        if isinstance(error, TimedOut) and (evidence := self.host.overload):
            self.report.emit("note", level="warn", text=error.message, ended_by_overload=evidence)
            return "failed", f"This host is overloaded ({evidence}). {error.message} {host_watch.REMEDY}"
        return "failed", str(error)

    def tick(self) -> None:
        """Keeps the faults alive, emits new measurements and checks the child processes.

        Raises RunEnded after an abort or a halt, on a full disk, or if an abort condition holds.
        """
        self.injector.watch_over()
        if time.monotonic() - self.emitted_at < EMIT_INTERVAL:
            return
        self.emitted_at = time.monotonic()
        self.report.measurements(self.metrics)
        self.report.log.flush()
        self.end_if_stopped()
        if reserves.disk_free(self.state) < reserves.MIN_RUN:
            files.give_room(self.state)  # so that the rollback and the result can still be written
            raise RunEnded("aborted", f"The disk of {self.state} is full, so nothing more can be recorded.")
        self.observers.check()
        self.journeys.check()
        self.share_secrets()
        self.load.check()
        self.follow_nodes()
        self.alerts.follow()
        if not self.has_reported_overload and (evidence := self.host.overload):
            self.has_reported_overload = True
            self.report.emit("note", level="warn", text=f"This host is overloaded ({evidence}).")
        if self.faults_began and (why := why_abort(self.metrics, (now_ns() - self.faults_began) / 1e9)):
            raise RunEnded("aborted", why)
