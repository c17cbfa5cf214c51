"""No fault is left out of the sweep."""

from engine.faults import REGISTRY
from tests.engine.effects import (
    test_in_a_container,
    test_in_a_store,
    test_on_a_host,
    test_on_a_link,
    test_through_an_api,
)
from tests.engine.effects.sweep import Sweep
from tests.support.faults.effect_sweep import SCENES

FILES = (test_in_a_container, test_in_a_store, test_on_a_host, test_on_a_link, test_through_an_api)


def test_every_fault_has_a_scene_that_is_played() -> None:
    stages = [stage for stage in Sweep.__subclasses__() if stage.__module__ in {f.__name__ for f in FILES}]
    played = [fault for stage in stages for mark in vars(stage)["pytestmark"] for fault in mark.args[1]]
    assert sorted(played) == REGISTRY.names(), (
        "add the fault to SCENES in tests/support/faults/effect_sweep.py"
    )


def test_the_library_says_what_each_fault_measures() -> None:
    assert [name for name, fault in REGISTRY if SCENES[name].figure and not fault.measures] == []
