"""Compares a run's lost orders and its longest delay or its recovery time with what the plain client saw."""

from datetime import datetime
from typing import NamedTuple

from bench.pipelines.plain_client import PREFIX, PlainClient
from engine.formats.json_object import Json

TOLERANCE = 2.0  # seconds


class Comparison(NamedTuple):
    lost: int | None  # as the run reports it
    missing: int  # the run's test IDs that the API accepted, and that the table lacks
    delay: float | None  # as the run reports it
    plain_delay: float
    figure: str = "longest delay"  # what the two delays are

    @property
    def agrees(self) -> bool:
        is_close = self.delay is not None and abs(self.delay - self.plain_delay) <= TOLERANCE
        return is_close and self.lost == self.missing

    def __str__(self) -> str:
        delay = "not measured" if self.delay is None else f"{self.delay:.1f} s"
        return (
            f"lost {self.lost} (plain client {self.missing}), "
            f"{self.figure} {delay} (plain client {self.plain_delay:.1f} s)"
        )


def compare(result: Json, client: PlainClient, *, by_recovery: bool) -> Comparison:
    """Takes only the start and the end from the run's result to select the orders."""
    start = datetime.fromisoformat(result["started_at"]).timestamp()
    end = start + result["duration"]
    stored, sent = client.stored(), client.sent()
    accepted = {ref for ref, at in client.accepted().items() if start <= at <= end}
    own = {ref for ref in accepted if ref.startswith(PREFIX)}
    effect = next((effect for journey in result["journeys"] for effect in journey["effects"]), {})
    lost = effect.get("lost")
    comparison = Comparison(
        lost=lost and lost - effect["stalled"],  # those that may still be queued are not reported as lost
        missing=len(accepted - own - set(stored)),
        delay=effect.get("delay"),
        plain_delay=max((stored[ref] - sent[ref] for ref in own & set(stored)), default=0.0),
    )
    if not by_recovery:
        return comparison
    during = {ref: at for ref, at in sent.items() if start <= at <= end}
    return comparison._replace(
        delay=result["users"]["recovery"]["time_to_recover_from_injected"],
        plain_delay=_recovery_time(during, client.accepted(), stored),
        figure="recovery time",
    )


def _recovery_time(sent: dict[str, float], accepted: dict[str, float], stored: dict[str, float]) -> float:
    """Returns the time from the first refused or the slowest order until orders are accepted and that one is stored."""
    slowest = max(sent.keys() & accepted.keys() & stored.keys(), key=lambda ref: stored[ref] - sent[ref])
    refused = [at for ref, at in sent.items() if ref not in accepted]
    last_refused = max(refused, default=0.0)
    next_accepted = min(accepted[ref] for ref in sent.keys() & accepted.keys() if sent[ref] > last_refused)
    return max(stored[slowest], next_accepted) - min([sent[slowest], *refused])
