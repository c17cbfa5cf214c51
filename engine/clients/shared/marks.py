"""The mark by which any run knows the table or collection of another run, also without that run's record."""

import re
import time

from engine.clients import LIFETIME
from engine.records.calls import DataSpec

_NAME = re.compile(r"chaosboard_([0-9a-f]{8})_[a-z0-9]+(_q)?")


def name_for(use: DataSpec) -> str:
    """Returns the name of a run's table or collection, which holds the time of the run's start."""
    return f"chaosboard_{use.began:x}_{re.sub('[^a-z0-9]', '', use.prefix.lower())[-8:]}"


def mark_for(name: str) -> str:
    """Returns the mark of a run's table. It repeats the name, so it doesn't hold for a copy or a rename."""
    return f"Test data of chaosboard: {name}"


def is_expired(name: str, mark: object) -> bool:
    """Returns whether a run created this table or collection, and did so more than LIFETIME ago."""
    match = _NAME.fullmatch(name)
    return bool(match and mark == mark_for(name) and time.time() - int(match[1], 16) > LIFETIME)
