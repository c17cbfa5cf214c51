"""Tells from the files of a run whether the conditions in a fault's `until` hold."""

from collections.abc import Callable
from pathlib import Path

import numpy as np

from engine.experiment.until import Until
from engine.faults import FaultTrait
from engine.faults.links import open_connections
from engine.journeys import recorded
from engine.judge.availability.readings import readings
from engine.judge.availability.workload_flow import direct_writes_beside, without_unplaced_kept
from engine.judge.calls import call_log
from engine.judge.calls.call_log import CallLog, Calls, Metered
from engine.judge.clusters.leadership import leaders
from engine.judge.fault_effects.traffic_signs import dead_connections
from engine.judge.result import LeaderView
from engine.proxy.metering.meter import Outcome
from engine.records import samples
from engine.records.samples import LineTail, Samples, Status, Tail
from engine.run.injection.window import FaultWindow
from engine.run.live_figures.live_metrics import LiveMetrics
from engine.run.watchers.user_recovery import UserRecovery
from engine.runtime.clock import NS, now_ns

LOOK_INTERVAL = NS // 4
LOOP_LOOK_INTERVAL = NS // 12  # in a closed loop
MANY_CALLS = 3  # for each pass; more may be retries
IN_FLIGHT = NS  # after an injection, writes may be acknowledged until the nodes notice the fault
QUIET = 10.0  # seconds for which a fault waits for its first hit, and for timeouts while no call waits
UNUSED = 40.0  # seconds without any call after which a fault with `at most` no longer waits for one
UNHARMED = 3.0  # seconds of good passes which show that a caller does without its dead connections
HEALTHY = 3  # good checks in a row
RESTARTS = 2
NO_ATTEMPT = 3.0  # seconds for which a hang at connect waits for a caller that neither connects nor waits
# By the `at` of a hang: the calls that count as timeouts, and those that keep the fault active
_TIMEOUTS: dict[str, tuple[tuple[Outcome, ...], tuple[Outcome, ...]]] = {
    "": (call_log.GIVEN_UP, (Outcome.WAITING, Outcome.CONNECTING)),
    "read": ((Outcome.GAVE_UP,), (Outcome.WAITING, Outcome.CONNECTING)),
    "connect": ((Outcome.GAVE_UP_CONNECTING,), (Outcome.CONNECTING,)),
}


