"""A process keeps its unit or scope. The files are made up here; `python -m bench.guest` has real ones."""

from pathlib import Path

import pytest

from engine.drivers.local import process_limits
from engine.host.control_groups import group_limits
from engine.host.control_groups.own_group import in_place, scopes

FILES = {"cgroup.controllers": "cpu memory", "cpu.max": "80000 100000\n", "memory.max": "209715200\n"}


@pytest.fixture
def groups(tmp_path: Path) -> dict:
    (scope := tmp_path / "solo.scope").mkdir()
    for name, text in {**FILES, "cgroup.procs": "7\n8\n"}.items():
        (scope / name).write_text(text)
    both = ("cpu", "memory")
    return {"main": dict.fromkeys(both, str(scope)), "bases": dict.fromkeys(both, str(tmp_path)), "off": {}}


def test_the_limits_of_a_group_are_lowered_in_place_and_put_back(groups: dict) -> None:
    limits = in_place.capture(groups, {7, 8}, is_main=False)
    in_place.lower(groups, limits, set(), 0.05, 64 << 20)
    assert group_limits.read(limits) == (0.05, 64 << 20)
    captured = {"family": [{"pid": 7}], "own": limits}
    assert process_limits.verify_limits_restored(captured, "").gone is False
    in_place.restore(groups, limits)
    assert group_limits.read(limits) == (0.8, 200 << 20)
    assert (
        process_limits.verify_limits_restored(captured, "").text
        == "solo.scope has the limits that it had before"
    )


def test_a_group_with_other_processes_is_limited_only_for_the_main_process_of_its_unit(groups: dict) -> None:
    assert in_place.capture(groups, {7}, is_main=False) == {}
    assert set(in_place.capture(groups, {7}, is_main=True)) == {"cpu", "memory"}


@pytest.mark.parametrize(
    ("name", "settings", "limits"),
    [
        ("solo.scope", "Description=CPU=1\nMemoryMax=200\nTasksMax=50\n", ["MemoryMax=200", "TasksMax=50"]),
        ("solo.scope", "Description=none\n", None),
        ("session-3.scope", "TasksMax=50\n", None),
        ("docker-4f.scope", "Delegate=yes\nTasksMax=50\n", None),
    ],
)
def test_a_restart_keeps_the_limits_of_a_scope_that_has_no_manager(
    name: str, settings: str, limits: list[str] | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / name).write_text(f"[Scope]\n{settings}")
    monkeypatch.setattr(
        scopes, "_cgroup_path", lambda pid: Path("/user.slice/user@1000.service/app.slice", name)
    )
    monkeypatch.setattr(scopes, "_unit_file", lambda scope: tmp_path / scope["name"])
    scope = scopes.scope_with_limits(1)
    assert scope == (limits and {"name": name, "slice": "app.slice", "uid": 1000, "limits": limits})
    assert process_limits.check_scope_lost(scope, 1) is None
    (tmp_path / name).unlink()
    if scope:
        assert "without MemoryMax=200 and TasksMax=50" in process_limits.check_scope_lost(scope, 1).text
