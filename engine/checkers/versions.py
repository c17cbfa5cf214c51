"""Linearizability of registers whose store reports versions: their order is known, so only time has to be checked.

On each key the write of a version comes before all reads of it, and those come before the write of the next version.
This order is a linearization unless an operation began after the end of another one that comes behind it. One sort
and one running maximum find such pairs.
"""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.anomalies import summary
from engine.checkers.shared.registers import WORDS, Words
from engine.checkers.shared.replay import replay_error, steps
from engine.formats.text import count
from engine.history import History
from engine.history.columns import NEVER, NONE, Bools, Ints
from engine.history.register_counts import written_values
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.parameters import param
from engine.records.calls import MISMATCH
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "versions"
EXPECTED = (
    "every operation takes effect between its call and its answer, in the order of the store's versions"
)
MAX_FINDINGS = 16  # of a kind


@dataclass(frozen=True)
class Versions(Checker):
    """Check that the versions reported by the service are in a possible order.

    Skips keys with responses without a version, failed compare-and-set operations, or reads of unknown
    writes.
    """

    judges: ClassVar[tuple[str, ...]] = ()

    spec: str = param("register", help="Data model.", choices=tuple(WORDS))
    certify: bool = param(False, help="Confirm a passing verdict by replaying the operations.")

    def check(self, history: History) -> Judgement:
        refuse_others(history.columns, self.spec, SPECS.get(self.spec).names)
        if history.columns.version is None:
            return _judgement(Verdict.UNKNOWN, "the history tells no versions", [])
        versions = VersionOrder(history, WORDS[self.spec])
        findings = versions.findings()
        if findings:
            headline = summary(finding["kind"] for finding in findings)
            return _judgement(Verdict.VIOLATED, headline, findings)
        if versions.unsure.any():
            unsure = count(int(versions.unsure.sum()), "key")
            return _judgement(Verdict.UNKNOWN, f"{unsure} can't be decided by versions alone", [])
        headline = f"{count(len(history), 'operation')} in the order of their versions"
        if self.certify:
            headline += self._certify(history, versions)
        return _judgement(Verdict.HELD, headline, [])

    def _certify(self, history: History, versions: "VersionOrder") -> str:
        spec = SPECS.get(self.spec)()
        orders = versions.orders()
        for rows, order in orders:
            key_steps = steps(spec, history.at(rows))
            position = {step.op.index: i for i, step in enumerate(key_steps)}
            positions = [position[int(history.columns.index[row])] for row in order]
            if error := replay_error(spec, key_steps, positions):
                raise AssertionError(f"the order of the versions is none: {error}")
        return f"; certified by replay for {count(len(orders), 'key')}"


def _judgement(verdict: Verdict, headline: str, findings: list[Finding]) -> Judgement:
    measured = count(len(findings), "contradiction") if findings else verdict.word
    return Judgement(NAME, verdict, headline, EXPECTED, measured, findings)


