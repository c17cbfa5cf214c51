"""The time limit of each install and download."""

import os

from engine.errors import Refused
from engine.formats import units

SETTING = "CHAOSBOARD_FETCH_TIMEOUT"
DEFAULT = "10m"


def time_limit() -> float:
    """Returns the seconds that an install or download may take. Raises Refused for a bad setting."""
    text = os.environ.get(SETTING) or DEFAULT
    try:
        seconds = units.parse(text, "duration")
    except ValueError:
        seconds = 0.0
    if not 1 <= seconds <= 86400:
        raise Refused(f"{SETTING} is {text!r}.", f"Enter a time from 1s to 24h, for example {DEFAULT}.")
    return seconds


def too_late() -> str:
    limit = os.environ.get(SETTING) or DEFAULT
    return f"it did not end within {limit}. Check the network, or raise {SETTING}"
