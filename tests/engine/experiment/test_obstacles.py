"""What a page learns before a run: whether a fault will work, and the one remedy if not."""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from engine import faults
from engine.errors import Fix
from engine.experiment import preflight
from engine.host import processes
from engine.host.network import ports
from engine.host.restarting import kernel_attributes
from engine.target import Node, Target
from tests.support.harness.deadline import until

JARGON = re.compile(r"netem|upstream|switch|\blab\b|\blink\b|disturb|CAP_NET|\b(of|on|in) it\.")


@pytest.fixture(autouse=True)
def without_root(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.setattr(kernel_attributes, "has_capability", lambda capability: False)


def service(name: str, port: int, *depends_on: str) -> Target:
    node = Node(f"{name}1", f"127.0.0.1:{port}", "", "process", {"port": port})
    return Target(name, (node,), depends_on=depends_on)


@contextmanager
def shop(folder: Path, prefix: str = "") -> Iterator[Target]:
    (port,) = ports.choose(1)
    command = [*shlex.split(prefix), sys.executable, "-m", "http.server", str(port), "--bind", "127.0.0.1"]
    with subprocess.Popen(command, cwd=folder) as process:
        try:
            until(lambda: processes.listeners(port))
            yield service("shop", port, "db")
        finally:
            process.terminate()


@pytest.mark.parametrize("fault", ["latency", "partition"])
def test_a_service_without_callers_needs_root(
    fault: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    found = preflight.find(fault, {}, service("db", 1))
    assert (found.message, found.remedy) == ("Network faults need root.", "Run chaosboard as root.")
    assert (found.fix.kind, found.fix.command.split()[0]) == ("root", "sudo")
    assert f"CHAOSBOARD_STATE={tmp_path}" in shlex.split(found.fix.command)


@pytest.mark.systems
def test_after_the_offered_command_the_calls_can_be_delayed(tmp_path: Path) -> None:
    db = service("db", *ports.choose(1))
    with shop(tmp_path) as caller:
        worker = replace(caller, name="mailer", kind="worker")
        fix = preflight.find("latency", {}, db, [worker, caller]).fix
        assert (fix.kind, fix.service, fix.to) == ("exec", "shop", "db")
        assert preflight.find("latency", {"to": "db"}, caller, [db]).fix == fix
    with shop(tmp_path, fix.command) as caller:
        assert preflight.find("latency", {}, db, [caller]).fix == Fix("calls", service="shop", to="db")
        assert preflight.find("latency", {"to": "db"}, caller, [db]) is None


@pytest.mark.parametrize("fault", ["kill", "partition"])
def test_a_node_with_only_an_address_needs_a_driver(fault: str) -> None:
    found = preflight.find(fault, {}, Target("db", (Node("db1", "127.0.0.1:1"),)))
    assert found.fix == Fix("driver", service="db")


@pytest.mark.parametrize(
    "node", [service("db", 1).nodes[0], Node("db1", "127.0.0.1:1")], ids=["process", "address"]
)
def test_each_unavailable_fault_says_why_in_plain_words(node: Node) -> None:
    reasons = {fault.why_not_available(node) for _, fault in faults.REGISTRY}
    assert [why for why in reasons if JARGON.search(why) or len(why) > 140] == []
    assert ("This fault works only on Kubernetes pods." in reasons) is bool(node.control)
