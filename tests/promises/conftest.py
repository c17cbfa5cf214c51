from pathlib import Path

import pytest

from tests.promises.releases import RELEASES, unpack


@pytest.fixture(scope="session", params=RELEASES)
def release(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a released commit, which is named as its version."""
    return unpack(request.param, tmp_path_factory.mktemp("release"))
