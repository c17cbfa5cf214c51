"""A run stores only listed settings, and goes on without those that it can't read."""

import shutil
import socket
import subprocess

import pytest

from engine.drivers.server_settings import start_settings
from engine.host.network import ports
from engine.run.preparation import settings_record
from engine.stores.etcd import probe as etcd
from engine.stores.redis import probe as redis
from engine.target import Target
from tests.engine.stores.redis.test_clusters import PASSWORD, say, server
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


@pytest.mark.parametrize(
    ("version", "options", "variables", "file", "expected"),
    [
        ("3.4.23", "", {}, "", ["false"]),
        ("3.5.0", "", {}, "", ["true"]),
        ("3.4.23", "", {"OTHER_CONFIG_FILE": "gone.yaml"}, "", ["false"]),
        ("3.4.23", "--pre-vote --name n1", {}, "", ["true"]),
        ("3.5.0", "--pre-vote=false", {}, "", ["false"]),
        ("3.4.23", "", {"ETCD_PRE_VOTE": "true"}, "", ["true"]),
        ("3.4.23", "--config-file etcd.yaml", {}, "name: n1\npre-vote: true", ["true"]),
        ("3.4.23", "--config-file etcd.yaml --pre-vote", {}, "# pre-vote: true", ["false"]),
        ("3.4.23", "--config-file gone.yaml", {}, "", None),
    ],
)
def test_pre_vote_is_read_as_etcd_reads_it(
    tmp_path, monkeypatch, version, options, variables, file, expected
):
    async def answers(self):
        return f"etcd {version}"

    (tmp_path / "etcd.yaml").write_text(file, encoding="utf-8")
    command = [shutil.copy("/bin/sh", tmp_path / "etcd"), "-c", "echo; read line", "etcd", *options.split()]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, cwd=tmp_path, env=variables, **pipes) as process:
        process.stdout.readline()
        monkeypatch.setattr(start_settings, "pids_of", lambda node: [process.pid])
        monkeypatch.setattr(etcd._Session, "version", answers)
        assert settings(service("etcd", 1)).get("pre-vote") == expected


@pytest.mark.slow
def test_silent_services_have_no_settings(monkeypatch):
    monkeypatch.setattr(settings_record, "TIMEOUT", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        documents = [
            service(kind, port) | {"name": kind} for kind in ("redis", "postgres", "mysql", "mongodb", "etcd")
        ]
        target, *watched = map(Target.from_dict, documents)
        assert list(settings_record.read_server_settings(target, watched)) == []
