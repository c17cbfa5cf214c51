from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.anomalies import summary
from engine.checkers.shared.live_counts import SessionOrder
from engine.checkers.shared.registers import WORDS
from engine.formats.text import count
from engine.history import History
from engine.history.columns import NEVER, NONE, Bools, Ints
from engine.history.online import OnlineChecker
from engine.history.register_counts import written_values
from engine.history.specs import refuse_others
from engine.parameters import param
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "sessions"
EXPECTED = "no client ever reads an older value than its own session has led to"
MAX_FINDINGS = 16  # of a kind
WHYS = {
    "read your writes": "the client had itself written a newer value",
    "monotonic reads": "the client had read a newer value before",
    "monotonic writes": "the client had read what the same writer wrote later",
    "writes follow reads": "the client had read what was written by one who had read a newer value",
}


@dataclass(frozen=True)
class Sessions(Checker):
    """Check session guarantees: read your writes, monotonic reads and writes, writes follow reads.

    A value only counts as older if its write ended before the other one began.
    """

    judges: ClassVar[tuple[str, ...]] = ()

    spec: str = param("register", help="Data model.", choices=tuple(WORDS))

    def check(self, history: History) -> Judgement:
        c = history.columns
        words = WORDS[self.spec]
        refuse_others(c, NAME, (words.read, words.write, "cas"))
        reads = np.flatnonzero(c.named(words.read) & (c.outcome == Outcome.OK))
        if not len(reads):
            return Judgement(NAME, Verdict.UNKNOWN, "nothing was read", EXPECTED, "unknown")
        write = c.named(words.write) & (c.outcome != Outcome.FAIL)
        cas = c.named("cas") & (c.outcome != Outcome.FAIL)
        writes = np.flatnonzero(write | cas)
        values = written_values(c, write, cas)[0][writes]
        pairs = c.key[writes] * len(c.values) + values
        is_ambiguous = len(np.unique(pairs)) < len(pairs) or (values == NONE).any()
        if is_ambiguous or np.isin(values, c.values.opaque).any():
            why = "a value is written more than once, or is null or a list; the checker needs unique values"
            return Judgement(NAME, Verdict.UNKNOWN, why, EXPECTED, "unknown")
        sessions = _Sessions(history, reads, writes, pairs)
        findings = [
            finding
            for kind, violations in sessions.violations().items()
            for finding in sessions.findings(kind, violations)
        ]
        if findings:
            headline = summary(finding["kind"] for finding in findings)
            measured = count(len(findings), "contradiction")
            return Judgement(NAME, Verdict.VIOLATED, headline, EXPECTED, measured, findings)
        headline = f"{count(len(np.unique(c.process)), 'session')}, none of which went back in time"
        return Judgement(NAME, Verdict.HELD, headline, EXPECTED, "0 contradictions")

    def live(self) -> OnlineChecker | None:
        words = WORDS[self.spec]
        return SessionOrder(words.read, words.write)


# the row of a read, the version that it gave, and a newer one that it had to know
Violation = tuple[int, int, int]


