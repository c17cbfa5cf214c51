"""The age of what was read, in time and in versions: a lower bound, never more than is certain."""

from dataclasses import dataclass
from typing import ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.registers import WORDS
from engine.formats import text
from engine.history import History
from engine.history.columns import NEVER, NONE, Columns, Ints
from engine.history.register_counts import written_values
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.parameters import param
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict
from engine.runtime.clock import NS

NAME = "staleness"
MAX_FINDINGS = 100


@dataclass(frozen=True)
class Staleness(Checker):
    """Check that no read is staler than the limit."""

    judges: ClassVar[tuple[str, ...]] = ()

    spec: str = param("register", help="Data model.", choices=tuple(WORDS))
    within: float | None = param(None, unit="duration", help="Maximum age of a read. Default: no limit.")
    versions: int | None = param(
        None, help="How many writes a read may lag behind. Default: no limit.", least=0
    )

    def check(self, history: History) -> Judgement:
        refuse_others(history.columns, self.spec, SPECS.get(self.spec).names)
        ages = ages_of(history, self.spec)
        if ages is None or not len(ages.rows):
            why = (
                "nothing was read" if ages else "a value is written twice, so the write of a read is unknown"
            )
            return Judgement(NAME, Verdict.UNKNOWN, why, self._describe_expectation(), "unknown")
        wrong = np.zeros(len(ages.rows), bool)
        if self.within is not None:
            wrong |= ages.age > self.within * NS
        if self.versions is not None:
            wrong |= ages.behind > self.versions
        verdict = Verdict.VIOLATED if wrong.any() else Verdict.HELD
        headline = _headline(history.columns, ages, int(wrong.sum()))
        oldest_first = np.flatnonzero(wrong)
        oldest_first = oldest_first[np.argsort(-ages.age[oldest_first], kind="stable")]
        findings = [_finding(history, ages, int(i)) for i in oldest_first[:MAX_FINDINGS]]
        return Judgement(
            NAME, verdict, headline, self._describe_expectation(), _describe_measurement(ages), findings
        )

    def stale_reads(self, history: History) -> list[int]:
        """Returns the rows of all stale reads, including those within the limits."""
        ages = ages_of(history, self.spec)
        return ages.rows[ages.age > 0].tolist() if ages else []

    def _describe_expectation(self) -> str:
        bounds = [] if self.within is None else [f"at most {text.seconds(self.within)} old"]
        bounds += [] if self.versions is None else [f"at most {text.count(self.versions, 'version')} behind"]
        return f"every read is {' and '.join(bounds) or 'of any age: it is measured only'}"


@dataclass(frozen=True)
class Ages:
    """Of the reads whose value is known; one element per read."""

    rows: Ints
    age: Ints  # ns from the first acknowledgement of a newer value to the begin of the read; 0 for a fresh read
    behind: Ints  # newer values that were certainly acknowledged by then
    newer: Ints  # the row of the first of these, or -1


def ages_of(history: History, spec: str) -> Ages | None:
    """Returns how stale each read was, or None if a value is written twice and there are no versions.

    A value is certainly newer than another one if its version is higher, or without versions if its write began
    after the write of the other had ended.
    """
    c = history.columns
    words = WORDS[spec]
    write, cas = c.named(words.write), c.named("cas")
    reads = np.flatnonzero(c.named(words.read) & (c.outcome == Outcome.OK))
    writes = np.flatnonzero((write | cas) & (c.outcome == Outcome.OK))
    if c.version is not None and (c.version[np.concatenate([reads, writes])] >= 0).all():
        return _ages_by_rank(c, reads, writes, c.version[reads], c.version[writes])
    may_have_happened = c.outcome != Outcome.FAIL
    possible = np.flatnonzero((write | cas) & may_have_happened)
    new, _ = written_values(c, write & may_have_happened, cas & may_have_happened)
    pairs = c.key[possible] * len(c.values) + new[possible]
    if len(np.unique(pairs)) < len(pairs):
        return None
    return _ages_by_time(c, reads, writes, possible, pairs)


def _ages_by_time(c: Columns, reads: Ints, writes: Ints, possible: Ints, pairs: Ints) -> Ages:
    """Computes the reads' ages without versions. `pairs` has the key and value of each `possible` write."""
    is_initial = c.result[reads] == NONE
    is_known = np.zeros(len(reads), bool)
    write_end = np.full(len(reads), -1, np.int64)  # of the write whose value each read gave
    if len(pairs):
        order = np.argsort(pairs)
        wanted = c.key[reads] * len(c.values) + c.result[reads]
        at = order[np.minimum(np.searchsorted(pairs[order], wanted), len(pairs) - 1)]
        is_known = pairs[at] == wanted
        writer = possible[at]
        write_end = np.where(is_known & (c.outcome[writer] == Outcome.OK), c.completed[writer], NEVER)
    write_end[is_initial] = -1  # older than any write
    chosen = is_known | is_initial
    return _ages_by_rank(c, reads[chosen], writes, write_end[chosen], c.invoked[writes])


