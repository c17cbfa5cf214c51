"""A former leader stays down for as long as a follower may have replaced it unseen."""

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

import pytest
import redis

from engine import undo
from engine.errors import Refused
from engine.faults import other_nodes
from engine.faults.restart import Restart
from engine.host import processes
from engine.host.network import ports
from engine.target import Target
from engine.undo import store
from tests.support.databases.logins import started
from tests.support.faults.injections import injected, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.hosts.sshd import Sshd
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems


@dataclass
class Pair:
    """A Redis primary, `old`, and its replica, `new`."""

    ports: dict[str, int]
    folder: Path

    def command(self, name: str) -> list[str]:
        return ["redis-server", str(self.folder / name / "redis.conf")]

    def service(self, sshd: Sshd | None = None, host: str = "127.0.0.1", **process: str) -> Target:
        nodes = []
        for name, port in self.ports.items():
            local = {"process": {"port": port, **(process if name == "old" else {})}}
            driver = {"ssh": sshd.driver(local=local)} if sshd else local
            nodes.append({"name": name, "address": f"{host}:{port}", "driver": driver})
        return Target.from_dict({"name": "cache", "kind": "redis", "nodes": nodes})

    def ask(self, name: str, command: str) -> list:
        with redis.Redis(port=self.ports[name], decode_responses=True) as client:
            return client.execute_command(*command.split())

    def role(self, name: str) -> str:
        return self.ask(name, "ROLE")[0] if processes.listeners(self.ports[name]) else "down"

    def send(self, name: str, number: signal.Signals) -> None:
        for pid in processes.listeners(self.ports[name]):
            with suppress(ProcessLookupError):
                os.kill(pid, number)


@pytest.fixture
def pair(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Pair]:
    pair = Pair(dict(zip(("old", "new"), ports.choose(2), strict=True)), tmp_path)
    with ExitStack() as stack:
        for name, more in (("old", ""), ("new", f"replicaof 127.0.0.1 {pair.ports['old']}")):
            (home := tmp_path / name).mkdir()
            (home / "redis.conf").write_text(
                f"port {pair.ports[name]}\ndir {home}\nrepl-diskless-sync-delay 0\n{more}\n"
            )
            stack.enter_context(started(pair.command(name), pair.ports[name]))
            stack.callback(pair.send, name, signal.SIGKILL)
        until(lambda: pair.ask("old", "ROLE")[2])
        yield pair


@pytest.fixture
def sshd(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Sshd]:
    sshd = Sshd(tmp_path_factory.mktemp("sshd"))
    yield sshd
    end_warden(sshd.home / "state")
    sshd.stop()


@pytest.mark.parametrize("way", ["process", "restart_command", "ssh"])
def test_a_leader_stays_down_until_its_silent_follower_answers(pair, state, way, request):
    process = {"restart_command": " ".join(pair.command("old"))} if way == "restart_command" else {}
    service = pair.service(request.getfixturevalue("sshd") if way == "ssh" else None, **process)
    kill = injected(state, service, "old", "kill")
    pair.ask("new", "REPLICAOF NO ONE")
    pair.send("new", signal.SIGSTOP)
    healed = kill.try_roll_back()
    assert (healed.state, pair.role("old")) == ("stuck", "down")
    assert "new does not answer" in healed.text
    pair.send("new", signal.SIGCONT)
    kill.roll_back()
    assert (pair.role("old"), pair.role("new")) == ("slave", "master")


def test_a_leader_that_is_started_by_hand_ends_the_rollback(pair, state):
    kill = injected(state, pair.service(), "old", "kill")
    pair.send("new", signal.SIGKILL)
    until(lambda: not processes.listeners(pair.ports["new"]))
    assert kill.try_roll_back().state == "stuck"
    with started(pair.command("old"), pair.ports["old"]):
        kill.roll_back()


def test_a_host_that_lost_contact_leaves_its_leader_down_and_starts_its_follower(pair, state, sshd):
    service, far = pair.service(sshd), sshd.home / "state"

    def lose_contact(id: str) -> undo.UndoRecord:
        """Ends the lease on the host, and waits for the rollback by its own warden."""

        def outcome() -> undo.UndoRecord | None:
            store.write_lease(far, id, -1)
            record = undo.record_of(far, id)
            return record if record and record.state in ("clean", "stuck") else None

        return until(outcome)

    follower = injected(state, service, "new", "kill")
    assert lose_contact(follower.record.id).state == "clean"
    follower.roll_back()
    until(lambda: pair.ask("old", "ROLE")[2])

    leader = injected(state, service, "old", "kill")
    pair.ask("new", "REPLICAOF NO ONE")
    there = lose_contact(leader.record.id)
    assert (there.state, pair.role("old")) == ("stuck", "down")
    assert "lost contact" in there.text
    leader.roll_back()
    assert pair.role("old") == "slave"


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_follower_that_chaosboard_keeps_down_raises_no_doubt(pair, state, fault):
    service = pair.service(host="localhost")
    leader = injected(state, service, "old", "kill")
    follower = injected(state, service, "new", fault)
    leader.roll_back()
    follower.roll_back()
    assert (pair.role("old"), pair.role("new")) == ("master", "slave")


def test_a_follower_that_chaosboard_killed_after_its_promotion_raises_doubt(pair, state):
    leader = injected(state, pair.service(), "old", "kill")
    pair.ask("new", "REPLICAOF NO ONE")
    pair.ask("new", "CONFIG REWRITE")
    successor = injected(state, pair.service(), "new", "kill")
    assert (leader.try_roll_back().state, pair.role("old")) == ("stuck", "down")
    successor.roll_back()
    leader.roll_back()
    assert (pair.role("old"), pair.role("new")) == ("slave", "master")


def test_all_nodes_can_restart_at_once(pair, state):
    service = pair.service()
    leader, follower = (
        undo.prepare(
            state, "r", "f0", "restart", Restart(), node, 60, peers=other_nodes(service, [node.name])
        )
        for node in service.nodes
    )
    pair.send("new", signal.SIGKILL)  # as its own injection does at the same time
    undo.inject(state, leader)
    until(lambda: pair.role("old") == "master")
    assert [undo.heal(state, record.id).state for record in (follower, leader)] == ["clean", "clean"]


def test_a_leader_whose_replica_cannot_be_asked_is_not_ended(pair, state):
    pair.ask("new", "CONFIG SET requirepass other")
    alone = Target.from_dict(
        {"name": "cache", "kind": "redis", "nodes": [pair.service().node("old").to_dict()]}
    )
    with pytest.raises(Refused, match="1 standby can't be checked"):
        prepared(state, alone, "old", "kill")
