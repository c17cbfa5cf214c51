"""Whether a node comes back with its data: the evidence of each driver, on real servers, containers and units."""

import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path

import psutil
import pytest
import redis

from engine import drivers
from engine.assessment.plans import planning
from engine.drivers.next_start import evidence, why_empty
from engine.drivers.server_settings import parser, start_settings
from engine.host.network import ports
from engine.lab.programs import VALKEY
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.hosts.docker_engine import IMAGE
from tests.support.hosts.remote_end import HERE, FarEnd
from tests.support.hosts.systemd_host import MODES, Booted
from tests.support.kubernetes.fixtures import cluster as cluster
from tests.support.kubernetes.fixtures import params as params
from tests.support.kubernetes.fixtures import server as server
from tests.support.kubernetes.fixtures import state as state

LACKS, UNREAD = "lacks `appendonly yes`", "Its settings were not read"


def node_of(driver: dict, kind: str = "redis", address: str = "127.0.0.1:1") -> Node:
    nodes = [{"name": "n1", "address": address, "driver": driver}]
    return Target.from_dict({"name": "db", "kind": kind, "nodes": nodes}).nodes[0]


def says(why: str, expected: str) -> bool:
    return expected in why if expected else not why


@pytest.mark.parametrize(
    ("command", "files", "value"),
    [
        ("redis-server a.conf", {"a.conf": "appendonly no\n# appendonly no\nAPPENDONLY 'yes'\r\n"}, "yes"),
        ("redis-server a.conf --appendonly no", {"a.conf": "appendonly yes"}, "no"),
        ("redis-server my_files/a.conf", {"my files/a.conf": "appendonly yes"}, "yes"),
        ("redis-server settings", {"settings": "\tappendonly\tyes"}, "yes"),
        ("redis-server a.conf", {"a.conf": "appendonly yes\ninclude b", "b": "appendonly no"}, "no"),
        ("redis-server a.conf", {"a.conf": "include b\nappendonly yes", "b": "appendonly no"}, "yes"),
        ("redis-server a.conf", {"a.conf": "appendonly yes\ninclude gone"}, parser.UNREAD),
        ("redis-server a.conf", {"a.conf": "appendonly yes\ninclude a.conf"}, parser.UNREAD),
        ("redis-server --appendonly yes --include b.conf", {"b.conf": "appendonly no"}, "no"),
        ("redis-server a.conf", {"a.conf": "# appendonly yes\nappendfilename appendonly.aof"}, ""),
        ("REDIS_ARGS=--appendonly yes /start.sh", {}, "yes"),
    ],
)
def test_the_last_value_of_a_setting_counts(command, files, value):
    words = [word.replace("my_", "my ") for word in command.split()]
    settings = parser.parse_command(words, parser.config_files_of(words, ["redis-server"]), files.get)
    assert parser.last_value("appendonly", settings) == value


@pytest.mark.parametrize(
    ("kind", "command", "content", "directories"),
    [
        ("nats", "nats-server -c n.conf", 'jetstream {store_dir: "/my store", max_file: 1G}', ["/my store"]),
        ("nats", "nats-server -c n.conf", "store_dir: /a // store_dir: /b", ["/a"]),
        ("nats", "nats-server -c n.conf", "HERE: /a\njetstream {store_dir: $HERE}", ["/a"]),
        ("nats", "nats-server -c n.conf", "store_dir: '/a #1'", ["/a #1"]),
        ("mongodb", "mongod -f m.yaml", "storage: {dbPath: /a, engine: wiredTiger}", ["/a"]),
        ("mongodb", "mongod --config=m.conf", "storage:\n  dbPath: /a  # on the SSD", ["/a"]),
        ("kafka", "kafka-server-start.sh k.properties", "log.dirs=/a,/b", ["/a", "/b"]),
        ("mysql", "mysqld --defaults-file=my.cnf", "[mysqld]\nskip-name-resolve\ndatadir = /a", ["/a"]),
        ("postgres", "postgres -c data_directory=/a", "", ["/a"]),
        ("postgres", "postgres -D /a; echo ended", "", ["/a"]),
    ],
)
def test_the_settings_of_a_container_name_its_data_directories(kind, command, content, directories):
    words = start_settings.words_of_container({"Cmd": ["sh", "-c", command]})
    node = Node("n1", "", "", "", {}, kind=kind)
    assert evidence.named_directories(node, words, lambda file: content, "/") == directories


# Processes


