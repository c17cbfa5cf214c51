"""Verdicts on drawn runs beside an oracle that knows when each node worked; `python -m bench oracle` draws 1,000."""

from pathlib import Path

import pytest

from bench.verdicts import oracle


@pytest.mark.slow
@pytest.mark.parametrize("seed", [*range(20), 51, 57, 180, 299, 589, 797, 993])
def test_no_run_passes_out_of_tolerance_and_none_fails_without_cause(seed: int, tmp_path: Path) -> None:
    answer = oracle.attempt(seed, tmp_path / "run")
    assert answer.kind in ("right", "close"), answer.text
