from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from engine.checkers import Checker, describe_operation, key_details
from engine.formats.text import count
from engine.history import History
from engine.history.queue_messages import Messages, messages
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "at-least-once"
EXPECTED = "every acknowledged message is delivered at least once"
MAX_FINDINGS = 10_000
MAX_SHOWN = 8  # findings of a kind that come with their operations: a drain may be large


@dataclass(frozen=True)
class AtLeastOnce(Checker):
    """Check that a queue delivers every acknowledged message. Duplicates and any order are allowed."""

    def check(self, history: History) -> Judgement:
        refuse_others(history.columns, "queue", SPECS.get("queue").names)
        by_key = {key: messages(ops) for key, ops in history.by_key().items()}
        queues = by_key.values()
        lost = [finding for key, queue in by_key.items() for finding in _find_lost_messages(key, queue)]
        unexpected = [
            finding for key, queue in by_key.items() for finding in _find_unexpected_messages(key, queue)
        ]
        acknowledged = sum(len(queue.acknowledged) for queue in queues)
        total = count(acknowledged, "acknowledged message")
        if lost or unexpected:
            parts = [f"{len(lost):,} of {total} lost"] if lost else []
            parts += [count(len(unexpected), "unexpected message")] if unexpected else []
            findings = [*lost[:MAX_FINDINGS], *unexpected[:MAX_FINDINGS]]
            measured = f"{len(lost):,} lost"
            return Judgement(NAME, Verdict.VIOLATED, ", ".join(parts), EXPECTED, measured, findings)
        reasons = [queue.why_undecided for queue in queues if queue.why_undecided]
        if reasons or not acknowledged:
            why = reasons[0] if reasons else "no message was acknowledged, so none could be lost"
            return Judgement(NAME, Verdict.UNKNOWN, why, EXPECTED, "unknown")
        repeated = sum(times > 1 for queue in queues for times in queue.deliveries.values())
        again = f"; {repeated:,} delivered more than once" if repeated else ""
        return Judgement(NAME, Verdict.HELD, f"none of {total} is lost{again}", EXPECTED, "0 lost")


def _find_lost_messages(key: Any, queue: Messages) -> Iterator[Finding]:
    for number, op in enumerate(queue.lost):
        finding: Finding = {
            "kind": "lost",
            **key_details(key),
            "element": op.value,
            "acknowledged_at": op.completed,
            "process": op.process,
            "index": op.index,
        }
        if number < MAX_SHOWN and queue.final:
            finding["operations"] = [describe_operation(op), describe_operation(queue.final)]
        yield finding


def _find_unexpected_messages(key: Any, queue: Messages) -> Iterator[Finding]:
    values = (value for value in queue.deliveries if value not in queue.possible)
    for number, value in enumerate(values):
        why = "its enqueue certainly failed" if value in queue.failed else "no client enqueued it"
        finding: Finding = {"kind": "unexpected", **key_details(key), "value": value}
        finding["why"], finding["origin"] = f"it came out, and {why}", why
        if number < MAX_SHOWN:
            finding["operations"] = [describe_operation(queue.first_taken[value])]
        yield finding
