"""The switch of a lab: forwards the packets between its nodes, and disturbs them on request.

It is one process with one thread (`server`), on the event loop of the link proxy. It has a packet socket on the
virtual cable of each node (`ports`), so it needs no TAP device and, in a namespace of its own, no root. Packets from
one node to another pass on a lane (`lanes`), which may have effects (`effect`). They may be as large as segmentation
offload makes them; while single packets are lost, duplicated, reordered or corrupted, the offload of their sender is
off, so that packets are as on a wire. Address resolution (ARP) is never disturbed: a cut in one direction would
otherwise soon become one in both.

Orders are JSON lines over a unix socket:

    {"do": "hello"}    -> {"ports": [names]}
    {"do": "disturb", "mark": "…", "node": name, "others": [names], "direction": "both|to-node|from-node",
     "how": {"cut": true} or {"latency": seconds, …}, "until": epoch}
    {"do": "clear", "mark": "…"}
    {"do": "read"}     -> {"marks": {mark: [[from, to], …]}, "hits": {mark: packets}}

The switch itself ends each disturbance at its `until`, whatever else has died by then.
"""

from pathlib import Path
from typing import Required, TypedDict

from engine.errors import EngineError, Unreachable
from engine.runtime.installation import ENGINE
from engine.target.disturbances import PacketDisturbance
from engine.wire import json_line

ANSWER_TIMEOUT = 5.0  # seconds


class Order(TypedDict, total=False):
    """What the switch is to `do`, with the keys that go with it."""

    do: Required[str]
    mark: str
    node: str
    others: list[str]
    direction: str
    how: PacketDisturbance
    until: float  # epoch seconds


class Answer(TypedDict, total=False):
    """The keys depend on the order."""

    ports: list[str]
    marks: dict[str, list[list[str]]]  # the lanes that each disturbs, as [from, to]
    hits: dict[str, int]  # the packets that each has changed; an older switch does not count
    error: str  # in place of all others


def call(path: Path, message: Order) -> Answer:
    """Sends an order to the switch at `path` and returns its answer. Raises Unreachable, or EngineError if it refuses."""
    try:
        answer: Answer | None = json_line.call(path, message, ANSWER_TIMEOUT)
    except (OSError, ValueError):
        raise Unreachable("The lab's switch is not responding.", f"See `{ENGINE} lab list`.") from None
    if not isinstance(answer, dict):
        raise EngineError("The lab's switch gave no answer.")
    if "error" in answer:
        raise EngineError(answer["error"])
    return answer
