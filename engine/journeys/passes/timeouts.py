"""Timeouts that follow from how long requests took without a fault."""

import math

COLD = 30.0  # seconds for a request that has not been measured yet
MARGIN = 3  # times as long as it took


def timeout_for(took: float) -> int:
    """Returns a timeout in seconds for a request that `took` so long, with room for a busier machine."""
    return math.ceil(MARGIN * took)
