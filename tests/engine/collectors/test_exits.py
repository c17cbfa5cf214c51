"""The rows that `exits` makes of the lives of a node."""

import pytest

from engine.collectors import Entry, NodeRecording
from engine.collectors.exits import Exits


@pytest.mark.parametrize(
    ("lives", "exits"),
    [
        pytest.param([], [], id="stays up"),
        pytest.param([(2, "")], [(2, None)], id="stays down"),
        pytest.param([(2, ""), (5, "b"), (7, "")], [(2, 5), (7, None)], id="twice"),
        pytest.param([(2, "b")], [(2, 2)], id="restarted between two polls"),
        pytest.param([(2.4, ""), (2.1, "b")], [(2.1, 2.1)], id="its successor listens late"),
        pytest.param([(2, ""), (-60, "a")], [], id="only closed its port"),
        pytest.param([(-1, "b")], [], id="before the baseline"),
    ],
)
def test_each_exit_is_a_row(lives: list[tuple[float, str]], exits: list[tuple[float, float | None]]) -> None:
    recording = NodeRecording([Entry(at, {"life": life}) for at, life in [(-60, "a"), *lives]])
    assert [(row["at"], row["back_at"]) for row in Exits().summarize(recording)] == exits
