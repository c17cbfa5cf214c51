"""Every checker against brute force: a few of the many histories of `python -m tests.support.inputs.brute_force`."""

from collections import Counter
from pathlib import Path

import pytest

from tests.support.inputs import brute_force


@pytest.mark.slow
@pytest.mark.parametrize("kind", list(brute_force.kinds()), ids=lambda kind: kind.name)
def test_no_verdict_is_one_that_brute_force_refutes(kind: brute_force.Kind, tmp_path: Path) -> None:
    counted = Counter[str]()
    assert [
        disagreement
        for seed in range(40)
        for disagreement in brute_force.disagreements(kind, seed, counted, tmp_path)
    ] == []
    assert counted["held"] > 0
    assert counted["violated"] > 0
