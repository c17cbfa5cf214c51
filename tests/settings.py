"""The board's settings over a state directory of the tests' own, so that no real one is touched."""

import atexit
import importlib
import os
import shutil
import tempfile

if "CHAOSBOARD_TEST_STATE" not in os.environ:
    _state = tempfile.mkdtemp(prefix="chaosboard-test-")
    os.environ["CHAOSBOARD_TEST_STATE"] = os.environ["CHAOSBOARD_STATE"] = _state
    os.environ["REDIS_URL"] = os.environ.get("CHAOSBOARD_TEST_REDIS_URL", "")
    atexit.register(shutil.rmtree, _state, ignore_errors=True)

os.environ.setdefault("CHAOSBOARD_DISCOVERY_PORTS", "30100-30199")  # not those of other tests' servers
os.environ.setdefault("CHAOSBOARD_MAX_LOAD", "off")  # other tests' load must not change a verdict

_board = importlib.import_module("chaosboard.settings")
globals().update({name: value for name, value in vars(_board).items() if name.isupper()})

PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
WHITENOISE_AUTOREFRESH = True  # or the client of each test would list all of static/ first

if "sqlite" in _board.DATABASES["default"]["ENGINE"]:  # the tests repeat more than the usual 128 statements
    _board.DATABASES["default"]["OPTIONS"]["cached_statements"] = 4000
