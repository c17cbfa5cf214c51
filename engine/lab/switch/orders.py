"""The orders of drivers, one JSON line each, as the package describes them."""

import json
import time
from dataclasses import replace

from engine.lab.switch import Answer, Order, effect
from engine.lab.switch.lanes import Lane, Lanes
from engine.proxy.loop import Loop
from engine.proxy.metering.hits import Hits
from engine.wire import json_line


class Orders:
    def __init__(self, loop: Loop, lanes: Lanes) -> None:
        self._loop = loop
        self._lanes = lanes
        self._until: dict[
            str, float
        ] = {}  # by mark, in monotonic seconds: the wall clock may be set meanwhile
        self._hits: dict[str, Hits] = {}  # by mark

    def answer(self, received: bytearray) -> tuple[bytes, bool] | None:
        answer = json_line.answer(received, self._answer_line)
        return None if answer is None else (answer, True)

    def _answer_line(self, line: bytes) -> Answer:
        try:
            return self._carry_out(json.loads(line))
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            return {"error": f"The lab's switch does not understand the command: {error!r}."}

    def _carry_out(self, message: Order) -> Answer:
        action = message["do"]
        if action == "hello":
            return {"ports": list(self._lanes.ports)}
        if action == "disturb":
            self._disturb(message)
        elif action == "clear":
            self._clear(str(message["mark"]))
        elif action != "read":
            raise ValueError(f"unknown order {action!r}")
        marks = self._marks()
        return {"marks": marks, "hits": {mark: self._hits[mark].count for mark in marks}}

    def _disturb(self, message: Order) -> None:
        """Puts an effect on the lanes that the order names, in place of an earlier one with the same mark."""
        mark, until = str(message["mark"]), float(message["until"])
        parsed = effect.read(message["how"])
        lanes = self._select_lanes(message["node"], message["others"], message.get("direction", "both"))
        hits = self._hits.get(mark) or Hits()
        self._clear(mark)
        self._hits[mark] = hits
        for lane in lanes:
            lane.put(mark, replace(parsed, hits=hits))
        self._lanes.adapt_ports()
        self._until[mark] = time.monotonic() + until - time.time()
        self._clear_when_expired(mark)

    def _select_lanes(self, node: str, others: list[str], direction: str) -> list[Lane]:
        if direction not in ("both", "to-node", "from-node"):
            raise ValueError(f"unknown direction {direction!r}")
        if missing := sorted({node, *others} - set(self._lanes.ports)):
            raise ValueError(f"no such port: {', '.join(missing)}")
        others = [other for other in others if other != node]
        toward = [self._lanes.lane(other, node) for other in others if direction != "from-node"]
        return toward + [self._lanes.lane(node, other) for other in others if direction != "to-node"]

    def _clear_when_expired(self, mark: str) -> None:
        """Clears the disturbance if it has expired, or else sets a timer to check again."""
        left = self._until.get(mark, 0.0) - time.monotonic()
        if left <= 0:
            self._clear(mark)
        else:
            self._loop.after(left, lambda: self._clear_when_expired(mark))

    def _clear(self, mark: str) -> None:
        if self._until.pop(mark, None) is not None:
            del self._hits[mark]
            for lane in self._lanes.all():
                if mark in lane.effects:
                    lane.put(mark, None)
            self._lanes.adapt_ports()

    def _marks(self) -> dict[str, list[list[str]]]:
        """The lanes of each active mark. Expired ones are cleared first, as their timers may be late."""
        for mark in [mark for mark, until in self._until.items() if until <= time.monotonic()]:
            self._clear(mark)
        lanes_by_mark: dict[str, list[list[str]]] = {}
        for lane in self._lanes.all():
            for mark in lane.effects:
                lanes_by_mark.setdefault(mark, []).append([lane.source.name, lane.target.name])
        return lanes_by_mark
