"""Runs the checkers of a workload on its history, and decides which of their findings count."""

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Protocol, runtime_checkable

from engine.checkers import REGISTRY as CHECKERS
from engine.checkers import Checker
from engine.experiment import Expect, Experiment
from engine.formats.json_object import Json
from engine.history import History
from engine.judge.histories.story import stories
from engine.judge.histories.unread import require_read
from engine.judge.result import Operations
from engine.parameters import build, parameters
from engine.records.verdict import Judgement, Verdict
from engine.runtime.crash import log_defect
from engine.workloads import Workload

ORDERED = ("linearizable", "sessions", "versions")  # checkers that reads of replicas may violate
TRANSACTIONS = ("list-append", "rw-register")
TIMES = ("invoked", "completed", "acknowledged_at", "from", "to", "at", "since", "until")
DATA = ("value", "result", "element")  # parts of a finding that the workload wrote or read


@runtime_checkable
class _MeasuresStaleness(Protocol):
    def stale_reads(self, history: History) -> list[int]: ...


def run_checkers(
    experiment: Experiment, history: History, at: Callable[[int], float], zero: int | None
) -> tuple[list[Judgement], Operations]:
    """Returns a judgement for each checker of the workload, and the counts of its operations.

    `at` converts monotonic ns to seconds of the run, which begins at `zero`.
    """
    assert experiment.workload
    _, workload = experiment.workload
    judgements = []
    for name in workload.checkers:
        judgement = _run_checker(name, workload, experiment.expect, history)
        in_words = stories(history, judgement.findings, zero)
        findings = [to_run_seconds(finding, at) for finding in judgement.findings]
        judgements.append(replace(judgement, stories=in_words, findings=findings))
    operations = Operations.from_dict(workload.counts(history))
    if operations.lost is not None:
        operations = replace(
            operations, checked=(operations.acknowledged or 0) - workload.overwritten(history)
        )
    if operations.lost and (times := [op.completed for op in workload.lost_writes(history) if op.completed]):
        operations = replace(operations, lost_span=round((max(times) - min(times)) / 1e9, 6))
    return judgements, operations


def deciding_checkers(experiment: Experiment) -> dict[str, Checker]:
    """Returns, by name, the checkers whose findings fail the run."""
    if experiment.workload is None:
        return {}
    workload, expect = experiment.workload[1], experiment.expect
    return {
        name: _build_checker(name, workload, expect)
        for name in workload.checkers
        if _counts_for_verdict(name, workload, expect, Verdict.VIOLATED)
    }


def stale_reads(experiment: Experiment, history: History) -> list[int]:
    """Returns the rows of all reads that a checker of the workload knows to be stale."""
    assert experiment.workload
    _, workload = experiment.workload
    checkers = (_build_checker(name, workload, experiment.expect) for name in workload.checkers)
    measuring = (checker for checker in checkers if isinstance(checker, _MeasuresStaleness))
    return [row for checker in measuring for row in checker.stale_reads(history)]


def _run_checker(name: str, workload: Workload, expect: Expect, history: History) -> Judgement:
    try:
        judgement = require_read(
            _build_checker(name, workload, expect).check(history), history, workload.keeps
        )
    except Exception as error:  # a crashed checker proves nothing: inconclusive, with its error
        judgement = Judgement(name, Verdict.UNKNOWN, log_defect("the checker", error))
    return replace(judgement, counted=_counts_for_verdict(name, workload, expect, judgement.verdict))


def _build_checker(name: str, workload: Workload, expect: Expect) -> Checker:
    cls = CHECKERS.get(name)
    known = {parameter.name for parameter in parameters(cls)}
    options: Json = {"spec": workload.keeps}
    if expect.isolation is not None:
        options["level"] = expect.isolation
    if expect.max_staleness is not None:
        options["within"] = f"{expect.max_staleness}s"
    return build(cls, {key: value for key, value in options.items() if key in known})


def _counts_for_verdict(name: str, workload: Workload, expect: Expect, verdict: Verdict) -> bool:
    """Returns whether a checker with this verdict counts toward the verdict of the run.

    Replicas need not answer with the newest value, unless the experiment expects it. Of several checkers,
    only the first makes the run unknown.
    """
    promised = workload.read_from != "replicas" if expect.linearizable is None else expect.linearizable
    if name in ORDERED and not promised:
        return False
    if name == "lock":
        return expect.exclusive_lock is not False
    if name in TRANSACTIONS and expect.isolation is None:
        return _must_be_serializable(workload)
    return name == workload.checkers[0] or verdict is Verdict.VIOLATED


def _must_be_serializable(workload: Workload) -> bool:
    """Returns True unless the workload's client is configured with a weaker isolation level."""
    return bool(workload.client.get("isolation", "serializable") == "serializable")


def to_run_seconds(part: Any, at: Callable[[int], float]) -> Any:
    """Returns a finding, or a part of one, with its times converted to seconds of the run."""
    if isinstance(part, list):
        return [to_run_seconds(item, at) for item in part]
    if not isinstance(part, dict):
        return part
    return {key: _field_in_run_seconds(key, value, at) for key, value in part.items()}


def _field_in_run_seconds(key: str, value: Any, at: Callable[[int], float]) -> Any:
    if key in DATA:
        return value
    if key in TIMES and type(value) is int:
        return at(value)
    return to_run_seconds(value, at)