@pytest.fixture
def started(tmp_path: Path) -> Iterator[Callable[..., Node]]:
    """Starts a Redis by a shell script, and turns its append-only file on while it runs."""
    (tmp_path / "on.conf").write_text("appendonly yes\n")
    (tmp_path / "data").mkdir()

    def end(shell: subprocess.Popen, server: psutil.Process) -> None:
        shell.kill()
        shell.wait()
        with suppress(psutil.NoSuchProcess):  # the shell may have become the server
            server.kill()

    def start(script: str, **driver: object) -> Node:
        (port,) = ports.choose(1)
        command = script.replace("REDIS", VALKEY.get()).replace("OPTIONS", f"--port {port} --bind 127.0.0.1")
        shell = subprocess.Popen(["sh", "-c", command], cwd=tmp_path, stdout=subprocess.DEVNULL)
        client = stack.enter_context(redis.Redis(port=port))

        def pid() -> int | None:
            with suppress(redis.RedisError):
                return client.info()["process_id"]
            return None

        stack.callback(end, shell, psutil.Process(until(pid)))
        client.config_set("appendonly", "yes")
        return node_of({"process": {"port": port, **driver}}, address=f"127.0.0.1:{port}")

    with ExitStack() as stack:
        yield start


@pytest.mark.systems
@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("exec REDIS OPTIONS --set-proc-title no", LACKS),
        ("exec REDIS on.conf OPTIONS --set-proc-title no", ""),
        ("exec REDIS on.conf OPTIONS --appendonly no --set-proc-title no", LACKS),
        ("exec REDIS OPTIONS", ""),  # chaosboard itself starts it with its present options
        ("while :; do REDIS OPTIONS; done", UNREAD),
        ("while :; do REDIS on.conf OPTIONS; done", ""),
    ],
)
def test_a_process_needs_the_setting_in_the_command_that_starts_it_next(started, script, expected):
    assert says(why_empty(started(script)), expected)


@pytest.mark.systems
def test_a_changed_file_and_a_restart_command_count_and_not_the_running_server(started, tmp_path):
    script = "exec REDIS on.conf OPTIONS --set-proc-title no"
    assert LACKS in why_empty(started(script, restart_command=[VALKEY.get()]))
    assert UNREAD in why_empty(
        started(f"cd data; {script.replace('on.', '../on.')}", restart_command=["true"])
    )


@pytest.mark.systems
def test_another_host_answers_for_its_own_nodes(started, tmp_path):
    node = started("exec REDIS on.conf OPTIONS --set-proc-title no")
    far = FarEnd(tmp_path / "far")
    try:
        described = {**node.to_dict(), "kind": "redis"}
        assert far.ask("next-start", node=described)["why"] == ""
        (tmp_path / "on.conf").write_text("appendonly no\n")
        assert LACKS in far.ask("next-start", node=described)["why"]
    finally:
        far.close()


@needs_root
@pytest.mark.parametrize(("mounted", "expected"), [("data", "on a private mount"), ("other", "")])
def test_a_tmpfs_in_the_namespace_of_a_process_ends_with_it(started, tmp_path, mounted, expected):
    (tmp_path / "other").mkdir()
    inside = f"mount -t tmpfs none {mounted}; exec REDIS on.conf OPTIONS --dir data --set-proc-title no"
    assert says(why_empty(started(f"exec unshare --mount sh -c '{inside}'")), expected)


@needs_root
def test_a_unit_needs_the_setting_and_a_directory_that_systemd_keeps(tmp_path):
    units = {
        "kept": ("--appendonly yes --dir /run/lock", "PrivateTmp=yes", ""),
        "plain": ("--dir /run/lock", "", LACKS),
        "private": ("--appendonly yes --dir /tmp", "PrivateTmp=yes", "on a private mount"),
        "runtime": ("--appendonly yes --dir /run/db", "RuntimeDirectory=db", "in a RuntimeDirectory"),
    }
    files = {
        f"{name}.service": f"[Service]\nType=notify\n{more}\n"
        f"ExecStart={VALKEY.get()} --port {7000 + i} --supervised systemd {options}\n"
        for i, (name, (options, more, _)) in enumerate(units.items())
    }
    host = Booted(tmp_path, MODES[0], more_units=files, within=["unshare", "--net"])
    try:
        far = FarEnd(tmp_path / "far", host.inside(*HERE))
        for i, (name, (_, _, expected)) in enumerate(units.items()):
            host.systemctl("start", name)
            driver = {"systemd": {"unit": name}}
            node = {"name": name, "address": f"127.0.0.1:{7000 + i}", "kind": "redis", "driver": driver}
            assert says(why := far.ask("next-start", node=node)["why"], expected), why
        far.close()
    finally:
        host.stop()


# Containers


def has_started(container) -> bool:
    return b"up" in container.logs()


