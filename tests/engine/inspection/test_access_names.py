"""The names of SSH hosts, and of nodes that are named after their hosts."""

import os
import socket
import subprocess
import sys

import pytest

from engine.drivers.ssh.place import import_asyncssh
from engine.inspection import access
from engine.inspection.access import NodeAccess
from engine.target import Node, Target

ADDRESSES = {"db1": "198.51.100.1", "db2": "198.51.100.2", "db2.example.test": "198.51.100.2"}


@pytest.fixture
def ssh(tmp_path, monkeypatch):
    """The user's ~/.ssh, with a name server that knows ADDRESSES."""
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(
        "engine.host.sockets.address_owners.ips_of", lambda host: frozenset([ADDRESSES.get(host, host)])
    )
    monkeypatch.setattr(socket, "gethostbyaddr", lambda ip: ("db2.example.test", [], [ip]))
    (tmp_path / ".ssh").mkdir()
    return tmp_path / ".ssh"


@pytest.mark.parametrize(
    ("name", "config", "known", "host"),
    [
        ("pg-b", "", "", "198.51.100.2"),
        ("pg-b", "Host db1 db2\n", "", "db2"),
        ("pg-b", "Host west\nHostName 198.51.100.2\n", "", "west"),
        ("pg-b", "", "db2.example.test", "db2.example.test"),
        ("pg-b", "", "db2", "db2"),
        ("db1", "Host db1\n", "db1", "198.51.100.2"),  # the member has the name of another host
    ],
)
def test_a_host_gets_the_name_by_which_ssh_knows_its_address(ssh, name, config, known, host):
    (ssh / "config").write_text(config)
    key = import_asyncssh().generate_private_key("ssh-ed25519").export_public_key().decode()
    (ssh / "known_hosts").write_text(known and f"{known} {key}")
    service = Target("pg", (Node(name, "198.51.100.2:5432"), Node("here", "127.0.0.1:5432")), "postgres")
    assert access.ssh_hosts(service) == {name: host}


@pytest.mark.parametrize(
    ("nodes", "hosts", "named"),
    [
        (["pg1", "pg2"], ["db1.example.test", "db2"], ["db1", "db2"]),
        (["pg1", "pg2"], ["db1", "db1"], ["pg1", "pg2"]),
        (["pg1", "pg2"], ["db1", "<b>"], ["pg1", "pg2"]),
        (["east", "west"], ["db1", "db2"], ["east", "west"]),
    ],
)
def test_only_numbered_nodes_take_the_names_of_their_hosts(nodes, hosts, named):
    service = Target("pg", tuple(Node(name, f"198.51.100.{i}:5432") for i, name in enumerate(nodes, 1)))
    accesses = [NodeAccess(node, "", host_name=host) for node, host in zip(nodes, hosts, strict=True)]
    assert [node.name for node in access.named_after_hosts(service, accesses).nodes] == named


@pytest.mark.parametrize("command", ["assess", "discover", "init"])
def test_a_url_after_the_flag_is_not_taken_for_the_user(command):
    words = [sys.executable, "-m", "engine", command, "--ssh", "redis://:rhubarb7@127.0.0.1:1"]
    done = subprocess.run(
        words, env=os.environ | {"CHAOSBOARD_DISCOVERY_PORTS": ""}, capture_output=True, text=True
    )
    assert done.returncode == 3
    assert "Put the URL or file before --ssh" in done.stderr
    assert "rhubarb7" not in done.stdout + done.stderr
