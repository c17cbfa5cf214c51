"""A fault in a few plain words, for headlines and charts."""

from collections.abc import Sequence
from typing import NamedTuple

from engine import text

MAX_NAMED = 2  # nodes; more are counted
OF_NODES = {
    "bandwidth": "throttled",
    "cpu": "short of CPU",
    "crash-loop": "crashing",
    "deploy": "deployed",
    "disconnect": "disconnected",
    "disk-fill": "short of disk space",
    "evict": "evicted",
    "fail-writes": "out of disk space",
    "full-disk": "out of disk space",
    "hang": "hanging",
    "http-abort": "failing",
    "http-delay": "slowed down",
    "isolate": "cut off",
    "kill": "killed",
    "latency": "slowed down",
    "lock-table": "locked",
    "lose-response": "losing responses",
    "loss": "losing packets",
    "memory": "short of memory",
    "partition": "cut off",
    "pause": "paused",
    "read-only": "read-only",
    "refuse-writes": "read-only",
    "restart": "restarted",
    "rolling-restart": "restarted",
    "stop": "stopped",
    "throttle": "throttled",
}
OF_CALLS = {
    "bandwidth": "throttled",
    "disconnect": "disconnected",
    "fail-call": "failing one by one",
    "grpc-abort": "failing",
    "half-open": "silenced",
    "hang": "hanging",
    "http-abort": "failing",
    "http-delay": "delayed",
    "latency": "delayed",
    "lose-response": "losing responses",
    "loss": "losing packets",
    "partition": "cut off",
    "move-address": "refused at the old address",
    "refuse-writes": "read-only",
    "reset": "reset",
}
SUDDEN = ("killed", "evicted")  # these happen at one moment, and the others last


class FaultWords(NamedTuple):
    summary: str  # `cache cut off`
    clause: str  # `while cache was cut off`
    subject: str  # `cache`
    is_singular: bool


def fault_words(kind: str, service: str, nodes: Sequence[str], size: int, to: str = "") -> FaultWords:
    """Describes a fault on `nodes` of a service that has `size` nodes, or on their calls `to` a destination."""
    if to:
        subject, verb = f"calls to {to}", "were"
    elif len(nodes) in (0, size):
        subject, verb = service, "was"
    else:
        subject = text.join(nodes) if len(nodes) <= MAX_NAMED else f"{len(nodes)} nodes of {service}"
        verb = "was" if len(nodes) == 1 else "were"
    if state := (OF_CALLS if to else OF_NODES).get(kind):
        when = "when" if state in SUDDEN else "while"
        return FaultWords(f"{subject} {state}", f"{when} {subject} {verb} {state}", subject, verb == "was")
    summary = f"{kind.replace('-', ' ')} on {subject}"
    return FaultWords(summary, f"during {summary}", subject, verb == "was")
