"""The prober keeps its schedule whatever the answers take, and ends with its parent."""

import asyncio
import json
import math
import os
import signal
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from itertools import pairwise
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from engine.host.network.ports import choose
from engine.records.samples import Status, load, strings
from engine.run.child_processes import prober as prober_module
from engine.run.child_processes.prober import JITTER, Prober
from engine.runtime.clock import NS, now_ns
from tests.support.harness.deadline import until, until_async
from tests.support.runs.run_processes import Child, child, target
from tests.support.servers.tcp_server import answer, request, serving

Reader, Writer = asyncio.StreamReader, asyncio.StreamWriter


def spec(directory: Path, what: dict[str, Any], **probe: Any) -> dict[str, Any]:
    row = {"name": "p", "kind": what["kind"], "params": {}, "every": 0.02, "timeout": 30.0, **probe}
    return {"probes": [row], "target": what, "leader": None, "directory": str(directory)}


def memory() -> dict[str, Any]:
    return target("memory", "127.0.0.1:1", "127.0.0.1:2")


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """The tests share their process with the prober, and hold it up themselves."""
    monkeypatch.setattr(prober_module, "MAX_STALL", 60.0)


def check_distances(samples: Any, every: int) -> None:
    """Each check is due at a random moment in the first part of its interval, and none is missing."""
    distances = np.diff(np.unique(samples["scheduled"])) / every
    assert (np.abs(distances - 1) <= JITTER).all()
    assert len(set(distances)) > len(distances) / 2


@asynccontextmanager
async def probing(
    directory: Path, what: dict[str, Any], max_stall: float, **probe: Any
) -> AsyncIterator[Prober]:
    ending: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    prober = Prober(spec(directory, what, **probe))
    prober.max_stall = max_stall
    running = asyncio.create_task(prober.run(ending))
    try:
        yield prober
    finally:
        ending.set_result("stop")
        await running


async def probe_for(seconds: float, directory: Path, what: dict[str, Any], **probe: Any) -> Any:
    async with probing(directory, what, math.inf, **probe):  # the tests count checks, also on a busy machine
        await asyncio.sleep(seconds)
    return load(directory / "samples.bin")


