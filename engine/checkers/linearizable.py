import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from typing import ClassVar, NamedTuple

import numpy as np

from engine.checkers import Checker, describe_operation
from engine.checkers.shared.core import Core, find_core
from engine.checkers.shared.live import Registers
from engine.checkers.shared.order import candidate_order
from engine.checkers.shared.registers import WORDS
from engine.checkers.shared.replay import MAX_BRUTE_FORCE, Step, brute_force_order, replay_error, steps
from engine.checkers.shared.search import Search, SearchResult, search, start_search
from engine.checkers.shared.wrong_answer import as_finding, wrong_answer
from engine.checkers.shared.zones import Zones, zones
from engine.checkers.versions import VersionOrder
from engine.formats.text import count
from engine.history import History
from engine.history.columns import Bools, Ints
from engine.history.online import OnlineChecker
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import Spec, refuse_others
from engine.parameters import param
from engine.records.causes import Cause, Reason
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict
from engine.runtime.garbage import pause_collector

NAME = "linearizable"
EXPECTED = "every answer fits a single copy of the data, changed by one operation at a time"
MAX_FINDINGS = 16
MIN_SHRINKING = 0.3  # s for making all counterexamples small, even after the timeout
MAX_SHRINKING = 5.0  # s
FIRST_TURNS = 16  # of the search on each key, before the other keys have theirs


@dataclass(frozen=True)
class Linearizable(Checker):
    """Check linearizability: one order of all operations, in real time, explains the results."""

    judges: ClassVar[tuple[str, ...]] = ("register", "cas-register", "kv")

    spec: str = param("register", help="Data model.", choices=tuple(SPECS.names()))
    timeout: float = param(60.0, unit="duration", help="Time limit of the analysis.", least=0.001)
    certify: bool = param(
        False, help="Confirm the verdict by replaying the transactions, or by trying every possible order."
    )

    def check(self, history: History) -> Judgement:
        deadline = time.monotonic() + self.timeout
        spec = SPECS.get(self.spec, "spec")()
        refuse_others(history.columns, self.spec, spec.names)
        if not (history.columns.outcome == Outcome.OK).any():
            return self.judgement(Verdict.UNKNOWN, "no operation was answered, so none could be wrong", [])
        with pause_collector():
            return _Check(self, spec, history, deadline).judge()

    def live(self) -> OnlineChecker | None:
        words = WORDS.get(self.spec)
        return Registers(words.read, words.write) if words else None

    def judgement(self, verdict: Verdict, headline: str, findings: list[Finding]) -> Judgement:
        measured = count(len(findings), "contradiction") if findings else verdict.word
        return Judgement(NAME, verdict, headline, EXPECTED, measured, findings)


class _KeySearch(NamedTuple):
    key: int
    steps: list[Step]
    running: Search