def _ages_by_rank(c: Columns, reads: Ints, writes: Ints, read_rank: Ints, write_rank: Ints) -> Ages:
    """Computes the reads' ages. A write is newer than a value read on its key if its rank is higher."""
    ages = Ages(
        rows=reads,
        age=np.zeros(len(reads), np.int64),
        behind=np.zeros(len(reads), np.int64),
        newer=np.full(len(reads), -1, np.int64),
    )
    by_key = np.argsort(c.key[reads], kind="stable")
    writes_by_key = np.argsort(c.key[writes], kind="stable")
    read_keys, write_keys = c.key[reads][by_key], c.key[writes][writes_by_key]
    for key in np.unique(read_keys).tolist():
        key_writes = writes_by_key[slice(*np.searchsorted(write_keys, [key, key + 1]))]
        if len(key_writes):
            key_reads = by_key[slice(*np.searchsorted(read_keys, [key, key + 1]))]
            _fill_key(c, ages, key_reads, read_rank[key_reads], writes[key_writes], write_rank[key_writes])
    return ages


def _fill_key(c: Columns, ages: Ages, reads: Ints, read_rank: Ints, writes: Ints, write_rank: Ints) -> None:
    """Fills in the ages of the reads of one key; `reads` are positions in `ages`, `writes` rows of the history."""
    order = np.argsort(write_rank, kind="stable")
    writes, write_rank = writes[order], write_rank[order]
    end = c.completed[writes]
    older = np.searchsorted(write_rank, read_rank, side="right")  # the number of writes that are not newer
    first_newer_end = np.append(np.minimum.accumulate(end[::-1])[::-1], NEVER)[older]
    start = c.invoked[ages.rows[reads]]
    is_stale = first_newer_end < start
    reads, older, start = reads[is_stale], older[is_stale], start[is_stale]
    first_newer_end = first_newer_end[is_stale]
    by_end = np.argsort(end, kind="stable")
    # all writes that had ended; at most `older` are older
    ended = np.searchsorted(end[by_end], start, side="left")
    ages.age[reads] = start - first_newer_end
    ages.behind[reads] = np.maximum(ended - older, 1)
    ages.newer[reads] = writes[by_end[np.searchsorted(end[by_end], first_newer_end, side="left")]]


def _finding(history: History, ages: Ages, i: int) -> Finding:
    read, write = history.at([int(ages.rows[i]), int(ages.newer[i])])
    age = ages.age[i] / NS
    behind = int(ages.behind[i])
    acknowledged = f"{text.count(behind, 'newer value')} had been acknowledged"
    finding: Finding = {
        "kind": "stale read",
        **key_details(read.key),
        "stale_for": age,
        "behind": behind,
        "why": f"{acknowledged}, the first of them {text.seconds(age)} before it began",
        "operations": [describe_operation(write), describe_operation(read)],
    }
    if read.node:
        finding["node"] = read.node
    return finding


def _describe_measurement(ages: Ages) -> str:
    return f"{_describe_worst_age(ages)} at most" if ages.age.any() else "none was stale"


def _describe_worst_age(ages: Ages, joint: str = ", ") -> str:
    return f"{text.seconds(int(ages.age.max()) / NS)}{joint}{text.count(int(ages.behind.max()), 'version')}"


def _headline(c: Columns, ages: Ages, wrong: int) -> str:
    stale = int((ages.age > 0).sum())
    headline = f"{stale:,} of {text.count(len(ages.rows), 'read')} {'was' if stale == 1 else 'were'} stale"
    if stale:
        headline += f", by {_describe_worst_age(ages, ' and ')} at most"
    if wrong:
        headline += f"; {wrong:,} more than is allowed"
    return headline + _describe_worst_nodes(c, ages)


def _describe_worst_nodes(c: Columns, ages: Ages) -> str:
    """Returns, as text in parentheses, the highest age of a read on each of the five worst nodes."""
    if c.node is None or not ages.age.any():
        return ""
    node = c.node[ages.rows]
    worst = {int(code): int(ages.age[node == code].max()) for code in np.unique(node[ages.age > 0])}
    ranked = sorted(worst.items(), key=lambda item: -item[1])
    parts = [f"{c.nodes.values[code] or 'unnamed'} {text.seconds(age / NS)}" for code, age in ranked[:5]]
    return f" ({', '.join(parts)})"
