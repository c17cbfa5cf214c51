"""How long checks and samples wait for the database.

The monitor stores a change of state at once, and other checks every 30 seconds or less often.
"""

from datetime import timedelta

WRITE_INTERVAL = timedelta(seconds=30)  # while no node changes; a change is written at once
# For each service, if that is longer: it bounds the disk writes.
WRITE_INTERVAL_EACH = timedelta(milliseconds=90)
MAX_WRITE_INTERVAL = timedelta(minutes=3)


def write_interval(services: int) -> timedelta:
    """Returns how long checks that change nothing wait before they are written to the database."""
    return max(WRITE_INTERVAL, min(WRITE_INTERVAL_EACH * services, MAX_WRITE_INTERVAL))
