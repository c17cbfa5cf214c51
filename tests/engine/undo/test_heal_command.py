"""`heal` and `halt` name each fault that they leave behind."""

import json
import os

import pytest

from engine import undo
from engine.__main__ import main
from engine.drivers.memory import Memory
from engine.faults.kill import Kill
from engine.target import Node
from tests.support.faults.injections import state as state


def kill(state, name, seconds=600):
    node = Node(name, f"{name}.test:1", control="memory")
    return undo.inject(state, undo.prepare(state, "cli-a", "f0", "kill", Kill(), node, seconds, lease=15))


@pytest.fixture
def command(state, capsys, monkeypatch):
    monkeypatch.setattr("engine.state.keep_private", lambda root: None)  # it sets this process's umask
    return lambda *words: (main([*words, "--state", str(state)]), "".join(capsys.readouterr()))


def test_the_fault_of_an_active_run_is_named_with_the_way_to_end_it(state, command):
    kill(state, "held")
    status, printed = command("heal")
    assert (status, Memory().look("held")) == (1, {"down": True})
    assert "kill held (SIGKILL): Active, run cli-a" in printed
    assert "heal --all" in printed
    assert command("heal", "--all")[0] == 0
    assert command("heal") == (0, "No active faults.\n")


def test_a_fault_that_stays_counts_beside_those_that_were_rolled_back(state, command):
    kill(state, "held")
    kill(state, "expired", 0)
    assert "1 of 2 faults rolled back." in command("heal")[1]


def test_json_lists_a_fault_that_stays(state, command):
    kill(state, "held")
    assert [each["state"] for each in json.loads(command("heal", "--json")[1])] == ["active"]


@pytest.mark.parametrize("words", [["heal"], ["heal", "--all", "--json"], ["halt", "--reason", "test"]])
def test_a_fault_with_a_damaged_record_is_named(state, command, words):
    file = undo.folder(state) / f"{kill(state, 'held').id}.json"
    file.write_text('{"id": ')
    status, printed = command(*words)
    assert (status, str(file) in printed) == (1, True)


def test_the_state_directory_of_another_user_is_not_taken_for_empty(state, command, monkeypatch):
    def deny(path):
        raise PermissionError(13, "Permission denied", str(path))

    kill(state, "held")
    with monkeypatch.context() as patch:  # root could read it whatever its mode
        patch.setattr(os, "scandir", deny)
        patch.setattr(os, "listdir", deny)
        status, printed = command("heal")
    assert (status, "Permission denied" in printed) == (3, True)
