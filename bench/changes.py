"""How often the Overview calls an experiment worse: `python -m bench.changes [EXPERIMENTS]`.

Simulates four weeks of recovery times for steady services, and for services whose last one or three runs take three
times as long. The peer is a fixed threshold: the median of the last week is 25% above that of the weeks before.
"""

import sys
from collections.abc import Sequence
from random import Random
from statistics import mean, median

from engine.judge._shifts import MIN_SECONDS, WINDOW, Sample, advance
from tests.support.steady_services import RECOVERY_TIMES

RUNS = {"twice a week": 8, "nightly": 28, "four a day": 112}
MAX_FALSE = 1 / 50  # from nightly runs on: of fewer, the first outlier looks like a change
ERROR = 0.1  # seconds between two checks


def is_worse(times: Sequence[float]) -> bool:
    samples, shift = [Sample(run, took, ERROR) for run, took in enumerate(times)], None
    for end in range(1, len(samples) + 1):
        shift = advance(shift, samples[:end][-WINDOW - 1 :], MIN_SECONDS)
    return shift is not None and shift.worse


def is_over_threshold(times: Sequence[float]) -> bool:
    week = len(times) // 4
    return median(times[-week:]) > 1.25 * median(times[:-week]) + ERROR


def slowed(times: Sequence[float], runs: int) -> list[float]:
    return [*times[:-runs], *(3 * took for took in times[-runs:])]


def main(experiments: int = 1000) -> int:
    dice, missed = Random(1), False
    for pace, runs in RUNS.items():
        rates = []
        for name, draw in RECOVERY_TIMES.items():
            steady = [[draw(dice) for _ in range(runs)] for _ in range(experiments)]
            rates.append(mean(map(is_worse, steady)))
            first, third = (mean(is_worse(slowed(times, n)) for times in steady[:200]) for n in (1, 3))
            print(
                f"{pace}, {name}: called worse: ours {rates[-1]:.1%}, peer {mean(map(is_over_threshold, steady)):.1%}; "
                f"threefold found after 1 run {first:.0%}, after 3 runs {third:.0%}"
            )
        print(f"{pace}: ours {mean(rates):.2%} of all steady experiments")
        missed |= runs >= RUNS["nightly"] and mean(rates) >= MAX_FALSE
    return int(missed)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
