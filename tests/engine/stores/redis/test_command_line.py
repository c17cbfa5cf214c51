"""Redis hides its command line, so chaosboard rebuilds it from the settings of the running server."""

import socket

import pytest

from engine.stores.redis import command_line


@pytest.mark.parametrize(("cluster_enabled", "names_primary"), [("no", True), ("yes", False)])
def test_a_replica_in_a_redis_cluster_starts_without_replicaof(monkeypatch, cluster_enabled, names_primary):
    answers = {
        "INFO": "redis_version:7.0.15\r\nconfig_file:/etc/redis.conf\r\n",
        "CONFIG": ["cluster-enabled", cluster_enabled, "replicaof", "127.0.0.1 7000"],
    }
    monkeypatch.setattr(command_line, "_send_command", lambda stream, command, *words: answers[command])
    with socket.create_server(("127.0.0.1", 0)) as server:
        arguments = command_line.ask_remote_server(server.getsockname(), ("", ""))
    assert ("--replicaof" in arguments) == names_primary


def test_the_passwords_in_the_file_of_a_valkey_stay_off_its_command_line(monkeypatch):
    """Valkey lists a renamed option under both names."""
    answers = {
        "INFO": "redis_version:7.2.4\r\nvalkey_version:8.0.1\r\nconfig_file:/etc/valkey.conf\r\n",
        "CONFIG": [
            "masterauth",
            "crimson",
            "primaryauth",
            "crimson",
            "requirepass",
            "crimson",
            "port",
            "7000",
        ],
    }
    monkeypatch.setattr(command_line, "_send_command", lambda stream, command, *words: answers[command])
    with socket.create_server(("127.0.0.1", 0)) as server:
        arguments = command_line.ask_remote_server(server.getsockname(), ("", ""))
    assert arguments == ["/etc/valkey.conf", "--port", "7000"]
