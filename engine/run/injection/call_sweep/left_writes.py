"""Finds a write to another service that a failed request has left behind. Times are monotonic ns."""

import asyncio
import re
from collections.abc import Sequence

from engine.journeys.call_tries import Try, checks
from engine.proxy.call_tracing import grpc
from engine.run.injection.call_sweep.arrows import Arrow, exchanges_since
from engine.run.injection.call_sweep.tracing import Traced
from engine.run.injection.call_sweep.visitor import POLL_INTERVAL
from engine.runtime.clock import NS, now_ns
from engine.target.disturbances import REQUEST_LOST, SERVER_ERROR
from engine.wire import grpc_methods

# These use POST to ask something.
_ASKS = re.compile(
    r"(?i)(search|query|graphql|token|introspect|verify|validate|check|quotes?|calculate|convert|completions|embeddings)/?$"
)


def note_earlier_writes(calls: Sequence[Traced]) -> None:
    """Notes on each call of a journey the writes before it, unless a data check with `requires` covers that."""
    for traced in calls:
        if traced.visitor and not any(
            effect.state.get("requires") for effect in traced.visitor.track.effects
        ):
            traced.earlier_writes = [other for other in calls if _is_write_before(other, traced)]
            traced.call["follows_write"] = bool(traced.earlier_writes)


def _is_write_before(write: Traced, later: Traced) -> bool:
    """Returns whether this write to a required service had ended before the later call of the same request."""
    call = write.call
    is_over = call["took"] is not None and call["at"] + call["took"] <= later.call["at"]
    is_required = not write.arrow.spec["is_optional"]
    is_before = is_over and write.request == later.request
    return is_before and is_required and _surely_writes(write) and not write.is_shared


def _surely_writes(traced: Traced) -> bool:
    """Returns whether the call is certainly a write. A POST for a journey that changes nothing only asks."""
    if traced.call["protocol"] == grpc.PROTOCOL:
        return grpc_methods.surely_writes(traced.name)
    is_for_change = traced.visitor is not None and traced.visitor.journey.changes_data
    is_http_write = traced.call["protocol"] == "http" and traced.call["writes"]
    return is_for_change and is_http_write and not _ASKS.search(traced.name)


class LeftWrites:
    def __init__(self, arrows: Sequence[Arrow]) -> None:
        self._arrows = arrows
        self.usual: set[tuple[Arrow, str]] = set()  # the calls that are made without a fault
        self._undone: dict[tuple[int, int], bool] = {}  # by the ids of a write and a failed call

    async def note(self, traced: Traced, tried: Try) -> None:
        """Notes in a failed try an earlier write that was not undone, unless the failed call's own write arrived."""
        has_arrived = tried["fault"] not in (REQUEST_LOST, SERVER_ERROR)
        if not traced.earlier_writes or (has_arrived and traced.call["writes"]):
            return
        for write in traced.earlier_writes:
            own = (each for each in await write.arrow.since(tried["began"]) if each["name"] == write.name)
            if any(each.get("is_ok") for each in own) and not await self._is_undone(
                write, traced, tried["began"]
            ):
                tried["left_write"] = {
                    "call": write.call["name"],
                    "dependency": write.arrow.spec["dependency"],
                }
                return

    async def _is_undone(self, write: Traced, failed: Traced, since: int) -> bool:
        """Waits for an unusual write to the same service, which counts as undoing. It waits in vain only once."""
        id, dependency = (write.call["id"], failed.call["id"]), write.arrow.spec["dependency"]
        arrows = [arrow for arrow in self._arrows if arrow.spec["dependency"] == dependency]
        end = now_ns() + int(checks.UNDO_TIMEOUT * NS) * self._undone.get(id, True)
        while True:
            seen = await exchanges_since(arrows, since)
            is_undone = any(
                each["writes"] and (arrow, each["name"]) not in self.usual for arrow, each in seen
            )
            if is_undone or now_ns() >= end:
                self._undone[id] = is_undone or self._undone.get(id, False)
                return is_undone
            await asyncio.sleep(POLL_INTERVAL)  # the proxy does not announce calls