@pytest.mark.systems
def test_a_container_needs_the_setting_and_no_tmpfs_under_its_data(docker_engine):
    in_memory = {"type": "tmpfs", "device": "tmpfs"}
    docker_engine.client.volumes.create("memory", driver_opts=in_memory)
    script = "echo appendonly {} >/a.conf; echo up; sleep 600 # redis-server /a.conf {}"
    for kind, command, how, expected in [
        ("redis", script.format("yes", ""), {"volumes": ["kept:/data"]}, ""),
        ("redis", script.format("yes", ""), {"tmpfs": {"/tmp": ""}}, ""),
        ("redis", script.format("no", ""), {"volumes": ["kept:/data"]}, LACKS),
        ("redis", script.format("yes", ""), {"tmpfs": {"/data": ""}}, "keeps /data on a tmpfs"),
        ("redis", script.format("yes", ""), {"volumes": ["memory:/data"]}, "keeps /data on a tmpfs"),
        ("redis", script.format("yes", "--dir /dev/shm"), {}, "keeps /dev/shm on a tmpfs"),
        (
            "postgres",
            "echo up; sleep 600",
            {"tmpfs": {"/pg": ""}, "environment": ["PGDATA=/pg/16"]},
            "/pg/16 on a tmpfs",
        ),
        ("postgres", "echo up; sleep 600", {"tmpfs": {"/pg": ""}}, "Its data directory was not found"),
        ("etcd", "echo up; sleep 600", {}, ""),
    ]:
        container = docker_engine.client.containers.run(
            IMAGE, ["sh", "-c", command], detach=True, network_mode="none", **how
        )
        until(partial(has_started, container))
        node = node_of({"docker": {"container": container.name, "base_url": docker_engine.url}}, kind)
        assert says(why := why_empty(node), expected), (command, how, why)
        container.remove(force=True)


# Pods

CLAIM, EMPTY = {"persistentVolumeClaim": {"claimName": "data-db-0"}}, {"emptyDir": {}}
PGDATA = "/var/lib/postgresql/data"


def describe_pods(cluster, volumes: dict[str, dict], **container) -> None:
    """Gives the pods of the StatefulSet db these volumes, by their mount points."""
    for pod in ("db-0", "db-1"):
        spec = cluster.objects["pods", "shop", pod]["spec"]
        spec["volumes"] = [{"name": f"v{i}", **volume} for i, volume in enumerate(volumes.values())]
        mounts = [{"name": f"v{i}", "mountPath": path} for i, path in enumerate(volumes)]
        spec["containers"][0] |= {"volumeMounts": mounts, **container}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "volumes", "container", "expected"),
    [
        ("postgres", {PGDATA: CLAIM, "/dev/shm": EMPTY}, {}, ""),
        ("postgres", {}, {}, "has no volume"),
        ("postgres", {PGDATA: EMPTY, "/backups": CLAIM}, {}, "on an emptyDir"),
        ("postgres", {"/backups": CLAIM}, {}, "Its data directory was not found"),
        ("postgres", {PGDATA: CLAIM, f"{PGDATA}/pg_wal": EMPTY}, {}, "on an emptyDir"),
        (
            "postgres",
            {PGDATA: CLAIM},
            {"env": [{"name": "PGDATA", "value": "/pg"}]},
            "keeps /pg on the files",
        ),
        ("postgres", {PGDATA: CLAIM}, {"env": [{"name": "PGDATA", "valueFrom": {}}]}, "A variable"),
        ("postgres", {PGDATA: {"hostPath": {"path": "/pg"}}}, {}, "on a hostPath"),
        ("postgres", {PGDATA: {"ephemeral": {}}}, {}, "not known to outlast"),
        ("etcd", {"/e": CLAIM}, {"args": ["--data-dir=$(D)/1"], "env": [{"name": "D", "value": "/e"}]}, ""),
        ("opensearch", {"/o": CLAIM}, {"env": [{"name": "A"}, {"name": "path.data", "value": "/o"}]}, ""),
        ("mongodb", {"/data/db": CLAIM}, {}, ""),
        ("mysql", {"/var/lib/mysql": CLAIM}, {}, ""),
        ("redis", {"/data": CLAIM}, {"args": ["redis-server"]}, LACKS),
        ("redis", {"/data": CLAIM}, {"args": ["/start.sh"]}, UNREAD),
        ("redis", {"/data": CLAIM, "/etc/r": {"configMap": {"name": "r"}}}, {"args": ["/etc/r/a.conf"]}, ""),
    ],
)
def test_a_pod_needs_a_claim_under_its_data(cluster, params, kind, volumes, container, expected):
    settings = {"metadata": {"name": "r"}, "data": {"a.conf": "appendonly yes\ndir ./"}}
    cluster.create("configmaps", "shop", settings)
    describe_pods(cluster, volumes, **container)
    assert says(why := why_empty(node_of({"kubernetes": {"pod": "db-0", **params}}, kind)), expected), why


@pytest.mark.slow
def test_a_pod_is_deleted_without_consent_only_if_the_next_one_gets_its_claim(cluster, params):
    def deletes_pods() -> bool:
        selector = {"kubernetes": {"workload": "statefulset/db", "port": 1, **params}}
        found = drivers.find(Target.from_dict({"name": "db", "kind": "zookeeper", "selector": selector}))
        plan = planning.plan(found, [])
        return any(step.endings for step in plan.steps)

    assert not deletes_pods()
    describe_pods(cluster, {"/data": CLAIM})
    assert deletes_pods()
    workload = cluster.objects["statefulsets", "shop", "db"]["spec"]
    workload["template"]["spec"] = {"containers": [{"name": "main"}]}
    assert not deletes_pods()
    workload["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    workload["volumeClaimTemplates"] = [{"metadata": {"name": "data"}}]
    assert deletes_pods()
