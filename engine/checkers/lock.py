from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.anomalies import LATE_UPDATE, MISSING_UPDATES, ONE_HOLDER, TWO_HOLDERS
from engine.formats import text
from engine.history import History, Op, locks
from engine.history.locks import Holding, Overlap, Updates
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.records.verdict import Finding, Judgement, ShownOperation, Verdict
from engine.runtime.clock import NS

NAME = "lock"
MAX_FINDINGS = 100  # of each kind


@dataclass(frozen=True)
class Lock(Checker):
    """Check that two clients never have a valid lock at once, and that no update under it is lost."""

    judges: ClassVar[tuple[str, ...]] = ("lock",)

    def check(self, history: History) -> Judgement:
        refuse_others(history.columns, NAME, SPECS.get(NAME).names)
        holdings = locks.holdings(history.ops)
        overlaps, updates = locks.overlaps(holdings), locks.updates(history.ops)
        longest_first = sorted(overlaps, key=lambda overlap: overlap.start - overlap.end)
        findings = [*map(_two_holders_finding, longest_first[:MAX_FINDINGS]), *_find_lost_updates(updates)]
        if overlaps:
            headline = f"the lock had two holders in {len(overlaps):,} of {len(holdings):,} acquisitions"
            return Judgement(NAME, Verdict.VIOLATED, headline, ONE_HOLDER, "two holders", findings)
        if updates.lost:
            headline = f"{updates.lost:,} of {text.count(updates.acknowledged, 'update')} under the lock lost"
            return Judgement(NAME, Verdict.VIOLATED, headline, ONE_HOLDER, f"{updates.lost:,} lost", findings)
        if why := _why_not_tested(history.ops, holdings, updates):
            return Judgement(NAME, Verdict.UNKNOWN, why, ONE_HOLDER, "not tested")
        headline = f"the lock was taken {len(holdings):,} times, never by two clients at once"
        if updates.fenced:
            headline += f", and fencing rejected {text.count(updates.fenced, 'late update')}"
        return Judgement(NAME, Verdict.HELD, headline, ONE_HOLDER, "one holder")


def _why_not_tested(ops: Sequence[Op], holdings: Sequence[Holding], updates: Updates) -> str:
    if not locks.handovers(holdings):
        return "the lock never passed from one client to another"
    has_stall = any(op.f == "acquire" and isinstance(op.value, dict) and "stall" in op.value for op in ops)
    if has_stall and not updates.fenced:
        return "no stalled holder came back after another update. Make the stall or the run longer"
    if updates.acknowledged and updates.final_read is None:
        return "the counter was not read at the end"
    return ""


def _two_holders_finding(overlap: Overlap) -> Finding:
    first, second = overlap
    duration = text.seconds((overlap.end - overlap.start) / NS)
    operations = (first.acquire, second.acquire, first.release, second.release)
    return {
        "kind": TWO_HOLDERS,
        **key_details(first.acquire.key),
        "why": f"clients {first.client} and {second.client} both had a valid lock for {duration}",
        "from": overlap.start,
        "to": overlap.end,
        "index": second.acquire.index,
        "operations": [_describe_with_client(op, op) for op in operations if op],
    }


def _find_lost_updates(updates: Updates) -> Iterator[Finding]:
    for read, other, update in updates.overwrites[:MAX_FINDINGS]:
        late, overwritten = locks.client_of(update), locks.client_of(other)
        yield {
            "kind": LATE_UPDATE,
            "why": f"client {late} wrote from an outdated read, and overwrote the update of client {overwritten}",
            "index": update.index,
            "operations": [
                _describe_with_client(read, update),
                _describe_with_client(other, other),
                _describe_with_client(update, update),
            ],
        }
    if updates.lost and not updates.overwrites and (final := updates.final_read):
        acknowledged = text.count(updates.acknowledged, "acknowledged update")
        yield {
            "kind": MISSING_UPDATES,
            "why": f"the counter was {final.result or 0:,} after {acknowledged}",
            "index": final.index,
            "operations": [describe_operation(final)],
        }


def _describe_with_client(op: Op, named_by: Op) -> ShownOperation:
    """Describes `op` under the client number of `named_by`, as the report's chart numbers clients."""
    operation = describe_operation(op)
    operation["process"] = locks.client_of(named_by)
    return operation
