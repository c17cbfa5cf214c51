"""Chooses how much the checks of a probe are held back at a silent node."""

from collections.abc import Callable

from engine.probes import Probe
from engine.wire.silence import Brake

SHARE = 0.2  # of the silence, between two checks; twice that of journeys, since each node has its own checks


def brake_for(
    probe: Probe, every: float, timeout: float, on_blind_spot: Callable[[int, int], None] | None = None
) -> Brake:
    """Returns the brake that spaces out a probe's checks while a node is silent. Frequent probes are held less."""
    leaves_work = probe.connects and probe._leaves_work
    share = SHARE * min(every / Probe.usual_every, 1.0) if leaves_work else 0.0
    return Brake(timeout, share, on_blind_spot)
