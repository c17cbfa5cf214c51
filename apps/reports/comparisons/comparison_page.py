"""What the page of a comparison shows: runs laid over each other, aligned at their first injection."""

from dataclasses import dataclass
from functools import cached_property

import numpy as np

from apps import sites
from apps.reports import contents, tasks
from apps.reports.comparisons import statistics
from apps.reports.comparisons.statistics import Difference, Latencies
from apps.runs import changes
from apps.runs.models import Run
from apps.runs.scoring.metrics import target_print, target_version
from engine.errors import Unreachable
from engine.formats import text
from engine.formats.document import dump
from engine.formats.text import document_changes
from engine.judge.result import Result
from engine.judge.result_parts.outage_result import PARTS as OUTAGE_PARTS

MAX_RUNS = 6  # on one chart
PARTS = (("before", "before the fault"), ("during", "during the fault"), ("after", "after the fault"))
TIMES = (
    ("time_to_detect", "Time to detect"),
    ("time_to_recover_from_injected", "Recovery time"),
    ("time_to_recover_from_healed", "Recovery after rollback"),
)


@dataclass(frozen=True)
class Compared:
    """One run and what was recorded of it."""

    run: Run
    place: int

    @cached_property
    def result(self) -> Result:
        return contents.report(self.run)

    @property
    def target_version(self) -> str:
        """As it was asked for, or as its nodes told."""
        return self.run.target_version or target_version(self.result)

    @property
    def zero(self) -> float:
        """The first injection, in seconds of the run; its second 0 where nothing was injected."""
        return min((fault.injected_at for fault in self.result.faults), default=0.0)

    @property
    def windows(self) -> list[dict[str, str | float]]:
        end = self.result.duration or 0.0
        return [
            {
                "line": fault.line,
                "from": round(fault.injected_at - self.zero, 4),
                "to": round((fault.healed_at or end) - self.zero, 4),
            }
            for fault in self.result.faults
        ]

    def share(self, part: str | None) -> tuple[int, int] | None:
        """Good readings of all, in one part of the run or in the whole; None where nothing was read."""
        if part is None and (users := self.result.users) and users.recovery.availability is not None:
            return round(users.recovery.availability * users.samples), users.samples
        phases = [
            phase
            for phase in self.result.phases_measured
            if part in (None, phase.phase) and phase.availability is not None
        ]
        total = sum(phase.samples for phase in phases)
        return (sum(round(phase.availability * phase.samples) for phase in phases), total) if total else None

    @cached_property
    def latencies(self) -> tuple[Latencies, Latencies] | None:
        """Seconds of the good readings before the first injection and from it on; None without the files."""
        try:
            parts = sites.ask(self.run.site, tasks.latencies, self.run.pk, self.zero)
        except Unreachable:
            return None
        return (np.array(parts[0]), np.array(parts[1])) if parts else None

    @property
    def drawn(self) -> dict[str, object]:
        columns = statistics.aligned(contents.events(self.run), self.zero)
        return {"name": f"run {self.run.pk}", **statistics.thinned(columns), "windows": self.windows}


def differences(base: Compared, other: Compared) -> list[Difference]:
    rows = [statistics.shares("Availability", base.share(None), other.share(None))]
    rows += [  # phases are measured for the slowest service, which need not be what users met
        statistics.shares(f"Availability {words}", base.share(part), other.share(part))
        for part, words in PARTS
        if all(side.result.recovery.probe in ("", side.result.user_recovery.probe) for side in (base, other))
    ]
    rows += _latencies(base, other)
    recoveries = base.result.user_recovery, other.result.user_recovery
    errors = [recovery.uncertainty for recovery in recoveries]
    rows += [
        statistics.times(words, *(getattr(recovery, name) for recovery in recoveries), *errors)
        for name, words in TIMES
    ]
    if base.result.outage_ended_by == other.result.outage_ended_by == "start":
        own = base.result.service_recovery_time, other.result.service_recovery_time
        rows.append(statistics.times("Recovery after the restart", *own, *errors))
    first, second = _journey_shares(base.result), _journey_shares(other.result)
    return rows + [
        statistics.shares(name, first.get(name), second.get(name), "passes") for name in first | second
    ]


