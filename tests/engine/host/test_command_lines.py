"""Programs that write a title over their command line are started again as they were, or refused before any harm."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from engine.errors import Refused
from engine.host.network import ports
from engine.host.restarting import respawn
from engine.host.restarting.command_lines import read_original_command
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems


@pytest.fixture
def port() -> int:
    return ports.choose(1)[0]


@pytest.fixture
def nginx(tmp_path: Path, port: int) -> Iterator[int]:
    """The master of an nginx that went to the background, as a service script starts it."""
    server = f"server {{ listen 127.0.0.1:{port}; location / {{ return 200; }} }}"
    lines = [f"pid {tmp_path}/nginx.pid; error_log {tmp_path}/error.log; events {{}}"]
    (tmp_path / "nginx.conf").write_text("\n".join([*lines, f"http {{ access_log off; {server} }}"]))
    subprocess.run(["nginx", "-p", str(tmp_path), "-c", "nginx.conf"], check=True)
    until(lambda: (tmp_path / "nginx.pid").read_text().strip())
    master = int((tmp_path / "nginx.pid").read_text())
    until(lambda: psutil.Process(master).cmdline()[0] == "nginx:")  # its title
    yield master
    os.kill(int((tmp_path / "nginx.pid").read_text()), signal.SIGTERM)  # which ends its workers, too


def test_nginx_is_started_again_with_its_own_arguments(nginx: int, tmp_path: Path) -> None:
    how = respawn.capture(nginx)
    assert how["argv"] == ["nginx", "-p", str(tmp_path), "-c", "nginx.conf"]
    family = [nginx, *(child.pid for child in psutil.Process(nginx).children())]
    for pid in family:
        os.kill(pid, signal.SIGKILL)
    until(lambda: not any(map(psutil.pid_exists, family)))
    respawn.start(how)
    until(lambda: int((tmp_path / "nginx.pid").read_text() or nginx) != nginx)
    again = int((tmp_path / "nginx.pid").read_text())
    until(lambda: read_original_command(again) == (how["argv"], how["environ"]))


@pytest.fixture
def redis(request: pytest.FixtureRequest, tmp_path: Path, port: int) -> Iterator[int]:
    """With a configuration file, with arguments alone, or with such that keep it from telling them."""
    (tmp_path / "redis.conf").write_text(f'port {port}\nsave ""\ndir {tmp_path}\n')
    options = ["--port", str(port), "--save", "", "--maxmemory", "100mb"]
    arguments = {
        "file": [str(tmp_path / "redis.conf")],
        "arguments": options,
        "silent": [*options, "--rename-command", "CONFIG", ""],
    }
    with subprocess.Popen(["redis-server", *arguments[request.param]], stdout=subprocess.DEVNULL) as server:
        try:
            until(lambda: f":{port}" in " ".join(psutil.Process(server.pid).cmdline()))  # its title
            yield server.pid
        finally:
            server.kill()


@pytest.mark.parametrize("redis", ["file"], indirect=True)
def test_redis_is_started_again_with_its_configuration(redis: int, tmp_path: Path) -> None:
    assert read_original_command(redis).argv[:2] == ["redis-server", str(tmp_path / "redis.conf")]


@pytest.mark.parametrize("redis", ["arguments"], indirect=True)
def test_redis_without_a_configuration_tells_its_options(redis: int) -> None:
    argv = read_original_command(redis).argv
    assert argv[0] == "redis-server"
    assert argv[argv.index("--maxmemory") + 1] == str(100 << 20)
    assert argv[argv.index("--save") + 1] == ""


@pytest.mark.parametrize("redis", ["silent"], indirect=True)
def test_what_nobody_tells_any_more_is_refused_and_can_be_said(redis: int) -> None:
    with pytest.raises(Refused, match="restart_command"):
        respawn.capture(redis)
    assert respawn.capture(redis, ["redis-server", "--port", "1"])["argv"] == ["redis-server", "--port", "1"]


def test_an_intact_command_line_is_taken_as_it_is() -> None:
    with subprocess.Popen(
        [sys.executable, "-c", "input()", "a b"], stdin=subprocess.PIPE, env={"A": "b c"}
    ) as server:
        until(lambda: read_original_command(server.pid).argv[-1:] == ["a b"])
        assert read_original_command(server.pid).environ["A"] == "b c"
