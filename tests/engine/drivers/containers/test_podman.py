"""Where Podman differs from Docker, on answers and folders that are written here."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from engine.drivers.docker import engine as containers
from engine.host.control_groups import group_limits, hierarchies

ID = "c0ffee" * 10


@pytest.mark.parametrize("rows", [["1 0 postgres", "9 0 ps"], ["1 0 podman-init", "2 1 postgres"]])
def test_the_program_is_found_among_the_pids_of_the_container(rows: list[str]) -> None:
    api = SimpleNamespace(top=lambda id, ps_args: {"Processes": [row.split() for row in rows]})
    attrs = {"Id": ID, "State": {"Pid": 4711}, "HostConfig": {"PidMode": "private"}}
    assert containers.main_program_name(api, attrs, "postgres") == "postgres"


def test_the_group_of_the_monitor_is_not_throttled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own = tmp_path / "machine.slice" / f"libpod-{ID}.scope"
    for group in (tmp_path / f"libpod-conmon-{ID}.scope", own):  # the monitor is found first
        group.mkdir(parents=True)
        (group / "cpu.max").write_text("max 100000")
    monkeypatch.setattr(hierarchies, "mounted_hierarchies", lambda: [SimpleNamespace(at=tmp_path)])
    assert group_limits.capture(group_limits.name_of(ID, 0))["cpu"]["file"] == str(own / "cpu.max")
    monkeypatch.setattr(hierarchies, "read", lambda file: f"0::/machine.slice/{own.name}/container")
    assert group_limits.name_of(ID, 4711) == own.name


def test_a_server_under_a_manager_is_not_the_program_of_its_container() -> None:
    rows = ["1 0 dumb-init", "2 1 patroni", "3 2 postgres"]
    api = SimpleNamespace(top=lambda id, ps_args: {"Processes": [row.split() for row in rows]})
    attrs = {"Id": ID, "State": {"Pid": 4711}, "HostConfig": {"PidMode": "private"}}
    assert containers.main_program_name(api, attrs, "postgres") == "dumb-init"
