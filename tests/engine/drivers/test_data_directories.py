"""A kind finds the data directories of a node from its process."""

import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

import pytest

from engine.drivers.process import Process
from engine.drivers.shared import data_directories
from engine.errors import Refused
from engine.faults.corrupt_files import CorruptFiles
from engine.target import Node

HOLDER = (
    "import os, sys; files = [open(f, 'a') for f in os.environ['FILES'].split()]; print(flush=True); input()"
)


@pytest.fixture
def found(tmp_path):
    def find(kind, *arguments, files=(), cwd="home", **environ):
        with server(tmp_path, kind, arguments, files, cwd, environ) as (driver, node):
            return [str(path.relative_to(tmp_path)) for path in data_directories.find(driver, node)]

    return find


@contextmanager
def server(root: Path, kind, arguments=(), files=(), cwd="home", environ=None):
    for folder in (root / cwd, *((root / file).parent for file in files)):
        folder.mkdir(parents=True, exist_ok=True)
    variables = {"FILES": " ".join(str(root / file) for file in files), **(environ or {})}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.DEVNULL}
    with subprocess.Popen(
        [sys.executable, "-c", HOLDER, *arguments], cwd=root / cwd, env=variables, **pipes
    ) as child:
        child.stdout.readline()
        yield Process(pid=child.pid), Node("one", "", "", "process", {"pid": child.pid}, kind=kind)


def test_an_application_has_its_data_where_it_writes_more_than_logs(found):
    assert found("http", files=["db/app.sqlite3", "logs/app.log"]) == ["db"]


def test_without_a_sign_of_data_the_directory_must_be_entered(found):
    with pytest.raises(Refused, match="Enter it in `directory`"):
        found("http", files=["logs/app.log"])


def test_redis_has_its_snapshot_beside_the_folder_of_its_open_files(found):
    assert found("redis", files=["home/appendonlydir/1.aof"]) == ["home"]


def test_postgres_has_its_log_and_tablespaces_behind_links(found, tmp_path):
    for folder in ("home/pg_tblspc", "wal", "space"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "home/pg_wal").symlink_to(tmp_path / "wal")
    (tmp_path / "home/pg_tblspc/16384").symlink_to("../../space")
    assert found("postgres") == ["home", "wal", "space"]


def test_mariadb_has_its_redo_and_binary_logs_elsewhere(found):
    files = ["home/shop/orders.ibd", "redo/ib_logfile0", "binary/bin.000007", "logs/error.log"]
    assert sorted(found("mariadb", files=files)) == ["binary", "home", "redo"]


def test_etcd_names_them_in_options_and_variables(found, tmp_path):
    assert found("etcd", "--data-dir=data", ETCD_WAL_DIR=str(tmp_path / "wal")) == ["home/data", "wal"]
    assert found("etcd", "--data-dir", "new", ETCD_DATA_DIR="old") == ["home/new"]


def test_zookeeper_and_nats_name_them_in_their_configuration(found, tmp_path):
    (tmp_path / "zoo.cfg").write_text(
        f"# dataDir=/tmp\r\ndataDir = {tmp_path}/snap\r\ndataLogDir={tmp_path}/log\r\n"
    )
    assert found("zookeeper", "../zoo.cfg") == ["snap", "log"]
    (tmp_path / "my store/jetstream").mkdir(parents=True)
    (tmp_path / "n.conf").write_text(
        f'jetstream {{store_dir: "{tmp_path}/my store", max_file: 1G}} // store_dir: x'
    )
    assert found("nats", "-c", "../n.conf") == ["my store/jetstream"]


def test_nats_without_a_setting_is_found_above_an_open_file(found):
    assert found("nats", files=["nats/jetstream/G/streams/orders/msgs/1.blk"]) == ["nats/jetstream"]


def test_kafka_has_a_lock_in_each_of_them(found):
    assert sorted(found("kafka", files=["a/.lock", "a/orders-0/0.log", "b/.lock", "logs/gc"])) == ["a", "b"]


def test_corrupt_files_takes_the_directory_that_has_its_files(tmp_path):
    with server(tmp_path, "mariadb", files=["redo/ib_logfile0"]) as (driver, node):
        (tmp_path / "redo/ib_logfile0").write_text("log")
        captured = CorruptFiles(files=["ib_logfile*"]).capture(driver, node)
    assert captured["data"]["directory"] == str(tmp_path / "redo")


def test_a_path_in_a_container_must_be_on_a_volume(tmp_path):
    node, volumes = Node("db", "", "", "", {}), {"/var/lib": str(tmp_path), "/var/lib/db": "/volumes/db"}
    assert data_directories._to_host_paths(node, ["/var/lib/db/data"], volumes) == ["/volumes/db/data"]
    (tmp_path / "out").symlink_to("/etc")
    assert data_directories._to_host_paths(node, ["/var/lib/out"], volumes) == [f"{tmp_path}/etc"]
    with pytest.raises(Refused, match="/data of db is not on a volume"):
        data_directories._to_host_paths(node, ["/data"], volumes)


@pytest.mark.parametrize(
    ("kind", "file", "content", "directory"),
    [
        ("etcd", "etcd.yaml", "data-dir: my data  # on the SSD\nwal-dir:\nname: n1\n", "my data"),
        ("etcd", "etcd.YML", "data-dir: 'my data'\r\nwal-dir: \"\"\r\n", "my data"),
        ("etcd", "etcd.yaml", '{"name": "n1", "data-dir": "data"}', "data"),
        ("zookeeper", "zoo.cfg", "\ufeffdataDir = a,b c \n", "a,b c"),
        ("nats", "n.conf", "jetstream { store_dir: data; max_mem: 1G }", "data"),
        ("nats", "n.conf", "jetstream : {store_dir 'a #1'}", "a #1"),
        ("nats", "n.conf", "STORE: data\njetstream {store_dir: $STORE}", "data"),
        ("nats", "n.conf", "jetstream { store: data }", "data"),
        ("nats", "n.conf", "StoreDir = data\njetstream: enabled", "data"),
        ("nats", "n.conf", "jetstream { storedir: data }\nSTORE: logs", "data"),
    ],
)
def test_a_path_in_a_configuration_is_read_whole(found, tmp_path, kind, file, content, directory):
    (tmp_path / file).write_text(content)
    assert found(kind, f"../{file}") == [f"home/{directory}"]


def test_a_path_in_an_option_or_a_variable_is_read_whole(found):
    assert found("etcd", "--data-dir", "my data", ETCD_WAL_DIR="a,b") == ["home/my data", "home/a,b"]


def test_an_included_file_names_the_directory(found, tmp_path):
    (tmp_path / "n.conf").write_text(f"store_dir: old\ninclude {tmp_path}/more.conf", encoding="utf-8")
    (tmp_path / "more.conf").write_text("jetstream {store_dir: new}", encoding="utf-8")
    assert found("nats", "-c", "../n.conf") == ["home/new"]


def test_an_option_without_a_value_or_within_a_variable_names_no_directory(found):
    assert found("etcd", "--data-dir=data", "--wal-dir", "--debug", ARGS="--wal-dir=a --debug") == [
        "home/data"
    ]
