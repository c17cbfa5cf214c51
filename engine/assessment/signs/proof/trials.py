"""Weighs the runs that could have shown a finding."""

import math
from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import takewhile

from engine.assessment.plan_parts import Trial
from engine.assessment.signs.proof import situations
from engine.formats import text

MAX_LUCK = 0.05  # the chance that runs which missed the situation have all passed although the defect remains
MAX_RUNS = 30  # of one verification
MAX_NEEDED = 10_000  # more than the rarest defect needs whose trials are kept


@dataclass(frozen=True)
class Proof:
    """`trials` are in the order of their runs."""

    situation: str
    trials: Sequence[Trial]

    @property
    def passes(self) -> list[Trial]:
        """Returns the runs since the finding last showed, the latest first."""
        return list(takewhile(lambda trial: not trial.is_shown, reversed(self.trials)))

    @property
    def is_fixed(self) -> bool:
        return self._is_recreated or self._is_beyond_luck

    @property
    def _earlier(self) -> Sequence[Trial]:
        return self.trials[: len(self.trials) - len(self.passes)]

    @property
    def _met(self) -> int:
        return sum(trial.met for trial in self.passes)

    @property
    def _is_recreated(self) -> bool:
        """Returns whether the passed runs met the situation often enough, even for a defect that shows rarely."""
        if self._met < situations.get_situation(self.situation).times:
            return False
        alike = [trial for trial in self._earlier if trial.is_shown or trial.met]
        has_hidden = not all(trial.is_shown for trial in alike)
        return not has_hidden or chance_of_luck(alike, sum(trial.met > 0 for trial in self.passes)) < MAX_LUCK

    @property
    def _is_beyond_luck(self) -> bool:
        """Returns whether so many runs passed that luck is unlikely, judging by earlier runs without a burst."""
        return (
            chance_of_luck([trial for trial in self._earlier if not trial.has_burst], len(self.passes))
            < MAX_LUCK
        )

    @property
    def needed(self) -> int:
        """Returns the number of passes that prove the fix, if further ones meet the situation as the latest did."""
        latest = self.passes[0] if self.passes else Trial("", met=int(self.situation != situations.CHANCE))

        def is_enough(more: int) -> bool:
            return Proof(self.situation, [*self.trials, *[latest] * more]).is_fixed

        return len(self.passes) + bisect_left(range(MAX_NEEDED), True, key=is_enough)

    def needs_run(self, made: int) -> bool:
        """Returns whether a verification goes on after it has `made` this many runs."""
        return bool(self.passes) and not self.is_fixed and made < MAX_RUNS

    @property
    def summary(self) -> str:
        return f"Not seen in {len(self.passes):,} of the {text.count(self.needed, 'run')} needed"

    @property
    def reason(self) -> str:
        """Says why the passes prove the fix, or why they don't."""
        situation = situations.get_situation(self.situation)
        times = "once" if self._met == 1 else f"{self._met:,} times"
        met = situation.success or f"The fault met {situation.words} {times}"
        if self._is_recreated:
            return f"{met}."
        if self._is_beyond_luck:
            return f"The chance that {len(self.passes):,} runs pass by luck is under {MAX_LUCK:.0%}."
        if self._met:
            return f"{met}, which does not rule out luck yet."
        return f"That may be luck, because {situation.clause}."


def chance_of_luck(earlier: Sequence[Trial], passes: int) -> float:
    """Returns the chance that unchanged code has all its failures before these passes: Fisher's exact test."""
    runs, failures = 1 + len(earlier), 1 + sum(trial.is_shown for trial in earlier)
    return math.comb(runs, failures) / math.comb(runs + passes, failures)
