"""Tests that need root: skipped without it on a person's machine, a failure in CI."""

import os

import pytest

needs_root = pytest.mark.skipif(os.geteuid() != 0 and os.environ.get("CI") != "true", reason="needs root")
