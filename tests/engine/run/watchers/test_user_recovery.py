"""When accepted work flows again, so that a fault with `until: recovered` may end."""

import numpy as np
import pytest

from engine.run.watchers.user_recovery import has_stall_ended


@pytest.mark.parametrize(
    ("passes", "has_ended"),
    [
        pytest.param("+" * 20, True, id="nothing is missing"),
        pytest.param("+" * 5, False, id="too few to tell"),
        pytest.param("++-" * 12 + "+" * 20, False, id="luck with one stalled partition of three"),
        pytest.param("+++++++++-" * 5 + "+" * 40, False, id="luck with one of ten"),
        pytest.param("-" * 30 + "+" * 20, True, id="some were lost, and the rest arrive"),
        pytest.param("++-" * 12 + "+" * 30, True, id="one partition has lost some"),
    ],
)
def test_a_stall_has_ended_when_more_passes_arrive_in_a_row_than_luck_explains(passes, has_ended):
    assert has_stall_ended(np.array([each == "+" for each in passes])) is has_ended
