"""An interval is reported as soon as it is complete, and never before."""

from pathlib import Path

import pytest

from engine.experiment import Experiment
from engine.records.samples import Status, Writer
from engine.run.live_figures import live_metrics
from engine.run.live_figures.live_metrics import LiveMetrics

MS = 1_000_000
NODES = [{"name": f"n{i}", "address": f"127.0.0.1:{i}", "driver": {"memory": {}}} for i in (1, 2)]
DOCUMENT = {
    "name": "watched",
    "target": "sim",
    "targets": [{"name": "sim", "kind": "memory", "nodes": NODES}],
    "steady_state": [
        {
            "probe": {"memory": {"nodes": "all"}},
            "every": "100ms",
            "timeout": "1s",
            "tolerance": {"availability": ">= 80%"},
        },
    ],
}
BEGIN, FIRST, WIDTH = 1_000_000 * MS, 1_000_020 * MS, 0.25  # looks at 20, 120, 220 | 320, 420 ms


class Watched:
    """The metrics of two nodes, with a clock that the test sets, and the file that they are read from."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.now = BEGIN
        monkeypatch.setattr(live_metrics, "now_ns", lambda: self.now)
        experiment = Experiment.from_dict(DOCUMENT)
        self.writer = Writer(folder / "samples.bin")
        self.metrics = LiveMetrics(experiment, experiment.targets[0], folder, WIDTH)
        self.metrics.begin(BEGIN)

    def looks(self, *numbers: int, nodes: tuple[int, ...] = (0, 1), status: Status = Status.OK) -> None:
        for number in numbers:
            for node in nodes:
                self.writer.add(FIRST + number * 100 * MS, MS, 0, node, status)
        self.writer.flush()

    def complete(self, before: int) -> None:
        """As the prober writes when the first open look is number `before`."""
        self.writer.flush(FIRST + before * 100 * MS)

    def reported(self, after_ms: float) -> list[int]:
        """The number of samples in each interval that is complete `after_ms` after the beginning."""
        self.now = BEGIN + int(after_ms * MS)
        self.metrics.read()
        return [data["probes"]["memory"]["total"] for _, data in self.metrics.intervals()]


@pytest.fixture
def watched(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Watched:
    return Watched(tmp_path, monkeypatch)


def test_an_interval_whose_looks_were_all_answered_is_told_at_its_end(watched: Watched) -> None:
    watched.looks(0, 1, 2)
    watched.complete(3)
    assert watched.reported(249) == []
    assert watched.reported(310) == [3]


def test_an_interval_with_an_open_look_waits_for_it_also_where_the_prober_is_held_up(
    watched: Watched,
) -> None:
    watched.looks(0, 1)
    watched.looks(2, nodes=(0,))
    watched.looks(3, 4)
    watched.complete(2)
    assert watched.reported(7000) == []
    watched.looks(2, nodes=(1,), status=Status.TIMEOUT)
    watched.complete(5)
    assert watched.reported(7001) == [3, 2]


def test_an_interval_of_which_nothing_came_is_told_when_nothing_can_come_any_more(watched: Watched) -> None:
    assert watched.reported(11300) == []
    assert watched.reported(11500) == [0]


@pytest.mark.parametrize(("final", "expected"), [(False, 1), (True, 240)])
def test_a_run_goes_on_where_an_interval_takes_longer_to_compute_than_it_lasts(
    watched: Watched, final: bool, expected: int
) -> None:
    watched.now, computed = BEGIN + 60_000 * MS, 0
    for computed, _ in enumerate(watched.metrics.intervals(final=final), 1):
        watched.now += 300 * MS
        assert computed <= expected
    assert computed == expected


def test_answered_checks_are_looked_at_before_a_long_timeout_is_over(
    watched: Watched, tmp_path: Path
) -> None:
    experiment = Experiment.from_dict({**DOCUMENT, "steady_state": [{"probe": "memory", "timeout": "30s"}]})
    metrics = LiveMetrics(experiment, experiment.targets[0], tmp_path, WIDTH)
    metrics.begin(BEGIN)
    watched.now = BEGIN + 5000 * MS
    watched.complete(7)
    assert metrics.settled_until() == FIRST + 700 * MS  # that check is still open
    watched.complete(50)
    assert metrics.settled_until() == watched.now - 1150 * MS


@pytest.mark.parametrize(("baseline", "lag"), [("5s", 0), ("1s", 1150 * MS)])
def test_the_preflight_waits_longer_only_before_a_short_baseline(
    watched: Watched, tmp_path: Path, baseline: str, lag: int
) -> None:
    experiment = Experiment.from_dict({**DOCUMENT, "baseline": baseline})
    metrics = LiveMetrics(experiment, experiment.targets[0], tmp_path, WIDTH)
    watched.now = BEGIN + 5000 * MS
    watched.complete(50)
    assert metrics.settled_until() == watched.now - lag


def test_a_node_that_has_just_stopped_is_failing_before_it_is_unwell(watched: Watched) -> None:
    watched.looks(*range(30))
    watched.looks(30, 31, 32, nodes=(0,), status=Status.TIMEOUT)
    watched.looks(30, 31, 32, nodes=(1,))
    watched.complete(33)
    watched.now = FIRST + 3300 * MS
    assert (watched.metrics.unhealthy_nodes(["n1", "n2"], 1.0), watched.metrics.failing(["n1", "n2"])) == (
        [],
        ["n1"],
    )
