"""Our mark on objects of a cluster, by which anybody finds and removes what chaosboard did.

What it creates carries the labels OWNER and MARK; what it changes carries the label MARK. Both carry the
annotations MARK and UNTIL, the absolute end in UTC, and what else is needed to take it back by hand:

    kubectl get nodes,deployments,statefulsets,pods,networkpolicies -A -l chaosboard/mark
    kubectl get pods -A -l chaosboard/isolated
"""

from datetime import UTC, datetime

from engine import state
from engine.drivers.kubernetes.answers import Object
from engine.errors import Refused

OWNER = ("app.kubernetes.io/managed-by", "chaosboard")
MARK, UNTIL = "chaosboard/mark", "chaosboard/until"


def labels(mark: str) -> dict[str, str]:
    return {OWNER[0]: OWNER[1], MARK: mark}


def annotations(mark: str, until: float) -> dict[str, str]:
    """Returns the annotations for a fault's mark and end. `until` is in epoch seconds, or 0 if unknown."""
    end = {UNTIL: datetime.fromtimestamp(until, UTC).isoformat(timespec="seconds")} if until else {}
    return {MARK: mark, **end}


def build_mark_patch(mark: str, until: float, more: dict[str, str] | None = None) -> Object:
    """Returns the metadata patch that marks an object as changed by a fault, with `more` annotations."""
    return {"annotations": annotations(mark, until) | (more or {}), "labels": {MARK: mark}}


def build_unmark_patch(*more: str) -> Object:
    """Returns the metadata patch that removes a fault's mark and the annotations `more`."""
    return {"annotations": dict.fromkeys((MARK, UNTIL, *more)), "labels": {MARK: None}}


def read_mark(item: Object) -> str:
    """Returns the id of the fault that has marked the object, or ""."""
    return str((item["metadata"].get("annotations") or {}).get(MARK, ""))


def refuse_other(item: Object, mark: str = "") -> None:
    """Raises Refused if a fault other than `mark` has marked the object."""
    if (other := read_mark(item)) and other != mark:
        kind, name = item.get("kind") or "The object", item["metadata"]["name"]
        raise Refused(f"{kind} {name} already has a fault: {other}.", "Roll it back first.")


def fault_end_time(mark: str) -> float:
    """Returns when the fault `mark` expires, in epoch seconds, or 0 if it has no undo record."""
    record = state.read(state.root() / "undo" / f"{mark}.json")
    return float(record["expires_at"]) if record else 0.0
