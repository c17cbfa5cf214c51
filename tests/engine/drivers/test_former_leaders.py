"""A leader that was replaced while it was down never comes back as a second one, unless a manager demotes it."""

import signal
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from engine.errors import Refused
from engine.host import local_servers, processes
from engine.lab import rights
from engine.lab.cluster import Cluster
from engine.stores.mysql.mariadb.lab import Mariadb, _ask
from engine.stores.postgres.local_server import Server
from engine.target import Target
from tests.support.databases.postgres import Pair, running_pair
from tests.support.databases.systems import passable, running
from tests.support.faults.injections import injected, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems


@pytest.fixture
def pair() -> Iterator[Pair]:
    with running_pair() as pair:
        yield pair
        for name in pair.addresses:  # those that chaosboard started are not in the pid files of the lab
            if pid := local_servers.find_pid(pair.data(name)):
                processes.send(processes.identity(pid), signal.SIGQUIT)


@pytest.mark.parametrize("seen_by", ["login", "files"])
def test_a_postgres_primary_stays_down_after_a_promotion(
    pair: Pair, state: Path, seen_by: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader, other = pair.roles()
    target = pair.target
    if seen_by == "files":
        target = Target.from_dict({"name": "one", "nodes": [target.node(leader).to_dict()]})
    else:
        monkeypatch.setattr(
            Server, "find_relatives", lambda data: []
        )  # as if the standby were on another host
    kill = injected(state, target, leader, "kill")
    pair.order(other, "SELECT pg_promote()")
    healed = kill.try_roll_back()
    assert (healed.state, "would be a second primary" in healed.text) == ("stuck", True)
    assert not local_servers.find_pid(pair.data(leader))
    (pair.data(leader) / "standby.signal").touch()
    kill.roll_back()
    until(lambda: pair.ask(leader, "SELECT pg_is_in_recovery()"))


@pytest.mark.parametrize(("is_listed", "why"), [(True, "does not answer"), (False, "was promoted")])
def test_a_postgres_primary_stays_down_while_its_promoted_standby_is_down(
    pair: Pair, state: Path, is_listed: bool, why: str
) -> None:
    leader, other = pair.roles()
    target = pair.target if is_listed else replace(pair.target, nodes=(pair.target.node(leader),))
    kill = injected(state, target, leader, "kill")
    pair.order(other, "SELECT pg_promote()")
    processes.send(processes.identity(local_servers.find_pid(pair.data(other))), signal.SIGQUIT)
    until(lambda: not local_servers.find_pid(pair.data(other)))
    healed = kill.try_roll_back()
    assert (healed.state, why in healed.text) == ("stuck", True)
    assert not local_servers.find_pid(pair.data(leader))


def test_a_primary_whose_standby_cannot_be_checked_is_not_ended(
    pair: Pair, state: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    leader, _ = pair.roles()
    monkeypatch.setattr(Server, "find_relatives", lambda data: [])
    alone = replace(pair.target, nodes=(pair.target.node(leader),))
    with pytest.raises(Refused, match="second primary: 1 standby can't be checked"):
        prepared(state, alone, leader, "kill")
    injected(state, pair.target, leader, "kill").roll_back()
    assert pair.roles()[0] == leader


@pytest.fixture
def mariadb(tmp_path: Path) -> Iterator[Cluster]:
    yield from running(Mariadb(nodes=2), passable(tmp_path) / "mariadb")


def test_a_mariadb_primary_comes_back_read_only_after_a_promotion(mariadb: Cluster, state: Path) -> None:
    old, new = mariadb.nodes[:2]
    kill = injected(state, Target.from_dict(mariadb.document()), old.name, "kill")
    _ask(new, "STOP SLAVE; SET GLOBAL read_only = 0")
    kill.roll_back()
    assert until(lambda: _ask(old, "SELECT @@read_only")).split()[-1] in ("1", "ON")


def test_a_server_below_pg_autoctl_is_left_to_it_and_not_kept_down(pair: Pair, state: Path) -> None:
    """The manager is recognized by the name of the server's parent, so a shell of that name stands for it."""
    _, standby = pair.roles()
    server = psutil.Process(local_servers.find_pid(pair.data(standby)))
    argv = server.cmdline()
    server.send_signal(signal.SIGINT)
    until(lambda: not local_servers.find_pid(pair.data(standby)))
    (pair.folder / "pg_autoctl").symlink_to("/bin/sh")
    command = [str(pair.folder / "pg_autoctl"), "-c", '"$@"; read line', "-", *argv]
    parent = subprocess.Popen(rights.without_root(command), stdin=subprocess.PIPE, cwd="/")
    try:
        until(lambda: pair.streams(standby))
        with pytest.raises(Refused, match="Leave out keep_down"):
            prepared(state, pair.target, standby, "kill", keep_down=True)
        healed = injected(state, pair.target, standby, "kill").try_roll_back()
    finally:
        parent.kill()
        parent.wait()
    assert (healed.state, "pg_auto_failover has not started it" in healed.text) == ("stuck", True)