async def test_it_looks_at_every_node_at_every_scheduled_time(tmp_path: Path) -> None:
    samples = await probe_for(0.5, tmp_path, memory(), every=0.01)
    for node in (0, 1):
        times = np.sort(samples[samples["node"] == node]["scheduled"])
        assert len(times) >= 40
    check_distances(samples, NS // 100)
    assert set(samples["status"]) == {Status.OK}


async def test_a_stalled_server_delays_no_look_and_its_latencies_count_from_the_schedule(
    tmp_path: Path,
) -> None:
    received = 0
    end = 0
    runs_on = asyncio.Event()

    async def handler(reader: Reader, writer: Writer) -> None:
        nonlocal received, end
        while True:
            await request(reader)
            received += 1
            if received == 25:
                end = now_ns()
                runs_on.set()
            await runs_on.wait()
            writer.write(answer(b"ok"))

    async with serving(handler) as port:
        what = target("http", f"127.0.0.1:{port}")
        samples = np.sort(await probe_for(0.5, tmp_path, what, every=0.01, timeout=30.0), order="scheduled")
    check_distances(samples, NS // 100)
    early = samples[samples["scheduled"] < end]
    assert len(early) >= 25
    assert (early["scheduled"] + early["latency"] >= end).all()
    assert set(samples["status"]) == {Status.OK}


async def test_no_answer_in_time_is_a_timeout_at_the_time_out(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # After the first timeout, a brake would hold back some checks of the silent node.
    monkeypatch.setattr(prober_module, "brake_for", lambda *_: None)

    async def handler(reader: Reader, writer: Writer) -> None:
        await reader.read()

    # As in a run, the prober leaves out the checks that a busy host kept it from sending or ending in time.
    async with (
        serving(handler) as port,
        probing(tmp_path, target("http", f"127.0.0.1:{port}"), 0.5, every=0.2, timeout=2.0),
    ):
        await until_async(lambda: len(load(tmp_path / "samples.bin")) >= 7)
    samples = load(tmp_path / "samples.bin")
    assert set(samples["status"]) == {Status.TIMEOUT}
    assert samples["latency"].min() >= 2.0 * NS
    assert np.median(samples["latency"]) < 2.9 * NS
    assert strings(tmp_path / "strings.jsonl")[samples["error"][0]] == "no answer within 2 s"


async def test_a_stall_after_the_stop_is_no_timeout_of_the_node(tmp_path: Path) -> None:
    stalled_at = []

    def stall() -> None:
        stalled_at.append(now_ns())
        time.sleep(0.3)

    async def handler(reader: Reader, writer: Writer) -> None:
        await reader.read()

    async with serving(handler) as port:
        async with probing(tmp_path, target("http", f"127.0.0.1:{port}"), 0.2, timeout=0.3) as prober:
            await until_async(lambda: prober.lanes[0].open)
            asyncio.get_running_loop().call_later(0.05, stall)
        await until_async(lambda: stalled_at)
    samples = load(tmp_path / "samples.bin")
    assert not (samples["scheduled"] + samples["latency"] > stalled_at[0]).any()


async def test_a_refused_connection_says_so(tmp_path: Path) -> None:
    what = target("http", f"127.0.0.1:{choose(1)[0]}")
    samples = await probe_for(0.2, tmp_path, what)
    assert set(samples["status"]) == {Status.CONNECTION}
    assert strings(tmp_path / "strings.jsonl")[samples["error"][0]] == "connection refused"


async def test_a_look_that_found_no_free_connection_is_our_own_overload(tmp_path: Path) -> None:
    async def handler(reader: Reader, writer: Writer) -> None:
        await reader.read()

    async with serving(handler) as port:
        what = target("http", f"127.0.0.1:{port}")
        samples = await probe_for(0.5, tmp_path, what, params={"connections": 2}, timeout=0.1)
    counts = np.bincount(samples["status"], minlength=5)
    assert counts[Status.TIMEOUT] == 2
    assert counts[Status.OVERLOAD] == len(samples) - 2


@pytest.mark.slow
def test_it_is_ready_after_the_first_readings_and_done_after_stop(tmp_path: Path) -> None:
    with child("engine.run.child_processes.prober", spec(tmp_path, memory())) as prober:
        assert len(load(tmp_path / "samples.bin")) >= 2
        prober.stop()


@pytest.mark.slow
@pytest.mark.parametrize("timeout", [0.5, 0.08, 0.03])
def test_checks_that_this_machine_held_up_say_nothing_of_the_node(tmp_path: Path, timeout: float) -> None:
    stalls = tmp_path / "stalls.jsonl"
    with child("engine.run.child_processes.prober", spec(tmp_path, memory(), timeout=timeout)) as prober:
        before = len(stalls.read_text())
        os.kill(prober.process.pid, signal.SIGSTOP)
        stopped = now_ns()
        time.sleep(1.2 * timeout)  # the stall itself
        continued = now_ns()
        os.kill(prober.process.pid, signal.SIGCONT)
        until(lambda: len(stalls.read_text()) > before)
        prober.stop()
    samples = load(tmp_path / "samples.bin")
    assert set(samples["status"]) == {Status.OK}
    assert not ((samples["scheduled"] > stopped) & (samples["scheduled"] < continued)).any()
    recorded = map(json.loads, stalls.read_text().splitlines())
    assert any(stall["from"] <= stopped < continued <= stall["to"] for stall in recorded)


async def test_checks_that_were_due_in_a_stall_are_not_sent_in_a_burst_after_it(tmp_path: Path) -> None:
    prober, fired = Prober(spec(tmp_path, memory())), []
    prober.lanes[0].fire = fired.append
    tick, due = prober._schedules[0][0], now_ns()
    tick(due - int(2 * prober.max_stall * NS))
    tick(due)
    assert fired == [due]


@pytest.mark.slow
def test_it_ends_at_once_when_its_parent_is_gone(tmp_path: Path) -> None:
    with child("engine.run.child_processes.prober", spec(tmp_path, memory())) as prober:
        assert prober.abandon() == 0


@pytest.mark.slow
def test_a_wrong_spec_is_named(tmp_path: Path) -> None:
    prober = Child("engine.run.child_processes.prober", spec(tmp_path, memory(), kind="telepathy"))
    assert "there is no probe called 'telepathy'" in prober.errors()
    assert prober.process.wait(10) != 0
    prober.end()


def leaders(directory: Path) -> list[dict[str, Any]]:
    path = directory / "leaders.jsonl"
    return [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []


@pytest.mark.systems
def test_each_change_of_a_node_s_view_of_the_leader_is_written_once(
    tmp_path: Path, etcd_cluster: Any
) -> None:
    what = etcd_cluster.document()
    document = {**spec(tmp_path, what), "leader": {"kind": "etcd", "every": 0.02}}
    with child("engine.run.child_processes.prober", document) as prober:
        until(lambda: len(leaders(tmp_path)) == 3)
        first = leaders(tmp_path)[0]["sees"]
        assert {line["node"] for line in leaders(tmp_path)} == {node["name"] for node in what["nodes"]}
        assert {line["sees"] for line in leaders(tmp_path)} == {first}
        old = next(node for node in etcd_cluster.nodes if node.name == first)
        killed = now_ns()
        os.kill(old.pid, signal.SIGKILL)
        until(lambda: any(c["sees"] not in (first, None) for c in leaders(tmp_path)))
        prober.stop()
    changes = [c for c in leaders(tmp_path) if c["time"] > killed]
    assert next(c for c in changes if c["node"] == first)["reachable"] is False
    followers = [c for c in changes if c["node"] != first and c["reachable"]]
    (successor,) = {c["sees"] for c in followers} - {None}
    assert successor != first
    for node in {c["node"] for c in followers}:  # a view is written when it changes, and only then
        views = [(c["sees"], c["reachable"], c["term"]) for c in leaders(tmp_path) if c["node"] == node]
        assert all(a != b for a, b in pairwise(views))


async def test_a_balancer_at_the_entry_address_is_checked_like_that_address(tmp_path: Path) -> None:
    def service(name: str, address: str, **more: Any) -> dict[str, Any]:
        return {"name": name, "kind": "redis", "nodes": [{"name": name, "address": address}], **more}

    watched = [service("haproxy", "localhost:2"), service("cache", "127.0.0.1:3")]
    given = spec(tmp_path, service("orders", "127.0.0.1:1", entry="127.0.0.1:2"), kind="redis", params={})
    given |= {
        "watched": watched,
        "probes": [given["probes"][0] | {"service": each["name"]} for each in watched],
    }
    assert [lane.session.session.is_entry for lane in Prober(given).lanes] == [True, False]