class _Check:
    """The check of one history: by zones where values are unique, else by versions, else by a search.

    Linearizability is local (Herlihy and Wing, 1990), so each key is checked by itself.
    """

    def __init__(self, checker: Linearizable, spec: Spec, history: History, deadline: float) -> None:
        self.checker = checker
        self.spec = spec
        self.history = history
        self.begin = time.monotonic()
        self.deadline = deadline
        self.c = history.columns
        self.findings: list[Finding] = []
        self.violated = 0  # keys
        self.undecided = 0  # keys
        self.certified = 0  # keys
        self.shrinking_deadline: float | None = None

    def judge(self) -> Judgement:
        words = WORDS.get(self.spec.name)
        result = zones(self.c, words) if words else Zones(np.unique(self.c.key))
        for key, rows in result.violated.items():
            self._report_zone_violation(key, rows)
        self.violated += result.others
        hard = result.hard[~self._held_by_versions()[result.hard]]
        self._search(hard)
        if self.checker.certify and not self.violated:
            self._certify_all_but(set(hard.tolist()))
        return self._judgement()

    def _held_by_versions(self) -> Bools:
        """Returns, for each key's code, whether the order of its versions explains all answers."""
        words = WORDS.get(self.spec.name)
        if words is None or self.c.version is None:
            return np.zeros(len(self.c.keys), bool)
        return VersionOrder(self.history, words).linearizable_keys()

    def _rows_by_key(self, keys: Ints) -> Iterator[tuple[int, Ints]]:
        """Yields each key with its rows, or all rows at once if the spec's operations span keys."""
        if not self.spec.keyed:
            yield 0, np.arange(len(self.c))
            return
        rows = np.flatnonzero(np.isin(self.c.key, keys)) if len(keys) else np.zeros(0, np.int64)
        if not len(rows):
            return
        rows = rows[np.argsort(self.c.key[rows], kind="stable")]
        for part in np.split(rows, np.flatnonzero(np.diff(self.c.key[rows])) + 1):
            yield int(self.c.key[part[0]]), part

    def _report_zone_violation(self, key: int, rows: Ints) -> None:
        self.violated += 1
        self._add_finding(
            key,
            find_core(
                self.spec, steps(self.spec, self.history.at(rows)), None, self._get_shrinking_deadline()
            ),
        )

    def _search(self, keys: Ints) -> None:
        """Searches on all keys in turn, longer each time, so that a hard one does not hide an easy violation.

        Once there is a violation, no further round begins.
        """
        turns = FIRST_TURNS
        coming: Iterable[_KeySearch] = (
            _KeySearch(key, key_steps, start_search(self.spec, key_steps))
            for key, rows in self._rows_by_key(keys)
            for key_steps in [steps(self.spec, self.history.at(rows))]
        )
        while True:
            waiting = [search for search in coming if not self._advance_search(search, turns)]
            if not waiting or self.violated or time.monotonic() > self.deadline:
                break
            coming = waiting
            turns *= 4
        self.undecided += len(waiting)

    def _advance_search(self, search: "_KeySearch", turns: int) -> bool:
        """Runs a key's search for up to `turns` turns, and returns whether it finished."""
        for _ in range(turns):
            try:
                next(search.running)
            except StopIteration as ended:
                return self._record_search_result(search, ended.value)
            if time.monotonic() > self.deadline:
                break
        return False

    def _record_search_result(self, search: "_KeySearch", result: SearchResult) -> bool:
        if result.possible is None:
            self.undecided += 1
        elif result.possible is False:
            self.violated += 1
            self._add_finding(
                search.key, find_core(self.spec, search.steps, result.failed, self._get_shrinking_deadline())
            )
        elif self.checker.certify:
            self._certify(search.steps, result.order or [])
        return True

    def _get_shrinking_deadline(self) -> float:
        """Returns the deadline for shrinking all counterexamples, set by how long the verdict took."""
        if self.shrinking_deadline is None:
            now = time.monotonic()
            self.shrinking_deadline = now + min(max(now - self.begin, MIN_SHRINKING), MAX_SHRINKING)
        return self.shrinking_deadline

    def _add_finding(self, key: int, core: Core) -> None:
        if len(self.findings) >= MAX_FINDINGS:
            return
        finding: Finding = {"kind": "not linearizable"}
        name = self.c.keys.values[key] if self.spec.keyed else None
        if name is not None:
            finding["key"] = name
        sure = [step for step in core.steps if not step.optional]
        finding["why"] = _explain_core(core)
        finding["operations"] = [describe_operation(step.op, maybe=step.optional) for step in core.steps]
        finding["from"] = min(step.start for step in sure)
        finding["to"] = max(step.end for step in sure)
        if wrong := wrong_answer(self.spec, core):
            finding["needed"] = as_finding(wrong)
        if self.checker.certify:
            finding["certified"] = _confirm_by_brute_force(self.spec, core)
        self.findings.append(finding)

    # Certificates

    def _certify_all_but(self, done: set[int]) -> None:
        """Confirms each key's pass by replaying an order of its operations. Skips the keys in `done`."""
        if not self.spec.keyed:
            return
        keys = np.array([key for key in np.unique(self.c.key).tolist() if key not in done], np.int64)
        for _, rows in self._rows_by_key(keys):
            key_steps = steps(self.spec, self.history.at(rows))
            order = candidate_order(_as_register(key_steps))
            if order is None:
                order = search(self.spec, key_steps, self.deadline).order
            if order is not None:
                self._certify(key_steps, order)

    def _certify(self, key_steps: list[Step], order: list[int]) -> None:
        if error := replay_error(self.spec, key_steps, order):
            raise AssertionError(f"the order that was found is none: {error}")
        self.certified += 1

    # The verdict

    def _judgement(self) -> Judgement:
        judgement = self.checker.judgement
        timeout = f"{self.checker.timeout:g} s"
        keys = int(np.count_nonzero(np.bincount(self.c.key))) if self.spec.keyed else 1
        if self.violated:
            where = "" if keys == 1 else f" on {count(self.violated, 'key')} of {keys:,}"
            headline = f"answers{where} that a single copy of the data could not have given"
            return judgement(Verdict.VIOLATED, headline, self.findings)
        if self.undecided:
            where = "" if keys == 1 else f" for {count(self.undecided, 'key')} of {keys:,}"
            headline = f"undecided{where} after {timeout}; a longer timeout may decide it"
            return judgement(Verdict.UNKNOWN, Reason(headline, Cause.UNDECIDED), [])
        asked = int((self.c.index >= 0).sum())  # without the writes of initial values
        headline = f"one order explains all answers of {count(asked, 'operation')}"
        if not self.checker.certify:
            return judgement(Verdict.HELD, headline, [])
        headline += f"; certified by replay for {self.certified:,} of {count(keys, 'key')}"
        if self.certified < keys:
            headline += f" within {timeout}; a longer timeout may prove it"
            return judgement(Verdict.UNKNOWN, headline, [])
        return judgement(Verdict.HELD, headline, [])


def _as_register(steps: list[Step]) -> list[Step]:
    """Renames the gets and puts of a key-value store to reads and writes."""
    names = {"get": "read", "put": "write"}
    return [
        replace(step, call=(names[step.call[0]], *step.call[1:])) if step.call[0] in names else step
        for step in steps
    ]


def _explain_core(core: Core) -> str:
    sure = sum(not step.optional for step in core.steps)
    these = "this answer" if sure == 1 else f"these {sure} answers"
    start = "" if core.starts is None else ", whatever was there before"
    return f"no order of the operations explains {these}{start}"


def _confirm_by_brute_force(spec: Spec, core: Core) -> str:
    """Tries every order of a small counterexample, and returns the outcome in words."""
    if len(core.steps) > MAX_BRUTE_FORCE:
        return f"not confirmed by brute force: its limit is {MAX_BRUTE_FORCE} operations, and this needs {len(core.steps)}"
    if brute_force_order(spec, core.steps, core.starts) is not None:
        raise AssertionError("brute force finds an order for what was called impossible")
    return "brute force tried every order"
