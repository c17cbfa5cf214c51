"""The name of each kind of finding, and what it means for the users of a system."""

from collections.abc import Mapping, Sequence
from typing import Any

from engine.checkers.shared.anomalies import TIMED
from engine.checkers.shared.anomalies import anomaly as anomaly

NO_ORDER = ("not linearizable", "not sequentially consistent")
STALE_READ = "stale read"
_STALE_KINDS = ("stale", "read your writes", "monotonic reads", "resurrected", "fallen")
EDGES = {
    "ww": "overwrites",
    "wr": "is read by",
    "rw": "read before",
    "process": "same client, earlier",
    "real time": "ended before it began",
}


def plain_headline(finding: Mapping[str, Any]) -> str:
    """Returns what the finding shows in plain words, followed by its technical name."""
    kind, operations = finding["kind"].removesuffix(TIMED), finding.get("operations", ())
    title, means = anomaly(kind)
    if kind in NO_ORDER and _name_wrong_read(operations) == STALE_READ and "cycle" not in finding:
        node, key = _last_read(operations).get("node"), finding.get("key")
        read = f"A read on {node}" if node else "A read"
        means = f"{read} returned an outdated value" + ("" if key is None else f" of key {key}")
    return f"{means.removesuffix('.')} ({title.partition(' (')[0].lower()})" if means else title


def short_name(finding: Mapping[str, Any]) -> str:
    """Returns what the finding shows in a few words, for use within a sentence."""
    kind = finding["kind"].removesuffix(TIMED)
    if kind in NO_ORDER:
        return _name_wrong_read(finding.get("operations", ()))
    title = anomaly(kind).title
    return title[:1].lower() + title[1:]


def is_stale_read(finding: Mapping[str, Any]) -> bool:
    return finding["kind"] in _STALE_KINDS or short_name(finding) == STALE_READ


def _last_read(operations: Sequence[Mapping[str, Any]]) -> Mapping[str, Any]:
    reads = [op for op in operations if op["f"] in ("read", "get")]
    return max(reads, key=lambda op: op["completed"] or 0, default={})


def _name_wrong_read(operations: Sequence[Mapping[str, Any]]) -> str:
    """Names the anomaly that the last read shows among operations that no order explains."""
    if not (read := _last_read(operations)):
        return "impossible order"
    answer = read["result"]
    written = [op["value"][-1] if isinstance(op["value"], list | tuple) else op["value"] for op in operations]
    return STALE_READ if answer is None or answer in written else "unexpected value"