class UntilWatch:
    """Of one active fault. It keeps only what was measured since it began."""

    def __init__(self, window: FaultWindow, metrics: LiveMetrics, directory: Path) -> None:
        self._window, self._metrics, self._directory = window, metrics, directory
        self._began = self._looked_at = now_ns()
        pace, until = metrics.experiment.pace, window.step.until
        self._is_looping = bool(pace and pace.closed_loop and until and until.closed_loop)
        self._first_hit: int | None = None  # only with `calls` or `at most`
        self._elected_at = 0  # when a new leader was first seen
        self._replaced_at = 0  # when the nodes that the fault ended were first seen to work again
        self._pass_file, self._check_file = Tail(directory / recorded.PASSES), Tail(directory / "samples.bin")
        self._passes: Samples = np.zeros(0, samples.DTYPE)
        self._checks = self._passes
        self._call_file, self._calls = LineTail(directory / call_log.FILE_NAME), CallLog()
        self._recovery = UserRecovery(metrics, directory, self._began)
        hits_all = {node.name for node in metrics.target.nodes} <= set(window.nodes)  # as a partition does
        self._former = self._leaders() if hits_all else set(window.nodes)  # these count as no new leader

    def holds(self) -> bool:
        """Returns whether the fault's `until` conditions hold. Without a measured effect, it lasts at least QUIET."""
        until, now = self._window.step.until, now_ns()
        if until is None or now - self._looked_at < (
            LOOP_LOOK_INTERVAL if self._is_looping else LOOK_INTERVAL
        ):
            return False
        before, self._looked_at, lasted = self._looked_at, now, (now - self._began) / NS
        self._calls.add(self._call_file.read())
        if until.recovered and not self._recovery.is_decided():
            return False
        if self._fails_over and not self._has_failed_over():
            return False
        if self._window.hit_nothing and self._can_hit_no_more():
            return (
                self._min_pass_count(self._ended_passes()) > 0
            )  # unlike a lookup, no connection can be hit later
        if until.calls or until.at_most:
            has_enough = self._has_hit(until.calls, before)
            if self._first_hit is None:
                return bool(until.at_most) and lasted >= until.seconds and self._is_unused(now)
            if until.at_most and now - self._first_hit >= until.at_most * NS:
                return not until.healthy or self._is_healthy()
            if not has_enough or until == Until(at_most=until.at_most):
                return False
        if lasted < QUIET and not self._window.has_effect:
            return False
        passes = self._ended_passes()
        if lasted < until.seconds and (not self._is_looping or self._is_suspicious(passes)):
            return False
        return (
            (not until.passes or self._min_pass_count(passes) >= until.passes)
            and (
                not until.timeouts
                or self._has_given_up(until.timeouts, lasted=(now - (self._first_hit or self._began)) / NS)
            )
            and (not until.detected or self._is_detected(passes))
            and (not until.discarded or self._has_discarded(passes))
            and (not until.healthy or self._is_healthy())
            and (not until.looked_up or self._has_looked_up())
            and (not until.steady or self._is_steady())
            and (not until.new_leader or self._has_new_leader())
            and (not until.good_passes or self._ends_well(passes, until.good_passes))
            and (not until.replaced or self._is_replaced())
            and (not until.writes or self._writes_since(self._writes_count_from) >= until.writes)
        )

    @property
    def _fails_over(self) -> bool:
        return FaultTrait.FAILS_OVER in self._window.step.fault.traits

    def _has_failed_over(self) -> bool:
        """Returns whether the failover is done, and notes when. From then on, writes count on any node."""
        if not self._replaced_at and self._window.has_effect:
            self._replaced_at, self._former = now_ns(), set()
        return bool(self._replaced_at)

    def _is_replaced(self) -> bool:
        """Returns whether the ended nodes were replaced, and notes when. From then on, their writes count again."""
        samplers = self._window.samplers
        if not self._replaced_at and samplers and all(each.ended_after is not None for each in samplers):
            self._replaced_at, self._former = now_ns(), set()
        return bool(self._replaced_at)

    @property
    def _writes_count_from(self) -> int:
        return self._replaced_at or self._began + IN_FLIGHT

    def _is_suspicious(self, passes: Samples) -> bool:
        """Returns whether the caller may be retrying, or has left a request without an answer."""
        is_unanswered = np.isin(passes["status"], (Status.CONNECTION, Status.TIMEOUT)).any()
        return bool(is_unanswered) or len(self._calls_under_fault(Metered.calls)) > MANY_CALLS * len(passes)

    def _can_hit_no_more(self) -> bool:
        fault = self._window.step.fault
        return isinstance(fault, open_connections.OpenConnectionsFault) and not fault.needs_kernel

    def _is_healthy(self) -> bool:
        """Returns whether the last checks passed, or a node restarted twice, after which more checks show nothing."""
        checks = np.sort(self._ended_checks(), order="scheduled")
        probes = [(i, s) for i, s in enumerate(self._metrics.experiment.steady_state) if not s.service]
        for node in range(len(self._metrics.target.nodes)) if probes else ():
            own = checks[(checks["probe"] == probes[0][0]) & (checks["node"] == node)]
            is_away = own["status"] == Status.CONNECTION
            if (is_away[:-2] & is_away[1:-1] & ~is_away[2:]).sum() >= RESTARTS:
                return True
        return all(readings(checks, i, s.joins).good[-HEALTHY:].all() for i, s in probes)

    def _has_looked_up(self) -> bool:
        return all(each.get("figures", {}).get("lookups") for each in self._window.observed.values())

    def _meters(self) -> list[Metered]:
        to = self._window.step.fault.destination
        meters = self._calls.between(self._window.step.service, to.name if to else "")
        return [meter for meter in meters if meter.node in self._window.nodes]

    def _calls_under_fault(self, which: Callable[[Metered], Calls]) -> Calls:
        calls = np.concatenate([np.empty(0, call_log.CALL), *map(which, self._meters())])
        return call_log.calls_under_fault(
            calls, self._window.injected_at or self._began, now_ns(), self._window.step.fault
        )

    def _has_hit(self, times: int, last_look: int) -> bool:
        """Returns whether the fault has hit `times` calls. If calls are not metered, one hit is enough."""
        if self._window.hits is None:
            if self._window.effect or now_ns() - self._began >= QUIET * NS:  # it counts no hits
                self._first_hit = self._began
            return True
        if not self._window.hits:
            return False
        if not self._meters():
            self._first_hit = self._first_hit or last_look
            return True
        calls = self._calls_under_fault(Metered.calls)
        calls = calls[calls["ended"] >= self._began]  # the others may have passed before the fault worked
        if len(calls):
            self._first_hit = max(self._began, int(calls["began"].min()))
        return len(calls) >= times

    def _is_unused(self, now: int) -> bool:
        return (
            now - max((meter.silent_since() for meter in self._meters()), default=self._began) >= UNUSED * NS
        )

    def _append_samples(self, known: Samples, new: Samples) -> Samples:
        """Appends the new samples that were due under the fault, and did not end before its first hit."""
        new = new[new["scheduled"] + new["latency"] >= (self._first_hit or 0)]
        return np.concatenate((known, new[new["scheduled"] >= self._began]))

    def _ended_passes(self) -> Samples:
        """Returns the passes up to the first that is still open, so that quick ones don't hide one that hangs."""
        complete = samples.complete_before(self._directory / recorded.PASSES)
        self._passes = self._append_samples(self._passes, recorded.measured_passes(self._pass_file.read()))
        ended: Samples = self._passes[self._passes["scheduled"] < complete]
        return ended

    def _ended_checks(self) -> Samples:
        complete = samples.complete_before(self._directory / "samples.bin")
        self._checks = self._append_samples(self._checks, self._check_file.read())
        ended: Samples = self._checks[self._checks["scheduled"] < complete]
        return ended

    def _min_pass_count(self, passes: Samples) -> int:
        """Returns the fewest passes that any journey has, or without journeys the fewest checks of a probe."""
        if journeys := len(self._metrics.journeys.states):
            return int(np.bincount(passes["probe"], minlength=journeys).min())
        checks, probes = self._ended_checks(), self._metrics.experiment.steady_state
        return min(len(readings(checks, i).scheduled) for i in range(len(probes)))

    def _ends_well(self, passes: Samples, times: int) -> bool:
        """Returns whether the last `times` passes of each journey succeeded, or else those checks of each probe.

        After an election, only those count that began since then.
        """
        if journeys := len(self._metrics.journeys.states):
            ordered = np.sort(passes[passes["scheduled"] >= self._elected_at], order="scheduled")
            series = [ordered["status"][ordered["probe"] == i] == Status.OK for i in range(journeys)]
        else:
            checks, probes = self._ended_checks(), self._metrics.experiment.steady_state
            checks = checks[checks["scheduled"] >= self._elected_at]
            series = [readings(checks, i, state.joins).good for i, state in enumerate(probes)]
        return all(len(good) >= times and good[-times:].all() for good in series)

    def _has_given_up(self, times: int, *, lasted: float) -> bool:
        """Returns whether the caller has timed out `times` calls, and no waiting call may lack a timeout.

        A call may lack one if it waits longer than all that were given up, or began before them. Under a hang at connect,
        only attempts to connect count. Under another hang, only established calls do.
        """
        fault = self._window.step.fault
        ended, unsettled = (
            self._calls_under_fault(Metered.settled),
            self._calls_under_fault(Metered.unsettled),
        )
        counted, watched = _TIMEOUTS[at := call_log.hangs_at(fault)]
        given_up = np.sort(ended[np.isin(ended["outcome"], counted)], order="began")
        waiting = unsettled[np.isin(unsettled["outcome"], watched)]
        is_idle = at == "connect" and not len(unsettled)
        if len(given_up) < times and fault.destination and lasted < (NO_ATTEMPT if is_idle else QUIET):
            return False
        if not len(given_up):
            return not np.isin(unsettled["outcome"], (*counted, *watched)).any()
        if at and lasted < QUIET and call_log.closed_in_batches(given_up):
            return False  # only the shortest wait of several batches comes close to the timeout
        is_longer = waiting["ended"] - waiting["began"] > (given_up["ended"] - given_up["began"]).max()
        return not (is_longer | (waiting["began"] < given_up["began"][:times][-1])).any()

    def _has_discarded(self, passes: Samples) -> bool:
        """Returns whether the caller has dropped its dead connections, or works well without them."""
        now = now_ns()
        if not (dead := dead_connections.between(self._meters(), self._window.injected_at or 0, now)):
            return True
        if dead.listened_for and any(journey.effects for journey in self._metrics.experiment.journeys):
            return False
        if dead.kept_for is None or dead.kept_for < (dead.discarded_after or 0.0):
            return True
        failed = passes[passes["status"] != Status.OK]
        since = failed["scheduled"].max(initial=now - int(dead.kept_for * NS))
        is_unharmed = passes["scheduled"].max(initial=0) - since >= UNHARMED * NS
        return bool(is_unharmed and not (failed["status"] == Status.TIMEOUT).any())

    def _is_detected(self, passes: Samples) -> bool:
        """Returns whether a health check has failed for each probed service whose journey has failed."""
        failed = np.unique(passes["probe"][passes["status"] != Status.OK]).tolist()
        probes = list(enumerate(self._metrics.experiment.steady_state))
        failing = {self._metrics.journeys.states[i].service for i in failed} & {s.service for _, s in probes}
        checks = self._ended_checks()
        return failing <= {s.service for i, s in probes if not readings(checks, i, s.joins).good.all()}

    def _is_steady(self) -> bool:
        stable = self._metrics.experiment.recovery.stable
        return self._metrics.has_measured(stable, self._began) and not self._metrics.steady_state_problems(
            stable
        )

    def _has_new_leader(self) -> bool:
        """Returns whether another node leads. With a workload, it must also have acknowledged a write."""
        if not (self._fails_over or self._leaders() - self._former or self._has_direct_write()):
            return False
        self._elected_at = self._elected_at or now_ns()
        return self._metrics.experiment.workload is None or self._writes_since(self._elected_at) > 0

    def _writes_since(self, since: int) -> int:
        """Counts the writes that nodes without the fault have acknowledged."""
        if self._metrics.experiment.workload is None:
            return 0
        ops = without_unplaced_kept(samples.load(self._directory / "ops.bin"))
        writes = ops[(ops["node"] >= samples.WRITE) & (ops["status"] == samples.Outcome.OK)]
        writes = writes[~np.isin(writes["probe"], self._former_node_numbers)]
        return int((writes["scheduled"] + writes["latency"] > since).sum())

    def _has_direct_write(self) -> bool:
        ops = samples.load(self._directory / samples.SIDE_OPERATIONS)
        return len(direct_writes_beside(ops, self._former_node_numbers, self._began)) > 0

    @property
    def _former_node_numbers(self) -> list[int]:
        return [n for n, node in enumerate(self._metrics.target.nodes, 1) if node.name in self._former]

    def _leaders(self) -> set[str]:
        lines = LineTail(self._directory / "leaders.jsonl").read()
        return set(leaders((LeaderView.from_dict({**line, "at": 0.0}) for line in lines), 0.0))
