"""The engine of a laptop is found by Docker's context, or at the socket of its maker."""

import hashlib
import json
import socket
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from engine.drivers.docker import addresses, engine, limits
from engine.errors import Refused


@pytest.fixture
def home(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:  # the path of a socket must be short
        for name in ("DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG"):
            monkeypatch.delenv(name, raising=False)
        monkeypatch.setenv("HOME", folder)
        monkeypatch.setenv("XDG_RUNTIME_DIR", f"{folder}/run")
        monkeypatch.setattr(addresses, "USUAL", f"unix://{folder}/usual.sock")
        yield Path(folder)


def add_context(home: Path, name: str, host: str) -> Path:
    """As `docker context create` writes it. Returns the folder for its certificates."""
    digest = hashlib.sha256(name.encode()).hexdigest()
    (folder := home / ".docker/contexts/meta" / digest).mkdir(parents=True)
    endpoints = {"docker": {"Host": host, "SkipTLSVerify": False}}
    (folder / "meta.json").write_text(json.dumps({"Name": name, "Metadata": {}, "Endpoints": endpoints}))
    return home / ".docker/contexts/tls" / digest / "docker"


def listening(path: Path) -> socket.socket:
    path.parent.mkdir(parents=True, exist_ok=True)
    return socket.create_server(str(path), family=socket.AF_UNIX)


def test_the_variables_and_the_current_context_count_in_dockers_order(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    add_context(home, "colima", "unix:///colima.sock")
    add_context(home, "lab", "tcp://lab.test:2375")
    (home / ".docker/config.json").write_text('{"currentContext": "colima"}')
    assert engine.usual_engine() == "unix:///colima.sock"
    monkeypatch.setenv("DOCKER_CONTEXT", "lab")
    assert engine.usual_engine() == "tcp://lab.test:2375"
    monkeypatch.setenv("DOCKER_HOST", "unix:///own.sock")
    assert engine.usual_engine() == "unix:///own.sock"


@pytest.mark.parametrize("text", ["", "[1]", '{"currentContext": 7}', "\ufeff{}"])
def test_settings_without_a_context_leave_the_usual_socket(home: Path, text: str) -> None:
    (home / ".docker").mkdir()
    (home / ".docker/config.json").write_text(text)
    assert addresses.Engine().resolve_context().context == ""


def test_the_certificates_of_a_context_go_to_its_address_alone(home: Path) -> None:
    (files := add_context(home, "lab", "tcp://lab.test:2376")).mkdir(parents=True)
    for name in ("ca", "cert", "key"):
        (files / f"{name}.pem").touch()
    assert engine._connection_arguments("tcp://lab.test:2376")["tls"].cert == (
        str(files / "cert.pem"),
        str(files / "key.pem"),
    )
    assert not engine._connection_arguments("tcp://other.test:2376")["tls"]


@pytest.mark.parametrize(
    "path",
    ["run/podman/podman.sock", "run/docker.sock", ".colima/default/docker.sock", ".orbstack/run/docker.sock"],
)
def test_another_socket_is_taken_only_while_the_usual_one_does_not_listen(home: Path, path: str) -> None:
    listening(home / ".docker/run/docker.sock").close()  # of a Docker Desktop that has ended
    with ExitStack() as sockets:
        sockets.enter_context(listening(home / path))
        assert engine.usual_engine() == f"unix://{home / path}"
        sockets.enter_context(listening(home / "usual.sock"))
        assert engine.usual_engine() == addresses.USUAL


def test_podman_of_macos_is_found_although_no_temporary_folder_is_writable(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TMPDIR", f"{home}/")
    monkeypatch.setattr(tempfile, "tempdir", None)
    monkeypatch.setattr(tempfile, "_candidate_tempdir_list", list)
    with listening(path := home / "podman/podman-machine-default-api.sock"):
        assert engine.usual_engine() == f"unix://{path}"


def test_a_socket_that_the_user_may_not_open_has_its_own_remedy(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(engine.shutil, "which", lambda name: f"/usr/bin/{name}")
    error = str(
        engine._build_unreachable_error(engine.USUAL, OSError("PermissionError(13, 'Permission denied')"))
    )
    assert "Add this user to the group docker" in error
    assert "start podman.socket" in error
    assert "Start it" not in error


def test_podman_limits_the_processor_although_it_denies_that(monkeypatch: pytest.MonkeyPatch) -> None:
    info = {"CpuCfsQuota": False, "MemoryLimit": True, "CgroupVersion": "2"}
    monkeypatch.setattr(engine, "cached_info", lambda url: (info, ""))
    limits.check_controllers("unix:///podman.sock", {}, 0.5, 1 << 30)
    info["CgroupVersion"] = "1"
    limits.check_controllers("unix:///podman.sock", {"cpu": {}}, 0.5, None)
    with pytest.raises(Refused, match="no control group for computing time"):
        limits.check_controllers("unix:///podman.sock", {}, 0.5, None)
