"""The figures of a run while it goes on, from the growing files of the prober and the load generator.

The judge reads the same files at the end; here they decide whether the target is steady, and feed the charts.
Samples are kept only as long as these decisions need them.
"""

from collections.abc import Iterable, Iterator
from pathlib import Path

import numpy as np

from engine import collectors
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.history import arrow_writer
from engine.judge.availability.load_share import balancers
from engine.judge.availability.node_recovery import is_well
from engine.judge.availability.readings import Readings, deciding_samples, node_readings, readings
from engine.judge.availability.recovery import availability, in_time, measures
from engine.judge.expectations import out_of_bound
from engine.judge.histories import consistency
from engine.records.events import IntervalFigures, NodeResources
from engine.records.samples import ERRORS, LineTail, Outcome, Samples, Status, Tail, complete_before
from engine.run.live_figures import interval
from engine.run.live_figures.live_calls import LiveCalls
from engine.run.live_figures.live_checks import LiveChecks
from engine.run.live_figures.live_journeys import LiveJourneys
from engine.runtime.clock import now_ns
from engine.target import Target

WIDTHS = (0.1, 0.2, 0.25, 0.5, 1.0, 2.0, 5.0, 10.0, 30.0, 60.0)  # seconds that an interval may last
MAX_INTERVALS = 2000  # in a planned run
SETTLED = 1.0  # seconds after which answered checks are looked at, however long their timeout is
SLACK = 0.15  # seconds from the time-out of a check to its sample being read
WRITE_DELAY = 0.03  # seconds in which the prober writes an answer to its file
MAX_WORK = 0.25  # seconds on intervals, after which the run looks after its faults again
MAX_STEADY = 30.0  # seconds of the baseline whose passes are kept, to tell whether it was steady
MIN_CHECKS = 1.25  # intervals of a probe that are looked at, at least: one check is due in them
MAX_NAMES = 1000  # of servers behind balancers
MAX_DELAY = 10.0  # seconds by which a prober on a busy machine may be late


def width_for(experiment: Experiment, duration: float) -> float:
    """Returns the length of one interval of the charts, in seconds."""
    least = 2 * max(s.every for s in experiment.steady_state)
    least = max([least, *(min(1 / journey.rate, 1.0) for journey in experiment.journeys)])
    return next((w for w in WIDTHS if w >= least and duration / w <= MAX_INTERVALS), WIDTHS[-1])


