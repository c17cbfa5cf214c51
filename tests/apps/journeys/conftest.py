from collections.abc import Iterator

import pytest

from apps.targets.models import Target
from tests.apps.journeys.application import Application, add_service, serving
from tests.support.servers.addresses import state

__all__ = ["state"]


@pytest.fixture
def application() -> Iterator[Application]:
    yield from serving()


@pytest.fixture
def shop(db: None, application: Application) -> Target:
    return add_service("shop", application.address)
