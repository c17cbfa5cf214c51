from pathlib import Path

import pytest

from engine import ROOT
from engine.target import Target
from engine.target.local_paths import with_absolute_paths

REMOTE = {"process": {"pid_file": "there.pid"}}
SERVICE = Target.from_dict(
    {
        "name": "web",
        "connection": {
            "ca": "certs/ca.pem",
            "certificate": "/etc/a.pem",
            "password": "file:secret",
            "path": "/a",
        },
        "nodes": [
            {"name": "a", "address": "127.0.0.1:1", "driver": {"process": {"pid_file": "a.pid"}}},
            {"name": "b", "address": "127.0.0.1:2", "driver": {"ssh": {"key": "~/key", "local": REMOTE}}},
        ],
    }
)


def test_relative_paths_of_this_host_become_absolute(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    service = with_absolute_paths(SERVICE)
    assert service.nodes[0].control_params == {"pid_file": f"{tmp_path}/a.pid"}
    assert service.nodes[1].control_params == {"key": "~/key", "local": REMOTE}
    assert service.to_dict()["connection"] == {
        "ca": f"{tmp_path}/certs/ca.pem",
        "certificate": "/etc/a.pem",
        "password": f"file:{tmp_path}/secret",
        "path": "/a",
    }


def test_in_the_checkout_paths_stay_as_written(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)
    assert with_absolute_paths(SERVICE) is SERVICE


def test_the_authorities_of_the_system_are_not_a_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    service = Target.from_dict({"name": "db", "nodes": [{"address": "db:1"}], "connection": {"ca": "system"}})
    assert with_absolute_paths(service).connection.ca == "system"
