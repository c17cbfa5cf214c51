import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from random import Random
from typing import Any, ClassVar

from engine.formats.text import count
from engine.parameters import param
from engine.records.calls import Call
from engine.workloads._keyed import Keyed


@dataclass(frozen=True)
class CasRegister(Keyed):
    """Update keys only if they are unchanged, and check that no update is lost or read stale."""

    title = "Compare-and-set"
    keeps: ClassVar[str] = "cas-register"
    checkers: ClassVar[tuple[str, ...]] = ("linearizable", "sessions", "staleness", "versions")
    tells_lost: ClassVar[bool] = True
    WRITES: ClassVar[tuple[str, ...]] = ("write", "cas")

    cas: float = param(
        0.5, unit="share", help="Share of writes that are compare-and-set operations.", least=0, most=1
    )

    def action(self) -> str:
        return f"compare, set and read {count(self.keys, 'register')}"

    def calls(self, dice: Random) -> Iterator[Call]:
        """Yields reads, writes and compare-and-sets, which expect the key's latest written value."""
        key = self.chooser(dice)
        latest: dict[str, int] = {}  # value by key
        for value in itertools.count(1):
            while dice.random() < self.reads:
                yield Call("read", None, key())
            chosen = key()
            old = latest.get(chosen)
            latest[chosen] = value
            if old is not None and dice.random() < self.cas:
                yield Call("cas", [old, value], chosen)
            else:
                yield Call("write", value, chosen)

    def shows(self, write: Call, answer: Any) -> bool:
        return bool(answer == (write.value[1] if write.f == "cas" else write.value))

    def final_calls(self) -> list[Call]:
        return [Call("read", None, key) for key in self.objects()]