class VersionOrder:
    """The operations that took effect, ordered by key and version.

    `unsure` and `wrong` are by code of the key: whether versions do not suffice for a verdict, and whether they
    show a violation.
    """

    def __init__(self, history: History, words: Words) -> None:
        self.history = history
        self.c = c = history.columns
        assert c.version is not None
        self.unsure = np.zeros(len(c.keys), bool)
        self.wrong = np.zeros(len(c.keys), bool)
        self.violations: dict[
            str, list[tuple[str, list[int]]]
        ] = {}  # by kind: why, and the rows that show it
        self.version = c.version.copy()
        self.is_read = c.named(words.read)
        write = c.named(words.write)
        cas = c.named("cas")
        ok = c.outcome == Outcome.OK
        may_have_happened = c.outcome != Outcome.FAIL
        changes = (write | cas) & may_have_happened
        has_no_version = ok & (c.version < 0)
        is_other = ~(self.is_read | write | cas) & may_have_happened
        failed_cas = cas & (c.outcome == Outcome.FAIL) & (c.error == c.errors.known(MISMATCH))
        self.unsure[c.key[has_no_version | is_other | failed_cas]] = True
        self.new, self.old = written_values(c, write & may_have_happened, cas & may_have_happened)
        self._exclude_opaque(changes, self.is_read & ok)
        self.rows = np.flatnonzero(ok & ~self.unsure[c.key] & (c.version >= 0))
        self._check_values()
        self._match_pending(np.flatnonzero(changes & (c.outcome == Outcome.INFO) & ~self.unsure[c.key]))
        self._sort()
        self._check_times()
        self._check_cas()

    def _exclude_opaque(self, changes: Bools, reads: Bools) -> None:
        """Marks keys with list or object values as unsure, because equal ones have different codes."""
        c = self.c
        if not c.values.opaque:
            return
        opaque = np.zeros(len(c.values), bool)
        opaque[c.values.opaque] = True
        self.unsure[c.key[changes & (opaque[self.new] | ((self.old >= 0) & opaque[self.old]))]] = True
        self.unsure[c.key[reads & opaque[c.result]]] = True

    def _note_violation(self, kind: str, why: str, rows: list[int]) -> None:
        self.violations.setdefault(kind, []).append((why, rows))

    def _version_name(self, row: int) -> str:
        return f"version {int(self.version[row])}"

    def _check_values(self) -> None:
        """Checks that each version has one write, and that all its reads return the same value."""
        c = self.c
        rows = self.rows[np.lexsort((self.is_read[self.rows], self.version[self.rows], c.key[self.rows]))]
        is_read = self.is_read[rows]
        value = np.where(is_read, c.result[rows], self.new[rows])
        same = np.zeros(len(rows), bool)  # has the row before the same key and version?
        same[1:] = (c.key[rows][1:] == c.key[rows][:-1]) & (self.version[rows][1:] == self.version[rows][:-1])
        written_twice = same & ~is_read
        differs = same & (value != np.roll(value, 1)) & is_read
        self.wrong[c.key[rows[written_twice | differs]]] = True
        for i in np.flatnonzero(written_twice)[:MAX_FINDINGS].tolist():
            why = f"two writes both got {self._version_name(int(rows[i]))}"
            self._note_violation("one version twice", why, [int(rows[i - 1]), int(rows[i])])
        for i in np.flatnonzero(differs)[:MAX_FINDINGS].tolist():
            why = f"{self._version_name(int(rows[i]))} has two values"
            self._note_violation("one version, two values", why, [int(rows[i - 1]), int(rows[i])])
        self.heads = rows[~same]  # by version: its write, or a read if no answered operation wrote it
        self.head_value = value[~same]

    def _match_pending(self, pending: Ints) -> None:
        """Finds the writes of versions that were only read: each must be a write without an answer."""
        c = self.c
        is_lowest = np.ones(len(self.heads), bool)  # of its key
        is_lowest[1:] = c.key[self.heads][1:] != c.key[self.heads][:-1]
        is_initial = is_lowest & (self.head_value == NONE)
        pending_writes: dict[tuple[int, int], list[int]] = {}  # by key and value
        for row in pending.tolist():
            pending_writes.setdefault((int(c.key[row]), int(self.new[row])), []).append(row)
        for i in np.flatnonzero(self.is_read[self.heads] & ~is_initial).tolist():
            row = int(self.heads[i])
            key, value = int(c.key[row]), int(self.head_value[i])
            writers = pending_writes.get((key, value), [])
            if len(writers) > 1:
                self.unsure[key] = True
            elif writers:
                pending_writes[key, value] = []
                self.version[writers[0]] = self.version[row]
                self.rows = np.append(self.rows, writers[0])
                self.heads[i] = writers[0]
            elif (key, value) in pending_writes:
                self.unsure[key] = True  # its only possible write has made another version already
            else:
                self.wrong[key] = True
                self._note_violation(
                    "unwritten", f"no client wrote what was read as {self._version_name(row)}", [row]
                )
        self.keys_with_unread_writes = {key for (key, _), rows in pending_writes.items() if rows}

    def _sort(self) -> None:
        """Sorts `rows` by key and version, each write before its reads; all reads of a version share a place."""
        c = self.c
        rows = self.rows[~self.unsure[c.key[self.rows]]]
        rows = rows[np.lexsort((c.invoked[rows], self.is_read[rows], self.version[rows], c.key[rows]))]
        key, version, is_read = c.key[rows], self.version[rows], self.is_read[rows]
        is_next = np.ones(len(rows), bool)
        is_next[1:] = (key[1:] != key[:-1]) | (version[1:] != version[:-1]) | ~is_read[:-1] | ~is_read[1:]
        self.rows = rows
        self.place = np.cumsum(is_next)

    def linearizable_keys(self) -> Bools:
        """Returns, for each key's code, whether the order of its versions is a linearization."""
        return ~self.unsure & ~self.wrong

    def findings(self) -> list[Finding]:
        findings: list[Finding] = []
        for kind, violations in self.violations.items():
            for why, rows in violations[:MAX_FINDINGS]:
                if self.unsure[self.c.key[rows[0]]]:
                    continue
                ops = self.history.at(rows)
                operations = [
                    describe_operation(op, version=int(self.version[row]))
                    for op, row in zip(ops, rows, strict=True)
                ]
                findings.append(
                    {"kind": kind, **key_details(ops[0].key), "why": why, "operations": operations}
                )
        return findings

    def _check_times(self) -> None:
        """Finds operations that began after one with a later place in the version order had ended."""
        c = self.c
        rows = self.rows
        if not len(rows):
            return
        end = np.where((c.outcome[rows] == Outcome.OK), c.completed[rows], NEVER)
        ranks = np.unique(np.concatenate([c.invoked[rows], end]), return_inverse=True)[1].ravel()
        offset = c.key[rows] * (int(ranks.max()) + 1)  # one time axis for all keys, one behind the other
        start_rank, end_rank = (offset + part for part in np.split(ranks, 2))
        by_end = np.argsort(end_rank)
        # Places grow with the keys, so the operations of earlier keys never count.
        highest_place = np.maximum.accumulate(self.place[by_end])
        latest_ended = np.searchsorted(end_rank[by_end], start_rank, side="left") - 1
        wrong = (latest_ended >= 0) & (highest_place[np.maximum(latest_ended, 0)] > self.place)
        self.wrong[c.key[rows[wrong]]] = True
        for i in np.flatnonzero(wrong)[:MAX_FINDINGS].tolist():
            ended = by_end[: latest_ended[i] + 1]
            earlier = int(rows[ended[int(np.argmax(self.place[ended]))]])
            later = int(rows[i])
            why = (
                f"{self._version_name(later)} was {self._verb(later)} after {self._version_name(earlier)} "
                f"had been {self._verb(earlier)}"
            )
            self._note_violation("backwards", why, [earlier, later])

    def _verb(self, row: int) -> str:
        return "read" if self.is_read[row] else "written"

    def _check_cas(self) -> None:
        """Checks that each cas found its old value in the version before its own."""
        c = self.c
        heads = self.heads
        for i in np.flatnonzero(self.old[heads] >= 0).tolist():
            row = int(heads[i])
            key = int(c.key[row])
            is_lowest = i == 0 or c.key[heads[i - 1]] != key
            value_before = NONE if is_lowest else int(self.head_value[i - 1])
            if value_before == self.old[row] or self.unsure[key]:
                continue
            if key in self.keys_with_unread_writes:
                self.unsure[key] = True  # an unread version may lie between the two
                continue
            self.wrong[key] = True
            why = f"the cas that made {self._version_name(row)} asks for what was not there before it"
            self._note_violation(
                "cas of another value", why, [*([] if is_lowest else [int(heads[i - 1])]), row]
            )

    def orders(self) -> list[tuple[Ints, Ints]]:
        """Returns, for each key, all its rows, and those that took effect in their order."""
        keys = self.c.key[self.rows]
        parts = np.split(self.rows, np.flatnonzero(np.diff(keys)) + 1) if len(keys) else []
        return [(np.flatnonzero(self.c.key == self.c.key[part[0]]), part) for part in parts]
