"""Effects on the packets from one port to another: cut, latency, loss, duplicates, reordering, corruption, rate."""

import random
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, fields
from time import monotonic_ns
from typing import Any

from engine.lab.switch.frames import flip_random_bit, is_unicast
from engine.proxy.distributions import DISTRIBUTIONS
from engine.proxy.metering.hits import Hits
from engine.runtime.clock import NS

REORDER_DELAY = 10_000_000  # ns that a reordered packet is held, unless the fault says
MAX_QUEUE_TIME = 0.5  # seconds that packets may wait for a limited rate; packets beyond that are dropped
MIN_QUEUE = 256 * 1024  # bytes that may wait however low the rate is
MIN_WAIT = 1_000_000  # ns; a packet that waits for less has not reached the limited rate
_EFFECTS = ("latency", "jitter", "loss", "duplicate", "reorder", "corrupt", "rate")

# Takes the time in ns and a packet; yields the packets to send, each with the time when it is due.
Carrier = Callable[[int, bytes], Iterator[tuple[int, bytes]]]


@dataclass(frozen=True)
class Effect:
    """What happens to packets. Times are in seconds, `rate` is in bytes a second, and the rest are probabilities from 0
    to 1.
    """

    cut: bool = False
    latency: float = 0.0
    jitter: float = 0.0
    distribution: str = "uniform"
    loss: float = 0.0
    duplicate: float = 0.0
    reorder: float = 0.0
    corrupt: float = 0.0
    rate: float = 0.0
    hits: Hits = field(default_factory=Hits, compare=False)  # the packets that it has changed
    behind: float = REORDER_DELAY / NS  # for how long a reordered packet is held

    @property
    def singles_out(self) -> bool:
        """Returns whether the effect works on single packets, which must then have their size on a wire."""
        return bool(self.loss or self.duplicate or self.reorder or self.corrupt or self.rate)

    def carrier(self) -> "Carrier":
        return _Carrier(self).carry


def read(params: Mapping[str, Any]) -> Effect:
    """The effect that an order describes; raises ValueError or TypeError where it is invalid."""
    given = {key: value for key, value in params.items() if value is not None and value is not False}
    if unknown := sorted(set(given) - {known.name for known in fields(Effect) if known.compare}):
        raise ValueError(f"unknown: {', '.join(unknown)}")
    effect = Effect(**given)
    if not effect.cut and not any(getattr(effect, name) for name in _EFFECTS):
        raise ValueError("it says nothing that is to happen to the packets")
    if effect.distribution not in DISTRIBUTIONS:
        raise ValueError(f"no distribution: {effect.distribution}")
    for name in ("loss", "duplicate", "reorder", "corrupt"):
        if not 0 <= getattr(effect, name) <= 1:
            raise ValueError(f"{name} is a share from 0 to 1")
    if min(effect.latency, effect.jitter, effect.rate) < 0:
        raise ValueError("neither times nor rates are negative")
    return effect


class _Carrier:
    def __init__(self, effect: Effect) -> None:
        self._effect = effect
        self._free = 0  # ns: from when on the next packet may be sent, where the rate is limited
        self._draw = DISTRIBUTIONS[effect.distribution]
        self._waits = int(max(MAX_QUEUE_TIME, MIN_QUEUE / effect.rate) * NS) if effect.rate else 0

    def carry(self, due: int, packet: bytes) -> Iterator[tuple[int, bytes]]:
        """Applies the effect to a packet, and counts it if it changed. Multicasts don't count, since kernels send them on
        an idle link too.
        """
        out = list(self._apply_effect(due, packet))
        tolerance = MIN_WAIT if self._effect.rate and not self._effect.latency else 1
        if (len(out) != 1 or out[0][1] is not packet or out[0][0] - due >= tolerance) and is_unicast(packet):
            self._effect.hits.count += 1
        return iter(out)

    def _apply_effect(self, due: int, packet: bytes) -> Iterator[tuple[int, bytes]]:
        effect, chance = self._effect, random.random
        if effect.cut or (effect.loss and chance() < effect.loss):
            return
        if effect.corrupt and chance() < effect.corrupt:
            packet = flip_random_bit(packet)
        for _ in range(2 if effect.duplicate and chance() < effect.duplicate else 1):
            sent = self._apply_rate_limit(self._add_delay(due), len(packet))
            if sent is not None:
                yield sent, packet

    def _add_delay(self, due: int) -> int:
        """Returns when to send a packet that is due at `due`, after adding latency and the delay of reordering.

        A reordered packet is held from now on, not from `due`: where the switch is late, the packets behind it have
        arrived already, and all would be sent in their old order.
        """
        effect = self._effect
        delay = effect.latency
        if effect.jitter:
            delay = max(self._draw(delay, effect.jitter), 0.0)
        due += int(delay * NS)
        held = effect.reorder and random.random() < effect.reorder
        return max(due, monotonic_ns()) + int(effect.behind * NS) if held else due

    def _apply_rate_limit(self, due: int, size: int) -> int | None:
        """Returns when a packet leaves under the rate limit, in ns, or None if the queue is full."""
        if not self._effect.rate:
            return due
        begins = max(due, self._free)
        if begins - due > self._waits:
            return None
        self._free = begins + int(size / self._effect.rate * NS)
        return self._free