def _journey_shares(result: Result) -> dict[str, tuple[int, int]]:
    """Good passes of all: by their answers, and by each effect."""
    shares = {}
    for journey in result.journeys:
        shares[f"Journey {journey.name}: availability"] = journey.good, journey.passes
        for effect in (effect for effect in journey.effects if effect.found is not None):
            total, wrong = (
                max(effect.acknowledged, effect.found or 0),
                effect.wrong,
            )
            shares[f"Journey {journey.name}: {effect.name} as expected"] = max(total - wrong, 0), total
    return shares


def _latencies(base: Compared, other: Compared) -> list[Difference]:
    names = ("before the fault", "since the fault")
    if base.latencies is None or other.latencies is None:
        return [Difference("Latency", None, None, why="data deleted")]
    return [
        statistics.quantiles(f"Latency p{q} {name}", q, first, second)
        for name, first, second in zip(names, base.latencies, other.latencies, strict=True)
        for q in (50, 99)
    ]


def summarize(differences: list[Difference]) -> str:
    """Names the figures that differ. Only `changes.decide` says whether a run is worse."""
    lower = [d.name.lower() for d in differences if d.told and d.delta < 0]
    higher = [d.name.lower() for d in differences if d.told and d.delta > 0]
    if not lower and not higher:
        has_data = any(d.low is not None for d in differences)
        return "No significant difference" if has_data else "Can't tell: the runs have no figure in common"
    parts = [f"{how} {_some(names)}" for how, names in (("Lower", lower), ("Higher", higher)) if names]
    return ". ".join(parts)


def _some(names: list[str]) -> str:
    return text.join([*names[:3], f"{len(names) - 3} more"] if len(names) > 4 else names)


def context(runs: list[Run]) -> dict[str, object]:
    """The first run is the one that the others are held against."""
    compared = [Compared(run, place) for place, run in enumerate(runs)]
    base, *others = compared
    return {
        "compared": compared,
        "base": base,
        "pairs": [_pair(base, other) for other in others],
        "drawn": [side.drawn for side in compared],
    }


def _outage_parts(*results: Result) -> list[Difference]:
    """Returns a row for each part of a failover, if one of the runs had one."""
    base, other = (result.outage_parts.seconds if result.outage_parts else {} for result in results)
    return [Difference(part, base.get(part), other.get(part)) for part in OUTAGE_PARTS if base or other]


def _caveat(base: Run, other: Run) -> str:
    """Says why a difference between the figures need not be a change of the service."""
    if base.target_id != other.target_id:
        return f"Run {base.pk} tested {base.target.name}, and run {other.pk} tested {other.target.name}."
    if base.version.experiment_id != other.version.experiment_id:
        return "The runs belong to different experiments, whose faults may explain the differences."
    if not changes.have_same_test(base, other):
        return "The experiment was edited between these runs, which may explain the differences."
    return ""


def _pair(base: Compared, other: Compared) -> dict[str, object]:
    rows = differences(base, other)
    texts = [dump(side.run.version.document) for side in (base, other)]
    prints = [target_print(side.run.target_document) for side in (base, other)]
    targets = [dump(side.run.target_document) for side in (base, other)]
    decision = changes.compare_pair(base.run, other.run)
    return {
        "other": other,
        "differences": rows,
        "decision": decision,
        "caveat": _caveat(base.run, other.run),
        "parts": _outage_parts(base.result, other.result),
        "verdict": decision.headline if decision else summarize(rows),
        "settings": changes.changed_settings(base.result.settings, other.result.settings)
        if base.run.target_id == other.run.target_id
        else [],
        "document": document_changes(*texts),
        "target": document_changes(*targets) if prints[0] != prints[1] else [],
    }
