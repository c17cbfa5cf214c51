"""Where the seconds of an assessment went, by cause. It reads the journal that `assess` leaves."""

from collections import Counter
from pathlib import Path

from engine import state
from engine.judge.result import Result

OUTSIDE = "planning, and choosing each next run"
STARTS, BASELINES = "starts and analyses of runs", "baselines"
SINGLE_CALLS, SILENT, OTHER_FAULTS = "single calls", "silent faults", "other faults"
RECOVERIES, REPAIRS = "recoveries", "checks and restarts"
CAUSES = (SILENT, SINGLE_CALLS, OTHER_FAULTS, RECOVERIES, BASELINES, STARTS, REPAIRS, OUTSIDE)
SILENT_QUESTIONS = {"timeouts", "hanging", "unreachable", "half-open", "locked", "frozen-node"}


def by_cause(journal: Path, whole: float) -> Counter[str]:
    """`whole` are the seconds of the command."""
    plan = state.read(journal / "plan.json") or {}
    questions = {step["key"]: step["questions"] for step in plan["steps"]}
    spent: Counter[str] = Counter()
    for file in journal.glob("try-*.json"):
        one = state.read(file) or {}
        key, _, part = one["step"].partition("#")
        planned = next((own for name, own in questions.items() if name.partition("#")[0] == key), None)
        if planned is None:
            spent[REPAIRS] += one["took"]
            continue
        asked = [name for name in planned.values() if not part or name in part.split(",")]
        spent.update(_of_run(Result.from_dict(one["result"]), asked, one["took"]))
    spent[OUTSIDE] = whole - sum(spent.values())
    return spent


def _of_run(result: Result, asked: list[str], took: float) -> dict[str, float]:
    """`asked` has the question of each fault. Faults that overlap count once."""
    phases = {phase.name: phase.end - phase.start for phase in result.phases}
    spent = dict.fromkeys((SILENT, SINGLE_CALLS, OTHER_FAULTS), 0.0)
    counted = 0.0
    for fault in sorted(result.faults, key=lambda fault: fault.injected_at):
        question = asked[int(fault.id[1:].partition(".")[0])]
        cause = SILENT if question in SILENT_QUESTIONS else OTHER_FAULTS
        end = max(counted, fault.healed_at or fault.injected_at)
        spent[SINGLE_CALLS if question == "calls" else cause] += end - max(counted, fault.injected_at)
        counted = end
    spent[RECOVERIES] = phases.get("fault", 0.0) + phases.get("recovery", 0.0) - sum(spent.values())
    spent[BASELINES] = phases.get("baseline", 0.0)
    return spent | {STARTS: took - sum(spent.values())}
