"""How well a service has shown that it takes being hurt: a score with its parts. Pure.

Points are earned by what ran, was judged, and is not too long ago; nothing else earns any. There are 100:

- 40 for promises kept: of each fault, the run of a finding that is not closed, or else its newest judged run;
- 20 for recovering in the promised time, of the same runs;
- 20 for data: no acknowledged write lost and no check of a history violated;
- 20 for breadth: which of the areas it can be hurt in (processes, network, …) were tried.

What is older than a week fades: a result is worth half after five weeks, a quarter after nine. The result
of an Outdated test counts as one that is at least 30 days old. Where the
newest look at the data found it broken, the score is at most 50, however much else is well.
"""

from collections.abc import Callable, Collection, Iterable
from dataclasses import dataclass
from math import log2

FRESH = 7.0  # days
HALF = 30.0  # days in which what is no longer fresh loses half of its worth
BROKEN_DATA = 50  # the most that a service is given which lost or broke data
PROMISES, RECOVERY, DATA, BREADTH = 40, 20, 20, 20
STALE = 0.75  # the share of its worth below which a result should be renewed
STALE_AFTER = FRESH - HALF * log2(STALE)  # days until a result has lost so much


@dataclass(frozen=True)
class Trial:
    """One judged run that hurt a service. `held`: the verdict; `recovers` and `data`: what was said of
    them, None where nobody could tell; `age` in days, times in seconds."""

    run: int
    faults: tuple[str, ...]
    held: bool
    age: float
    recovers: bool | None = None
    data: bool | None = None
    recovered_in: float | None = None
    promised: str = ""
    finding: int | None = None  # while it is not closed, no other run makes up for this one
    is_outdated: bool = False  # the state of its test

    @property
    def worth(self) -> float:
        return worth(max(self.age, HALF) if self.is_outdated else self.age)


@dataclass(frozen=True)
class Part:
    """`told` says what the points stand on; `age` is that of the oldest result among it, in days."""

    name: str
    points: float
    most: int
    told: str
    age: float | None = None

    @property
    def tested(self) -> bool:
        return self.age is not None


@dataclass(frozen=True)
class Score:
    """`total` is None where nothing was tested. `newest` by fault: the trial that counts."""

    total: int | None
    parts: tuple[Part, ...]
    newest: dict[str, Trial]
    capped: bool = False
    worth: float = 0.0

    @property
    def ageing(self) -> bool:
        return self.total is not None and self.worth < STALE

    @property
    def verdict(self) -> str:
        """The verdict of the service, from the same runs as its points. Empty where nothing was tested."""
        return max(("held" if trial.held else "violated" for trial in self.newest.values()), default="")

    @property
    def age(self) -> float | None:
        """Days since the newest result."""
        return min((trial.age for trial in self.newest.values()), default=None)


def worth(age: float) -> float:
    """What a result of `age` days still counts, from 1 down to 0."""
    return 1.0 if age <= FRESH else 0.5 ** ((age - FRESH) / HALF)


def score(trials: Iterable[Trial], area: Callable[[str], str], possible: Collection[str]) -> Score:
    """`area` says where a fault belongs; `possible` are the areas in which the service could be hurt."""
    counting = [trial for trial in trials if trial.faults]
    newest = _newest(counting)
    told_of_data = min((t for t in counting if t.data is not None), key=_precedence, default=None)
    parts = (
        _promises(newest),
        _recovery(newest),
        _data(told_of_data),
        _breadth(newest, area, possible),
    )
    if not newest:
        return Score(None, parts, {})
    whole = sum(part.points for part in parts)
    capped = told_of_data is not None and told_of_data.data is False and whole > BROKEN_DATA
    value = sum(t.worth for t in newest.values()) / len(newest)
    return Score(min(round(whole), BROKEN_DATA if capped else 100), parts, newest, capped, value)


def _precedence(trial: Trial) -> tuple[bool, float]:
    return trial.finding is None, trial.age


def _newest(trials: list[Trial]) -> dict[str, Trial]:
    """By fault; a fault that was tried in several runs counts as the last of them says."""
    newest: dict[str, Trial] = {}
    for trial in sorted(trials, key=_precedence, reverse=True):
        newest.update(dict.fromkeys(trial.faults, trial))
    return dict(sorted(newest.items()))


def _part(name: str, most: int, results: list[tuple[bool, Trial]], basis: str, untold: str) -> Part:
    """`results` says of each trial whether it is good."""
    if not results:
        return Part(name, 0.0, most, untold)
    earned = sum(trial.worth for good, trial in results if good) / len(results)
    return Part(name, most * earned, most, basis, max(trial.age for _, trial in results))


def _promises(newest: dict[str, Trial]) -> Part:
    broken = [fault for fault, trial in newest.items() if not trial.held]
    basis = f"{len(newest) - len(broken)} of {len(newest)} faults passed"
    basis += f"; failed: {', '.join(broken)}" if broken else ""
    results = [(trial.held, trial) for trial in newest.values()]
    return _part("Expectations met", PROMISES, results, basis, "Not tested")


def _recovery(newest: dict[str, Trial]) -> Part:
    known = {fault: trial for fault, trial in newest.items() if trial.recovers is not None}
    late = [fault for fault, trial in known.items() if not trial.recovers]
    basis = f"{len(known) - len(late)} of {len(known)} faults within the limit"
    basis += f"; too slow: {', '.join(late)}" if late else ""
    results = [(bool(trial.recovers), trial) for trial in known.values()]
    return _part("Recovery time", RECOVERY, results, basis, "Not measured")


def _data(trial: Trial | None) -> Part:
    if trial is None:
        return Part("Data integrity", 0.0, DATA, "No workload ran during a fault")
    basis = f"{'No data lost' if trial.data else 'Data lost or corrupt'}{f' in run {trial.run}' if trial.run else ''}"
    return _part("Data integrity", DATA, [(bool(trial.data), trial)], basis, "")


def _listed(areas: Collection[str]) -> str:
    titles = {"clock and names": "clock and DNS faults", "roles and members": "leader and membership changes"}
    return ", ".join(titles.get(name, name) for name in sorted(areas))


def _breadth(newest: dict[str, Trial], area: Callable[[str], str], possible: Collection[str]) -> Part:
    worst_first = sorted(newest.items(), key=lambda pair: (pair[1].worth, -pair[1].age))
    tried = {area(fault): trial for fault, trial in worst_first}  # the best trial of each area
    areas = sorted({*possible, *tried})
    if not tried:
        return Part("Fault coverage", 0.0, BREADTH, "Not tested")
    missing = [name for name in areas if name not in tried]
    basis = f"{len(tried)} of {len(areas)} areas: {_listed(tried)}"
    basis += f". Still to test: {_listed(missing)}" if missing else ""
    points = BREADTH * sum(trial.worth for trial in tried.values()) / len(areas)
    return Part("Fault coverage", points, BREADTH, basis, max(trial.age for trial in tried.values()))
