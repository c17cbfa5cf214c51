"""Asks the stores what their own measurements say about an outage. A store answers in its file `diagnosis.py`."""

from typing import NamedTuple

from engine import stores
from engine.judge.result import Fault, Result


class Weakness(NamedTuple):
    """Something in the set-up of a store that has caused an outage."""

    kind: str  # of the rule that finds it
    service: str
    title: str
    sentence: str  # without a period
    fix: str


def find_weakness(result: Result) -> Weakness | None:
    found = (store.find_weakness(result) for store in stores.load_parts("diagnosis"))
    return next(filter(None, found), None)


def describe_lag(result: Result, fault: Fault) -> str:
    """Describes the consumers that stopped under this fault, without a final period, or returns ""."""
    sentences = (store.describe_lag(result, fault) for store in stores.load_parts("diagnosis"))
    return next(filter(None, sentences), "")


def clears_consumers(result: Result, fault: Fault) -> bool:
    """Returns whether a broker's measurements show that its consumers are not to blame for missing work."""
    return any(store.clears_consumers(result, fault) for store in stores.load_parts("diagnosis"))


def advise_on_dead_consumer(result: Result, fault: Fault) -> str:
    """Returns a broker's fix for work that waited after this fault ended a consumer, or ""."""
    fixes = (store.advise_on_dead_consumer(result, fault) for store in stores.load_parts("diagnosis"))
    return next(filter(None, fixes), "")
