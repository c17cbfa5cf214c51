"""A run stores only listed settings, and goes on without those that it can't read."""

import socket

import pytest

from engine.host import ports
from engine.probes import redis
from engine.run import _settings
from engine.target import Target
from tests.engine.probes.test_redis_clusters import PASSWORD, say, server
from tests.support.databases.failovers import settings
from tests.support.databases.logins import service


@pytest.mark.systems
def test_each_node_is_read_unless_it_refuses(tmp_path):
    first, second = ports.choose(2)
    document = service("redis", first, second, password=PASSWORD)
    with server(tmp_path, first), server(tmp_path, second, "--appendonly", "yes"):
        assert settings(document)["appendonly"] == ["no", "yes"]
        say(first, "ACL", "SETUSER", "default", "-config")
        assert settings(document)["appendonly"] == ["yes"]
        assert settings(service("redis", second, password="wrong")) == {}


def test_only_plain_values_of_listed_settings_are_kept_also_after_an_error(monkeypatch):
    async def answers(self, names):
        yield {"appendonly": "no", "requirepass": "crimson", "save": "redis://u:crimson@db", "quorum": "`<b>"}
        raise KeyError

    monkeypatch.setattr(redis._Session, "read_settings", answers)
    assert settings(service("redis", 1)) == {"appendonly": ["no"]}


@pytest.mark.slow
def test_silent_services_have_no_settings(monkeypatch):
    monkeypatch.setattr(_settings, "TIMEOUT", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        documents = [
            service(kind, port) | {"name": kind} for kind in ("redis", "postgres", "mysql", "mongodb", "etcd")
        ]
        target, *watched = map(Target.from_dict, documents)
        assert list(_settings.of_servers(target, watched)) == []
