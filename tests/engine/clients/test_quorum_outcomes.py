"""Real etcd, NATS, ZooKeeper and Ceph: a leader without its majority, and errors that are no answers."""

import asyncio
import os
import signal
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import nats
import pytest

from engine import inspection
from engine.calls import Call, DataSpec
from engine.clients import Failed, Unknown
from engine.clients.ceph_mon import CephMon
from engine.host import ports
from engine.lab.cluster import Cluster
from engine.lab.programs import ETCD
from engine.lab.systems.etcd import Etcd
from engine.lab.systems.nats import Nats
from engine.lab.systems.zookeeper import Zookeeper
from engine.target import Target
from tests.support.databases.logins import service, started
from tests.support.databases.systems import running
from tests.support.harness.deadline import until
from tests.support.runs.sessions import TIMEOUT, call, prepared

pytestmark = pytest.mark.systems
SYSTEMS = {"etcd": Etcd, "nats": Nats, "zookeeper": Zookeeper}


@pytest.fixture(scope="module")
def system(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="lab-", dir="/tmp") as folder:  # short: sockets are made in it
        yield from running(SYSTEMS[request.param](), Path(folder))


@pytest.fixture(autouse=True)
def patient_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    """A run retries an attempt to connect that a stall has failed. These tests make single calls."""
    monkeypatch.setattr("engine.clients.nats.CONNECT_TIMEOUT", 15.0)
    monkeypatch.setattr("engine.clients.zookeeper._Session.connect_timeout", 15.0)


@contextmanager
def alone(system: Cluster, leader: str) -> Iterator[None]:
    others = [node.pid for node in system.nodes if node.name != leader]
    for pid in others:
        os.kill(pid, signal.SIGSTOP)
    try:
        until(lambda: all(map(is_stopped, others)))
        yield
    finally:
        for pid in others:
            os.kill(pid, signal.SIGCONT)


def is_stopped(pid: int) -> bool:
    """On a busy machine, other threads go on answering for a moment after the signal."""
    return all("State:\tT" in file.read_text() for file in Path(f"/proc/{pid}/task").glob("*/status"))


async def leader_of(system: Cluster, dataset: Any) -> str:
    if dataset.target.kind != "nats":
        return await asyncio.to_thread(until, lambda: inspection.leader(dataset.target))
    async with await nats.connect(system.nodes[0].address) as connection:
        return (await connection.jetstream().stream_info(f"KV_{dataset.bucket}")).cluster.leader


@pytest.mark.parametrize("system", ["nats"], indirect=True)
@pytest.mark.parametrize(("what", "write"), [("register", ("write", 7, "k")), ("set", ("add", 7, None))])
async def test_a_stream_that_is_not_found_is_no_empty_one(system: Cluster, what: str, write: Any) -> None:
    dataset = await prepared(system.document(), what)
    await call(dataset, *write)
    assert await call(dataset, "read", None, write[2], last=True) in (7, [7])
    await dataset.remove()
    with pytest.raises(Failed, match="stream not found"):
        await call(dataset, "read", None, write[2])
    await dataset.remove()


@pytest.mark.parametrize("system", ["nats"], indirect=True)
async def test_a_message_that_the_leader_could_not_store_has_an_unknown_outcome(system: Cluster) -> None:
    dataset = await prepared(system.document())
    async with await nats.connect(system.nodes[0].address) as connection:
        config = (await connection.jetstream().stream_info(f"KV_{dataset.bucket}")).config
        await connection.jetstream().update_stream(config, max_bytes=1)
    with pytest.raises(Unknown, match=r"\(10077\)"):
        await call(dataset, "add", 1)


@pytest.mark.parametrize("system", ["nats"], indirect=True)
async def test_the_data_is_removed_past_a_node_that_is_down(system: Cluster) -> None:
    dataset = await prepared(service("nats", system.nodes[0].port, *ports.choose(1)))
    with pytest.raises(Failed, match="connection refused"):
        await asyncio.wait_for(dataset.remove(), TIMEOUT)
    await dataset.remove()
    with pytest.raises(Failed, match="stream not found"):
        await call(dataset, "read")


async def test_ceph_refuses_an_append_before_it_connects() -> None:
    target = Target.from_dict(service("ceph-mon", *ports.choose(1)))
    with pytest.raises(Failed, match="no append"):
        await call(CephMon().open(target, DataSpec("kv", "chaosboard/t")), "append", "v1;", "k")


@pytest.mark.parametrize("system", ["etcd", "nats", "zookeeper"], indirect=True)
async def test_a_leader_without_its_majority_gives_no_final_read(system: Cluster) -> None:
    """It has not noticed yet, and the others may already have another leader."""
    dataset = await prepared(system.document(), "register")
    await call(dataset, "write", 7, "k")
    leader, read = await leader_of(system, dataset), Call("read", None, "k")
    async with dataset.session([node.name for node in system.nodes].index(leader), last=True) as session:
        assert (await session.call(read)).value == 7
        with alone(system, leader), pytest.raises(Failed):
            async with asyncio.timeout(1):
                await session.call(read)
    system.wait()


async def test_a_write_that_exceeds_the_space_of_etcd_has_an_unknown_outcome(tmp_path: Path) -> None:
    port, peer = ports.choose(2)
    url, peers = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peer}"
    argv = [ETCD.get(), "--data-dir", str(tmp_path), "--listen-client-urls", url, "--advertise-client-urls", url,
            "--listen-peer-urls", peers, "--quota-backend-bytes", "200000"]  # fmt: skip
    with started(argv, port):
        dataset = await prepared(service("etcd", port), "kv")
        with pytest.raises(Unknown, match="database space exceeded"):
            await call(dataset, "put", "x" * 300_000, "k")
