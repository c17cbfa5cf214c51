from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.faults import Part, Wording
from engine.faults.links.link_faults import LinkFault
from engine.faults.links.open_connections import NOTHING_TO_HIT
from engine.formats import units
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect
from engine.target.disturbances import LinkDisturbance


@dataclass(frozen=True)
class RefuseWrites(LinkFault):
    """Make new connections read-only for a moment, as after a failover. They stay read-only until they close.

    For PostgreSQL, MySQL and Redis without TLS. It needs no login, and changes nothing in the store.
    Open connections are reset at the start, and the read-only ones at the rollback.
    In MySQL, it can't read zstd compression and lets CALL pass. In Redis before 7, it refuses all scripts.
    """

    title = "Read-only connections"
    wording = Wording(of_nodes="read-only", of_calls="read-only")
    asks: ClassVar[str] = "read-only"
    breaks: ClassVar[Part] = "Requests"
    measures: ClassVar[str] = "writes refused"

    lasts: float = param(
        3.0, unit="duration", least=0.1, help="Connections opened during this time are read-only."
    )
    may_miss: bool = param(False, help="Count the fault as tested even if it finds nothing to hit.")

    def question(self, duration: float) -> str:
        """Returns no question unless the caller has half of the duration to replace its connections."""
        return self.asks if self.lasts <= duration / 2 else ""

    def line(self, nodes: Sequence[str]) -> str:
        return f"open new connections {self.whom(nodes)} read-only for {units.show(self.lasts, 'duration')}"

    def how(self) -> LinkDisturbance:
        return {"refuse_writes": {"lasts": round(self.lasts * 1000)}}

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        effect = super().effect(driver, node, captured, mark)
        if figures := captured.get("calls", {}).get("figures"):
            captured["observed"] = {"figures": figures}
        return Effect(True, NOTHING_TO_HIT) if self.may_miss and effect.holds and effect.hits == 0 else effect

    def why_not_extend(self, captured: Captured) -> str:
        return "This fault affects only the connections that were open when it was injected."