class LiveMetrics:
    """Follows `samples.bin` and `ops.bin` of a run: intervals as they become final, and what is steady now."""

    def __init__(
        self,
        experiment: Experiment,
        target: Target,
        directory: Path,
        width: float,
    ) -> None:
        self.experiment = experiment
        self.target = target
        self._own_probes = [i for i, s in enumerate(experiment.steady_state) if not s.service]
        services = [state.service for state in experiment.steady_state]
        self._has_other_services = any(services) or any(j.service != target.name for j in experiment.journeys)
        self.width = int(width * 1e9)  # ns
        self.leaders = LineTail(directory / "leaders.jsonl")
        self._stall_path = directory / "stalls.jsonl"
        self.stalls = LineTail(self._stall_path)
        self.checks = LiveChecks(
            consistency.deciding_checkers(experiment), directory / arrow_writer.FILE_NAME
        )
        self.slack = int((max(s.timeout for s in experiment.steady_state) + SLACK) * 1e9)  # ns
        self.lag = min(self.slack, max(int(SETTLED * 1e9), self.width) + int(SLACK * 1e9))  # ns
        if experiment.recovery.after_each:  # every fault pays for it, and the analysis needs one more check
            self.lag = min(self.lag, int(MIN_CHECKS * max(s.every for s in experiment.steady_state) * 1e9))
        # The checks that judge a short baseline lie before it, so the preflight must have judged them first.
        needs_earlier_checks = not experiment.recovery.after_each and experiment.baseline * 1e9 < 2 * self.lag
        self._preflight_lag = self.lag if needs_earlier_checks else 0
        self._sample_path = directory / "samples.bin"
        self._sample_file = Tail(self._sample_path)
        self._complete_before = 0  # monotonic ns; every sample that was due earlier has been read
        self._sample_error_file = LineTail(directory / "strings.jsonl")
        self._op_file = Tail(directory / "ops.bin")
        self._op_error_file = LineTail(directory / "ops-strings.jsonl")
        self._lag_file = LineTail(directory / "lags.jsonl")
        self._resource_file = LineTail(directory / collectors.file_name("resources"))
        self._resources: list[Json] = []  # entries of the collector that are in no interval yet
        self._samples: Samples = self._sample_file.read()[:0]
        self._sample_errors = [""]  # error texts by number
        self._ops: Samples = self._samples  # operations that are in no interval yet
        self._op_errors = [""]
        self._named = self._samples[["node", "error"]]  # nodes, with the servers that their answers named
        self._lags: list[interval.LagLine] = []
        self._next: int | None = None  # where the next interval begins, monotonic ns
        self._end: int | None = None
        longest = max([experiment.recovery.stable, *(a.over for a in experiment.abort_when), 2.0])
        self._keep = int((longest + 3.0) * 1e9) + self.slack + 2 * self.width  # ns
        self.calls = LiveCalls(directory)
        self.journeys = LiveJourneys(
            experiment, directory, max(longest, min(experiment.baseline, MAX_STEADY))
        )

    def begin(self, at: int) -> None:
        """Starts the first interval at `at` (monotonic ns), and drops the operations that ended before it."""
        self._next = at
        self.journeys.begin(at)
        ended = self._ops["scheduled"] + self._ops["latency"]
        self._ops = self._ops[ended >= at]

    def end(self, at: int) -> None:
        """Lets no interval last beyond `at` (monotonic ns), since nothing is measured while the effects are read."""
        self._end = at

    def read(self) -> None:
        self.journeys.read()
        self._complete_before = complete_before(self._sample_path)
        samples = self._sample_file.read()
        self._samples = np.concatenate((self._samples, samples)) if len(samples) else self._samples
        ops = self._op_file.read()
        self._ops = np.concatenate((self._ops, ops)) if len(ops) else self._ops
        # after the samples: an error text is written before the sample that refers to it
        self._sample_errors += self._sample_error_file.read()
        self._op_errors += self._op_error_file.read()
        self._lags += self._lag_file.read()
        self._resources += self._resource_file.read()
        oldest = min(now_ns() - self._keep, self._next or now_ns())
        if len(self._samples) and self._samples["scheduled"][0] < oldest:
            self._samples = self._samples[self._samples["scheduled"] >= oldest]

    def intervals(self, *, final: bool = False) -> Iterator[tuple[int, IntervalFigures]]:
        """Yields the intervals that are complete now, each with its start in monotonic ns.

        Unless `final`, only as many as take MAX_WORK: on a busy machine, one may take longer to compute than it lasts.
        """
        began = now_ns()
        while self._next is not None and (final or self._is_complete(self._next + self.width)):
            if self._next + self.width > (self._end or began) or (
                not final and now_ns() - began > MAX_WORK * 1e9
            ):
                return
            start, self._next = self._next, self._next + self.width
            yield start, self._interval_figures(start, self._next)

    def _is_complete(self, end: int) -> bool:
        """Returns whether all checks, passes and calls due before `end` are recorded, or are long overdue."""
        now = now_ns()
        if now < end + int(WRITE_DELAY * 1e9) or not self.journeys.is_complete(end):
            return False
        if not self.calls.is_complete(end):
            return False
        return self._complete_before >= end or now > end + self.slack + int(MAX_DELAY * 1e9)

    def _interval_figures(self, start: int, end: int) -> IntervalFigures:
        """Returns the data of an `interval` event, as `docs/events.md` describes it."""
        samples = _due_between(self._samples, start, end)
        has_workload = self.experiment.workload is not None
        ops, names = self._take_ops(end), [node.name for node in self.target.nodes]
        of_target = _good_samples(samples[np.isin(samples["probe"], self._own_probes)])
        good = ops[ops["status"] == Outcome.OK] if has_workload else of_target
        sample_errors = (_without_standby(_bad_samples(samples), len(samples)), self._sample_errors)
        figures: IntervalFigures = {
            "width": self.width / 1e9,
            "probes": {
                s.name: interval.probe_figures(samples, i, s.joins, s.tolerance, s.timeout)
                for i, s in enumerate(self.experiment.steady_state)
            },
            "nodes": {
                node.name: interval.node_figures(samples, i) for i, node in enumerate(self.target.nodes)
            },
            "ops": interval.operation_figures(ops, names, self._op_errors) if has_workload else None,
        }
        if heat := interval.heat_map_counts(good["latency"]):
            figures["heat"] = heat
        passes = self.journeys.add_to(figures, end)
        self.calls.add_to(figures, start, end)
        if errors := interval.count_errors(
            [sample_errors, (_bad_samples(ops), self._op_errors), (passes, self.journeys.errors)]
        ):
            figures["errors"] = errors
            if self._has_other_services:
                figures["errors_by_service"] = self._errors_by_service(
                    sample_errors[0], _bad_samples(ops), passes
                )
        if lag := self._take_lags(end):
            figures["lag"] = lag
        if resources := self._take_resources(end):
            figures["resources"] = resources
        if answered := interval.count_answers_by_server(
            self._answers_of_balancers(of_target), self._sample_errors
        ):
            figures["answered"] = answered
        return figures

    def _errors_by_service(self, checks: Samples, ops: Samples, passes: Samples) -> dict[str, dict[str, int]]:
        """Counts the errors of each service. Those of the workload count for the target."""
        services = np.array([state.service for state in self.experiment.steady_state])
        found = {}
        of_journeys = np.array([state.service for state in self.journeys.states], str)
        for service in dict.fromkeys([*services.tolist(), *of_journeys.tolist()]):
            parts = [
                (checks[services[checks["probe"]] == service], self._sample_errors),
                (passes[of_journeys[passes["probe"]] == service], self.journeys.errors),
            ]
            if errors := interval.count_errors(parts if service else [*parts, (ops, self._op_errors)]):
                found[service] = errors
        return found

    def _answers_of_balancers(self, good: Samples) -> Samples:
        """Returns the answers of the nodes that have named several servers so far, and so are balancers."""
        named = good[good["error"] > 0]
        if not len(named):
            return named
        pairs = np.unique(np.concatenate((self._named, named[["node", "error"]])))
        self._named = pairs[:MAX_NAMES]
        return named[np.isin(named["node"], list(balancers(pairs)))]

    def _take_ops(self, end: int) -> Samples:
        """Returns the operations that ended before `end`, and forgets them."""
        ended = self._ops["scheduled"] + self._ops["latency"] < end
        ops: Samples = self._ops[ended]
        self._ops = self._ops[~ended]
        return ops

    def _take_lags(self, end: int) -> dict[str, int]:
        """Returns how many bytes each node was behind its leader at `end`, and forgets older lags."""
        lags = interval.latest_lags(self._lags, end)
        self._lags = [line for line in self._lags if line["time"] >= end]
        return lags

    def _take_resources(self, end: int) -> list[NodeResources]:
        """Returns each node's latest sample before `end`, with the restarts of the samples that it replaces."""
        latest: dict[tuple[str, str], NodeResources] = {}
        for entry in self._resources:
            if entry["time"] < end:
                key = entry["service"], entry["node"]
                sample: NodeResources = {"service": key[0], "node": key[1]} | entry["data"]
                if restarts := key in latest and latest[key].get("restarts"):
                    sample["restarts"] = sample.get("restarts", 0) + restarts
                latest[key] = sample
        self._resources = [entry for entry in self._resources if entry["time"] >= end]
        return list(latest.values())

    def settled_until(self) -> int:
        """Returns the time in monotonic ns until which all checks are answered and read. A busy host may lag."""
        self.read()
        if self._complete_before:
            lag = self._preflight_lag if self._next is None else self.lag
            return min(now_ns() - lag, self._complete_before)
        return now_ns() - self.slack

    def has_measured(self, over: float, since: int) -> bool:
        """Returns whether the last `over` seconds of checks and passes all came after `since` (monotonic ns)."""
        return self.settled_until() - since >= over * 1e9 and self.journeys.have_run_for(over, since)

    def has_stalled(self, since: int) -> bool:
        """Returns whether the prober left out checks after `since` (monotonic ns), because this host held it up."""
        return any(stall["to"] > since for stall in LineTail(self._stall_path).read())

    def measured(self, i: int, over: float) -> dict[str, float | None]:
        """Returns the availability and latencies of probe `i` in the last `over` seconds of answered checks."""
        window, tolerance = self._window(i, over), self.experiment.steady_state[i].tolerance
        return {**measures(window), "availability": availability(in_time(window, tolerance))}

    def _window(self, i: int, over: float) -> Readings:
        state = self.experiment.steady_state[i]
        return readings(self.latest(max(over, MIN_CHECKS * state.every)), i, state.joins)

    def latest(self, over: float) -> Samples:
        """Returns the checks of the last `over` seconds that are all answered."""
        end = self.settled_until()
        return _due_between(self._samples, end - int(over * 1e9), end)

    def since(self, moment: int) -> Samples:
        """Returns the answered checks that were due after that moment (monotonic ns)."""
        self.read()
        return _due_between(self._samples, moment, self._complete_before)

    def unhealthy_nodes(self, nodes: Iterable[str], over: float) -> list[str]:
        """Returns which of the target's `nodes` did not answer well by themselves throughout the last `over` seconds."""
        samples, wanted = self.latest(over), set(nodes)
        return [
            node.name
            for i, node in enumerate(self.target.nodes)
            if node.name in wanted and not is_well(node_readings(samples, i).good)
        ]

    def failing(self, nodes: Iterable[str]) -> list[str]:
        """Returns which of the target's `nodes` failed their newest check, even if that has not settled yet."""
        self.read()
        wanted = set(nodes)
        return [
            node.name
            for i, node in enumerate(self.target.nodes)
            if node.name in wanted and not node_readings(self._samples, i).good[-1:].all()
        ]

    def steady_state_problems(self, over: float) -> list[str]:
        """Returns a text for each probe or journey that was out of tolerance in the last `over` seconds.

        A probe without one success is never steady, whatever its tolerance.
        """
        problems = []
        for i, state in enumerate(self.experiment.steady_state):
            values = self.measured(i, over)
            limits = [out_of_bound(c, values.get(c.measure)) for c in state.tolerance.broken(values)]
            if limits or values["availability"] == 0:
                who = f"{state.service}: " if state.service else ""
                problems.append(f"{who}{', '.join(limits) or 'no check succeeded'}")
        return problems + self.journeys.steady_state_problems(over)

    def has_errors(self, over: float) -> bool:
        """Returns whether a probe or journey that is not steady got an error, and was not only too slow."""
        bad = _bad_samples(self.latest(over))
        for i, state in enumerate(self.experiment.steady_state):
            values, statuses = self.measured(i, over), deciding_samples(bad, i, state.joins)["status"]
            is_unsteady = state.tolerance.broken(values) or values["availability"] == 0
            if is_unsteady and np.isin(statuses, ERRORS).any():
                return True
        return self.journeys.has_errors(over)

    def last_error(self, over: float) -> tuple[str, str]:
        """Returns the name and the latest error of the first probe that is not steady and had an error."""
        bad = _bad_samples(self.latest(over))
        for i, state in enumerate(self.experiment.steady_state):
            values, own = self.measured(i, over), deciding_samples(bad, i, state.joins)
            if len(own) and (state.tolerance.broken(values) or values["availability"] == 0):
                errors = own[own["status"] != Status.STANDBY]
                return state.name, self._sample_errors[(errors if len(errors) else own)["error"][-1]]
        return "", ""


def _good_samples(samples: Samples) -> Samples:
    good: Samples = samples[samples["status"] == Status.OK]
    return good


def _bad_samples(samples: Samples) -> Samples:
    """Returns the samples that were not answered well. An operation's status is 0 for success too."""
    bad: Samples = samples[samples["status"] != Status.OK]
    return bad


def _without_standby(bad: Samples, total: int) -> Samples:
    """Drops the answers of standbys, unless all checks failed: they are errors only while no node answers."""
    return bad if len(bad) == total else bad[bad["status"] != Status.STANDBY]


def _due_between(samples: Samples, start: int, end: int) -> Samples:
    return samples[(samples["scheduled"] >= start) & (samples["scheduled"] < end)]
