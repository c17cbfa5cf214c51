"""The impact on users in one sentence."""

from engine import text
from engine.judge._users.fault_words import FaultWords, fault_words
from engine.judge._users.impact import MIN_REQUESTS, SLOWER, UNAFFECTED
from engine.judge.recording import Recording
from engine.judge.result import Fault, Result, Users

MOST = 0.75  # share of slow requests from which the sentence speaks of all


def words_of(run: Recording, fault: Fault) -> FaultWords:
    steps = {f"f{i}": step for i, step in enumerate(run.experiment.faults)}
    step = steps.get(fault.id.partition(".")[0])
    to = step.fault.destination if step else None
    name = fault.service or run.target.name
    size = next((len(s.nodes) for s in (run.target, *run.watched) if s.name == name), 0)
    return fault_words(fault.name, name, fault.nodes, size, to.name if to else "")


def sentences(run: Recording, result: Result) -> list[str]:
    """Returns the sentence with the fault, then without it. Empty where no request shows what users met."""
    if not result.impact or not (users := result.users) or _only_workers(run, users):
        return []
    faults = [fault for fault in result.faults if fault.id in users.faults] or result.faults
    clauses = {words_of(run, fault).clause for fault in faults}
    when = clauses.pop() if len(clauses) == 1 else f"during {len(faults)} faults"
    what = what_users_met(result.impact, users)
    return [f"{what} {when}", what]


def what_users_met(impact: str, users: Users) -> str:
    if impact == UNAFFECTED:
        return "Users noticed nothing"
    if impact == SLOWER:
        who = "Requests" if users.slow_share >= MOST else "Some requests"
        times = round(float(f"{users.slowdown:.2g}"))
        return f"{who} took {'twice' if times == 2 else f'{times:,} times'} as long"
    if users.failed < MIN_REQUESTS:
        return f"{users.failed} of {text.count(users.requests, 'request')} failed"
    return f"Users got errors for {text.seconds(users.error_time)}"


def _only_workers(run: Recording, users: Users) -> bool:
    return set(users.probes) <= {state.name for state in run.experiment.steady_state if state.probe.indirect}
