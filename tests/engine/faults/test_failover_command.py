"""A failover command counts only if it succeeds, and another server takes the writes."""

import json
import time
from contextlib import suppress
from dataclasses import replace
from itertools import chain, cycle, repeat

import psutil
import pytest

from engine import faults
from engine.errors import Refused, Unreachable
from engine.faults.shared import failover_proof
from engine.host.commands import Running
from engine.parameters import build
from engine.target import Node, Target
from engine.target.capabilities import Server
from tests.support.harness.deadline import until

NODE = Node("db", "127.0.0.1:1", kind="postgres")
BEFORE = Server("10.0.0.1:5432", "started in May", 9000.0, takes_writes=True)
RESTARTED = replace(BEFORE, id="started now", uptime=2.0)
OTHER = replace(BEFORE, id="started in June")


class Answering:
    """A driver whose address gives these answers in turn."""

    def __init__(self, answers):
        self._answers = iter(answers)

    def identify(self, node):
        if isinstance(answer := next(self._answers), Exception):
            raise answer
        return answer


@pytest.mark.parametrize(
    ("after", "has_happened", "words"),
    [
        pytest.param(BEFORE, False, "did not change the server", id="nothing"),
        pytest.param(RESTARTED, False, "only restarted", id="a restart"),
        pytest.param(replace(RESTARTED, id=BEFORE.id), False, "only restarted", id="a restart of MySQL"),
        pytest.param(replace(OTHER, takes_writes=False), False, "without a server that", id="a standby"),
        pytest.param(Unreachable("It is down."), False, "without an answer", id="an outage"),
        pytest.param(OTHER, True, "another server", id="a running standby behind a proxy"),
        pytest.param(replace(RESTARTED, place="10.0.1.1:5432"), True, "another server", id="RDS"),
        pytest.param(replace(RESTARTED, keeps_place=True), False, "look the same", id="Cloud SQL"),
        pytest.param(replace(BEFORE, keeps_place=True), False, "did not change", id="idle Cloud SQL"),
    ],
)
def test_only_another_writable_server_proves_a_failover(after, has_happened, words):
    captured = json.loads(json.dumps(failover_proof.capture(Answering(repeat(BEFORE)), [NODE])))
    captured["asked_at"] -= 60
    change = failover_proof.change_since(Answering([after]), [NODE], captured)
    assert change.has_happened is has_happened
    assert words in change.text


@pytest.mark.parametrize(
    ("answers", "why"),
    [([replace(BEFORE, takes_writes=False)], "takes no writes"), ([BEFORE, OTHER], "Several servers")],
)
def test_an_address_at_which_a_change_proves_nothing_is_refused(answers, why):
    with pytest.raises(Refused, match=why):
        failover_proof.capture(Answering(cycle(answers)), [NODE])


@pytest.fixture
def inject(tmp_path, monkeypatch):
    """Runs a script as the command, while the server changes. Returns a function that measures the effect."""
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    driver, started = Answering(chain(repeat(BEFORE, failover_proof.READINGS), repeat(OTHER))), []

    def start(script, **parameters):
        given = {"command": ["sh", "-c", script], "cwd": str(tmp_path), **parameters}
        started.append(fault := build(faults.find_fault_class("failover-command"), given))
        fault.inject(driver, NODE, captured := fault.capture_among(driver, NODE, ()), "mark", 0.0)
        return lambda: fault.effect(driver, NODE, captured, "mark")

    yield start
    for fault in started:
        fault.heal(driver, NODE, {}, "mark")


def test_a_failed_command_is_no_test_and_its_last_line_keeps_no_secret(inject):
    effect = inject("echo denied for $API_TOKEN; exit 3", env={"API_TOKEN": "not-for-the-report"})
    until(lambda: effect().ended)
    assert (effect().enough, effect().text) == (False, "sh ended with exit status 3: `denied for [secret]`")


def is_running(pid):
    with suppress(psutil.NoSuchProcess):
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    return False


def test_a_command_that_hangs_ends_at_its_limit_with_its_children(inject, tmp_path):
    file = tmp_path / "child"
    effect = inject("sleep 600 & echo $! > child; wait", within="1s")
    until(lambda: effect().ended)
    assert (effect().enough, effect().text) == (False, "sh did not return within 1 s")
    pids = [int(pid) for pid in file.read_text(encoding="utf-8").split()] if file.exists() else []
    until(lambda: not any(map(is_running, pids)))


def test_the_fault_waits_for_a_command_that_outlasts_the_failover(inject, tmp_path):
    effect = inject("until [ -e go ]; do sleep 0.05; done")
    assert not effect().enough
    (tmp_path / "go").touch()
    until(lambda: effect().enough)


def test_a_missing_program_is_refused_before_the_run():
    fault = build(faults.find_fault_class("failover-command"), {"command": "no-such-cloud fail-over"})
    with pytest.raises(Refused, match="no such program"):
        fault.rehearse(Target("db", (NODE,), kind="postgres"))


def test_the_custom_command_points_to_the_failover_command():
    assert "use “Failover command”" in faults.find_fault_class("exec").why_not_available(NODE)


def test_the_last_line_is_quoted_also_if_it_is_read_after_the_command_has_ended(inject, monkeypatch):
    read = Running._collect_output

    def read_late(running):
        running._process.wait()
        time.sleep(0.2)  # lets the fault see the exit before the output is read
        read(running)

    monkeypatch.setattr(Running, "_collect_output", read_late)
    monkeypatch.setattr("engine.host.commands.READ_TIMEOUT", 60)
    effect = inject("echo denied; exit 3")
    assert until(lambda: (seen := effect()).ended and seen.text) == "sh ended with exit status 3: `denied`"
