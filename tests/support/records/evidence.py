"""What the nodes of a store on paper would tell about its data."""

from collections.abc import Iterator
from contextlib import contextmanager
from unittest.mock import patch

from engine.assessment.plans.data_loss import decision
from engine.clients.usage import Volatile, Volatility
from engine.target import Target

ON_DISK = Volatility(Volatile.NONE, "", Volatile.ANY_NODE)
NO_APPEND_ONLY_FILE = Volatility(Volatile.LEADER, "It has no append-only file.", Volatile.LEADER)


@contextmanager
def known(running: Volatility = ON_DISK, why_empty: str = "") -> Iterator[None]:
    """In this block, the servers of each store tell `running`, and their drivers `why_empty`."""

    def told(service: Target, *, live: bool) -> Volatility:
        return running

    with (
        patch.object(decision, "volatility_of", told),
        patch.object(decision, "_why_comes_back_empty", lambda service, live: why_empty),
    ):
        yield
