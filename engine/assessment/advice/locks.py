"""Tells from a result why a lock failed, and advises for that."""

from engine.assessment.advice.advice import Advice
from engine.assessment.advice.causes import advise_on_loss, cause_of_loss
from engine.assessment.advice.choice import Store
from engine.checkers.shared.anomalies import LATE_UPDATE, TWO_HOLDERS

FENCE = Advice(
    "Send a fencing token with each write under the lock, and let the store reject outdated tokens. "
    "A longer lease makes the loss rarer, but does not prevent it. To try a token, set `fencing: true`."
)
UNEXPLAINED = Advice(
    "Check what ended the lock early, such as a clock jump, an eviction or a pooler that shares sessions. "
    "No crash or failover was seen before it had two holders."
)


def advise_on_lock(store: Store, *, alone: bool) -> Advice:
    """Advises on a lock that failed. The store is `alone` if no other node could take over."""
    result = store.result
    kinds = {finding["kind"] for check in result.checks for finding in check.findings}
    cause = cause_of_loss(result, alone=alone) if result.faults else None
    if TWO_HOLDERS not in kinds:
        return advise_on_loss(store, alone=alone) if cause and LATE_UPDATE not in kinds else FENCE
    if cause is None or (result.locks and result.locks.overlaps_before_faults):
        return UNEXPLAINED
    if cause == "crash":
        return store.advice("crash").followed_by("The restart lost a lock whose lease was still valid.")
    return store.advice("two-holders")
