"""Where the time went when a store failed over under an application. Times are seconds of the run."""

from dataclasses import dataclass
from typing import Annotated

from engine.formats.json_object import JsonObject

FAILOVER, ROUTING, APPLICATION = PARTS = "failover", "routing", "application"
NOTICEABLE = 1.0  # seconds from which a report mentions a delay


@dataclass(frozen=True)
class OutageParts(JsonObject):
    """The outage of one failover, as three durations that follow each other."""

    fault: Annotated[str, "its id"]
    start: Annotated[float, "when the first request or write failed, or began to wait"]
    failover: Annotated[float, "until a new leader accepted writes"]
    routing: Annotated[
        float | None,
        "from then until a new connection through the application's address could write. "
        "Null if the nodes are hidden behind that address: `failover` then includes it",
    ]
    application: Annotated[
        float | None, "from then until users were served again; null without a journey or entry service"
    ]
    from_: Annotated[str, "the former leader; empty if the nodes are hidden"] = ""
    to: Annotated[str, "the new leader; empty if the nodes are hidden"] = ""
    address: Annotated[str, "through which the test clients connected"] = ""
    is_over: Annotated[bool, "false if users were still not served at the end of the run"] = True
    in_doubt: Annotated[bool, "whether a gap or an overloaded host may explain a part"] = False
    failed_again: Annotated[float, "for how long new connections failed in later outages"] = 0.0

    @property
    def seconds(self) -> dict[str, float]:
        """Returns the seconds of each part of the outage that was measured, in order."""
        durations = zip(PARTS, (self.failover, self.routing, self.application), strict=True)
        return {part: duration for part, duration in durations if duration is not None}

    @property
    def total(self) -> float:
        return sum(self.seconds.values())

    @property
    def end(self) -> float:
        return sum(self.seconds.values(), self.start)
