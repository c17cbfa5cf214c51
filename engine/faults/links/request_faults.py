"""What the faults on single requests have in common: which requests they hit."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Part
from engine.faults.links.link_faults import LinkFault
from engine.formats import units
from engine.parameters import param


@dataclass(frozen=True)
class RequestFault(LinkFault):
    breaks: ClassVar[Part] = "Requests"
    measures: ClassVar[str] = "requests hit"

    share: float = param(1.0, unit="share", help="Share of affected requests.", most=1.0)
    path: str = param("", help="Path prefix of affected requests, for example /orders.")

    def why_not_encrypted(self) -> str:
        if not (to := self.destination):
            return ""
        return f"Can't read the requests to {to.name}: they use TLS."

    def request_filter(self) -> dict[str, float | str]:
        return {"share": self.share, "path": self.path}

    def describe_requests(self, nodes: Sequence[str], what: str = "requests") -> str:
        some = f"{units.show(self.share, 'share')} of the" if self.share < 1 else "all"
        return f"{some} {what}{f' of {self.path}' if self.path else ''} {self.whom(nodes)}"