class _Sessions:
    """The four session guarantees (Terry and others, 1994) on registers with unique values.

    A version is the number of a write; the last one is the initial value. `began` and `ended` are by version, as
    ranks of times. A version is certainly older than another one if it ended before the other began.
    """

    def __init__(self, history: History, reads: Ints, writes: Ints, pairs: Ints) -> None:
        self.history = history
        self.c = c = history.columns
        self.writes = writes
        end = np.where((c.outcome == Outcome.OK) & (c.completed != NEVER), c.completed, NEVER)
        ranks = np.unique(np.concatenate([c.invoked, end]), return_inverse=True)[1].ravel() + 1
        start_rank, end_rank = np.split(ranks, 2)
        self.span = int(ranks.max()) + 3
        self.began = np.append(start_rank[writes], 0)
        self.ended = np.append(end_rank[writes], 0)
        version = np.full(len(reads), -1, np.int64)
        if len(pairs):
            order = np.argsort(pairs, kind="stable")
            wanted = c.key[reads] * len(c.values) + c.result[reads]
            at = order[np.minimum(np.searchsorted(pairs[order], wanted), len(pairs) - 1)]
            version = np.where(pairs[at] == wanted, at, -1)
        version[c.result[reads] == NONE] = len(writes)
        self.reads = reads[version >= 0]
        self.version = version[version >= 0]

    def violations(self) -> dict[str, list[Violation]]:
        """Returns the violations of each session guarantee. A session is one process on one key."""
        c, writes = self.c, self.writes
        acknowledged = np.flatnonzero(c.outcome[writes] == Outcome.OK)
        row = np.concatenate([self.reads, writes[acknowledged]])
        version = np.concatenate([self.version, acknowledged])
        is_read = np.arange(len(row)) < len(self.reads)
        order = np.lexsort((row, c.key[row], c.process[row]))
        row, version, is_read = row[order], version[order], is_read[order]
        session = _number_equal_runs(c.process[row], c.key[row])
        began, ended = self.began[version], self.ended[version]
        newest_written = self._highest_before(session, np.where(is_read, 0, began))
        newest_read = self._highest_before(session, np.where(is_read, began, 0))
        # by version: the newest that its writer had read before
        read_by_writer = np.zeros(len(writes) + 1, np.int64)
        read_by_writer[version[~is_read]] = newest_read[~is_read]
        followed = self._highest_before(session, np.where(is_read, read_by_writer[version], 0))
        violations = {
            "read your writes": self._violations(
                row, version, is_read & (ended < newest_written), newest_written
            ),
            "monotonic reads": self._violations(row, version, is_read & (ended < newest_read), newest_read),
            "writes follow reads": self._violations(row, version, is_read & (ended < followed), followed),
        }
        writer = np.append(c.process[writes], -1)[version]
        order = np.lexsort((np.arange(len(row)), writer, session))
        row, version, is_read = row[order], version[order], is_read[order]
        began, ended = began[order], ended[order]
        same_writer = _number_equal_runs(session[order], writer[order])
        newest_of_writer = self._highest_before(same_writer, np.where(is_read, began, 0))
        wrong = is_read & (ended < newest_of_writer) & (version < len(writes))
        violations["monotonic writes"] = self._violations(row, version, wrong, newest_of_writer)
        return violations

    def _highest_before(self, group: Ints, value: Ints) -> Ints:
        """Returns, for each row, the highest value of the earlier rows in its consecutive group, or 0."""
        highest = np.maximum.accumulate(group * self.span + value) - group * self.span
        before = np.zeros(len(value), np.int64)
        same_group = group[1:] == group[:-1]
        before[1:][same_group] = highest[:-1][same_group]
        return before

    def _violations(self, row: Ints, version: Ints, wrong: Bools, newer_began: Ints) -> list[Violation]:
        """Returns the first MAX_FINDINGS violations, finding each newer version by its key and start."""
        violations = []
        for i in np.flatnonzero(wrong)[:MAX_FINDINGS].tolist():
            same_key = self.c.key[self.writes] == self.c.key[row[i]]
            newer = np.flatnonzero((self.began[:-1] == newer_began[i]) & same_key)
            violations.append((int(row[i]), int(version[i]), int(newer[0])))
        return violations

    def findings(self, kind: str, violations: list[Violation]) -> list[Finding]:
        findings: list[Finding] = []
        for row, version, newer in violations:
            rows = {int(self.writes[newer]), row, *self._earlier_read(row, newer)}
            if version < len(self.writes):
                rows.add(int(self.writes[version]))
            ops = self.history.at(sorted(rows))
            name = self.c.keys.values[self.c.key[row]]
            findings.append(
                {
                    "kind": kind,
                    **key_details(name),
                    "why": WHYS[kind],
                    "operations": [describe_operation(op) for op in ops],
                }
            )
        return findings

    def _earlier_read(self, row: int, version: int) -> list[int]:
        """Returns the same client's first read of a version before `row`, as a list of at most one."""
        same_process = self.c.process[self.reads] == self.c.process[row]
        reads = self.reads[same_process & (self.version == version) & (self.reads < row)]
        return [int(read) for read in reads[:1]]


def _number_equal_runs(*columns: Ints) -> Ints:
    """Numbers the stretches of consecutive rows that are equal in all columns."""
    changed = np.zeros(len(columns[0]), bool)
    for column in columns:
        changed[1:] |= column[1:] != column[:-1]
    return np.cumsum(changed)
