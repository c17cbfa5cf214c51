"""A deployment without the supervisor: its files start the parts that there are, and the parts make a whole."""

import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest
import yaml

from chaosboard import ports, processes
from chaosboard.supervisor import links, parts
from engine import ROOT
from engine import state as files
from engine.lab.health import healthy
from tests.support.dashboard.deployment import Deployment
from tests.support.databases.postgres import empty_database
from tests.support.databases.valkey import Server
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.root import needs_root

DEPLOY = ROOT / "deploy"
PARTS = {part.name for part in (*parts.board(Path(), "", 0), links.part(Path()))}


def manifests() -> list[dict[str, Any]]:
    return list(yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text()))


def in_units() -> list[list[str]]:
    units = "\n".join(path.read_text() for path in (DEPLOY / "systemd").glob("*.service"))
    return [shlex.split(line) for line in re.findall(r"^ExecStart=\S+/python manage\.py (.*)$", units, re.M)]


def in_compose() -> list[list[str]]:
    services = yaml.safe_load((DEPLOY / "compose.yaml").read_text())["services"].values()
    return [service["command"] for service in services if service["image"] == "chaosboard"]


def in_kubernetes() -> list[list[str]]:
    (pod,) = [m["spec"]["template"]["spec"] for m in manifests() if m["kind"] == "StatefulSet"]
    return [container["args"] for container in pod["containers"]]


@pytest.mark.parametrize("commands", [in_units, in_compose, in_kubernetes])
def test_each_way_to_deploy_runs_every_part(commands: Any) -> None:
    run = {command[1] for command in commands() if command[0] == "part"}
    assert run == PARTS


@pytest.fixture
def deployment(tmp_path: Path) -> Iterator[Deployment]:
    redis = Server()
    redis.start()
    with empty_database() as database:
        deployment = Deployment(tmp_path, database, redis.url)
        try:
            yield deployment
        finally:
            processes.stop(processes.marked(deployment.state))
            redis.kill()


@pytest.mark.systems
def test_the_parts_make_a_whole_without_the_supervisor(deployment: Deployment) -> None:
    assert deployment.manage("migrate", "--noinput").returncode == 0
    webs = [str(port) for port in ports.choose(2)]
    for name in sorted(PARTS - {"web"}):
        deployment.start(name)
    first, _second = (deployment.start("web", "--port", port) for port in webs)

    def ready(port: str) -> bool:
        return healthy(f"http://127.0.0.1:{port}/readyz", DEADLINE)

    until(lambda: all(map(ready, webs)))
    marked = {processes.part(process) for process in processes.marked(deployment.state)}
    assert marked >= PARTS, "faults must not hit a part"

    files.write(deployment.state / "histories" / "1", "uploaded to this host")
    other = Deployment(
        deployment.logs / "other", deployment.environ["DATABASE_URL"], deployment.environ["REDIS_URL"]
    )
    ask = "sites.ask(*sites.others(), uploads.read, 'histories/1', 0, seconds=50)"
    other.run(f"from apps import sites, uploads; assert b'to this host' in {ask}")

    supervisor = subprocess.run(
        [sys.executable, "-m", "chaosboard.supervisor", "--port", str(ports.choose(1)[0])],
        cwd=ROOT,
        env=deployment.environ,
        capture_output=True,
        text=True,
    )
    assert supervisor.returncode == 1
    assert "already running" in supervisor.stderr

    psutil.Process(first.pid).kill()
    first.wait()
    until(lambda: ready(webs[1]))  # a part that has stalled counts as missing for a moment


@needs_root
@pytest.mark.systems
def test_the_documented_steps_lead_to_a_board_behind_tls() -> None:
    """`make upgrade` goes on with an upgrade, a second host and a restore, which take five minutes more."""
    done = subprocess.run(
        [sys.executable, "-m", "tests.deployment", "--one-host"], cwd=ROOT, capture_output=True, text=True
    )
    assert done.stdout.endswith("ready behind TLS\n"), done.stdout + done.stderr


def test_a_part_without_redis_is_refused_in_words(tmp_path: Path) -> None:
    refused = Deployment(tmp_path, f"sqlite:///{tmp_path}/db", "").manage("part", "web")
    assert refused.returncode == 1
    assert refused.stderr.startswith("CommandError: REDIS_URL is not set.")
