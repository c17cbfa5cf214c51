import fcntl
import os
from pathlib import Path

import pytest

from tests.promises.releases import RELEASES, unpack


@pytest.fixture(scope="session", params=RELEASES)
def release(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a released commit, which is named as its version.

    All workers and phases of `.ci/test` get the same directory, so that Python need not compile the release again.
    """
    folder = Path(os.environ.get("UNPACKED_RELEASES") or tmp_path_factory.getbasetemp() / "releases")
    folder.mkdir(exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / request.param).exists():
            unpack(request.param, folder)
    return folder / request.param
