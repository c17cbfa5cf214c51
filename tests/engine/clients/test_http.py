"""The HTTP client with real key-value services: a correct one, and two that do not share their values."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest

from engine import ROOT
from engine.host import ports
from engine.verdict import Verdict
from tests.engine.workloads.test_workloads import assert_whole, judged, recorded
from tests.support.deadline import until
from tests.support.run_processes import target

pytestmark = pytest.mark.systems

CLIENT = {"read": "GET /kv/{key}", "write": "PUT /kv/{key}", "remove": "DELETE /kv/{key}"}


@pytest.fixture(scope="module")
def services() -> Iterator[list[str]]:
    """The addresses of two services that do not share their values."""
    addresses = [f"127.0.0.1:{port}" for port in ports.choose(2)]
    command = [sys.executable, "-m", "engine.lab.serving.http", "127.0.0.1"]
    running = [
        subprocess.Popen([*command, address.rpartition(":")[2], address], cwd=ROOT) for address in addresses
    ]
    try:
        until(lambda: all(map(well, addresses)))
        yield addresses
    finally:
        for process in running:
            process.kill()
            process.wait()


def well(address: str) -> bool:
    try:
        return (
            httpx.get(f"http://{address}/health", timeout=1.0, trust_env=False, verify=False).status_code
            == 200
        )
    except httpx.HTTPError:
        return False


@pytest.mark.parametrize("name", ["register", "kv"])
async def test_a_service_that_keeps_its_values_holds(name: str, tmp_path: Path, services: list[str]) -> None:
    history = await recorded(tmp_path, name, target("http", services[0]), client=CLIENT)
    assert_whole(name, history)


@pytest.mark.parametrize("name", ["register", "kv"])
async def test_two_services_that_forget_each_others_values_are_told(
    name: str, tmp_path: Path, services: list[str]
) -> None:
    many: dict[str, Any] = {"placement": "rotate", "keys": 2, "client": CLIENT}
    history = await recorded(tmp_path, name, target("http", *services), **many)
    assert judged(name, history)["linearizable"] is Verdict.VIOLATED
