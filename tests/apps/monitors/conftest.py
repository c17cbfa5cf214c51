import pytest

from chaosboard import metrics
from tests.apps.monitors.stack import Stack
from tests.support.servers.addresses import answering, gone, silent, state, victim

__all__ = ["answering", "gone", "silent", "state", "victim"]


@pytest.fixture
def stack(db: None, monkeypatch: pytest.MonkeyPatch) -> Stack:
    metrics.latest._values.clear()
    return Stack(monkeypatch)
