"""Faults on a process and on the resources of its host."""

import pytest

from engine.formats.json_object import Json
from tests.engine.applications.effects.sweep import Sweep
from tests.support.faults.effect_sweep import on
from tests.support.harness.root import needs_root

pytestmark = [pytest.mark.systems, needs_root]


@pytest.mark.parametrize("fault", on("process", "host"))
class TestProcess(Sweep):
    @pytest.fixture
    def service(self, web: Json) -> Json:
        return {"name": "web", "kind": "http", "nodes": [web | {"zone": "a"}]}
