"""Outgoing calls in the kernel's path: of a plain process that shares its network and control groups with another."""

import errno
import os
import signal
import socket
import subprocess
import sys
from array import array
from base64 import b64decode
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from engine import undo
from engine.host.control_groups import hierarchies
from engine.host.network import networks, nft
from engine.proxy.metering.meter import FIELDS, Outcome
from engine.proxy.outgoing import rules
from tests.support.faults.far_faults import FarFaults, far_faults
from tests.support.faults.injector import marked
from tests.support.harness.deadline import DEADLINE, until
from tests.support.hosts.remote_end import HERE, FarEnd
from tests.support.network.networks import HUB, Network, entering, need_networks, network, tables
from tests.support.programs.callers import Callee, Caller, callee, caller
from tests.support.runs.wardens import end_warden
from tests.support.servers.name_server import serving

pytestmark = pytest.mark.systems
PORT = 8080
FAR, NEAR, NEAR6 = f"{HUB}:{PORT}", f"127.0.0.1:{PORT}", f"[::1]:{PORT}"
DB = f"db ({FAR}, {NEAR}, {NEAR6})"
EVERY_WAY = pytest.mark.parametrize("address", [FAR, NEAR, NEAR6])
NEVER = "60s"  # a delay that no test waits for


@dataclass
class Scene:
    net: Network
    far: FarEnd
    servers: dict[str, Callee]
    other: Caller

    @property
    def place(self) -> str:
        return self.net.spaces[0].path

    @contextmanager
    def api(self, *before: str) -> Iterator[tuple[Caller, FarFaults]]:
        with caller(entering(self.place, *before)) as api, far_faults(self.far, api.node.to_dict()) as faults:
            yield api, faults


@pytest.fixture(scope="module")
def scene(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Scene]:
    need_networks()
    with network(1) as net:
        place = net.spaces[0].path
        with (
            callee(HUB, net.hub.path, PORT) as remote,
            callee("127.0.0.1", place, PORT) as near,
            callee("::1", place, PORT) as near6,
            caller(entering(place)) as other,
        ):
            far = FarEnd(tmp_path_factory.mktemp("far"), entering(place, *HERE))
            yield Scene(net, far, {FAR: remote, NEAR: near, NEAR6: near6}, other)
            far.close()
            end_warden(far.state)
            assert tables(net.spaces[0]) == ""


@dataclass
class Standing:
    api: Caller
    faults: FarFaults
    mark: str

    def ended(self, outcome: Outcome) -> list[float]:
        """The seconds that calls with this outcome took, of those that have ended lately."""
        (reading,) = self.faults.effect(self.mark)["calls"]
        calls = array("q", b64decode(reading["ended"]))
        rows = (calls[i : i + FIELDS] for i in range(0, len(calls), FIELDS))
        return [(ended - began) / 1e9 for began, ended, how in rows if how == outcome]


@pytest.fixture(scope="class")
def run(scene: Scene) -> Iterator[Standing]:
    """The pool is older than anything of chaosboard, and must outlive it."""
    with scene.api() as (api, faults):
        for address in scene.servers:
            api.call(address, pooled=f"old {address}")
        yield Standing(api, faults, mark := faults.stand(DB, {"delay": 1}))
        faults.heal(mark)
        assert api.call(FAR, pooled=f"old {FAR}")["status"] == 200


class TestWithoutProxy:
    @EVERY_WAY
    def test_latency_delays_open_and_new_connections_of_the_node_alone(
        self, scene: Scene, run: Standing, address: str
    ) -> None:
        pool = f"old {address}"
        port = run.api.call(address, pooled=pool)["port"]
        with run.faults.during("latency", to=DB, delay="50ms") as id:
            assert run.api.call(address, pooled=pool)["seconds"] >= 0.1
            assert run.api.call(address)["seconds"] >= 0.1
            large = run.api.call(address, pooled=pool, size=500_000)
            assert (large["size"], large["seconds"] >= 0.1) == (500_000, True)
            assert run.faults.effect(id)["hits"] >= 4
        with run.faults.during("latency", to=DB, delay=NEVER) as id:
            assert scene.other.call(address, timeout=30)["status"] == 200
            run.api.begin(address, pooled=pool)
            until(lambda: run.faults.effect(id)["hits"])
        assert run.api.outcome()["port"] == port

    def test_a_partition_keeps_connections_and_the_wait_of_the_caller_is_measured(
        self, scene: Scene, run: Standing
    ) -> None:
        run.api.call(FAR, pooled="gives up")
        with run.faults.during("partition", to=DB) as id:
            for how, outcome in (({"pooled": "gives up"}, Outcome.GAVE_UP), ({}, Outcome.GAVE_UP_CONNECTING)):
                run.ended(outcome)
                run.api.begin(FAR, **how)
                until(lambda: run.faults.effect(run.mark)["calls"][0]["waiting"])
                assert run.api.give_up()["error"] == "TimeoutError"
                assert until(partial(run.ended, outcome))[-1] > 0
                run.ended(outcome)
            assert scene.other.call(FAR)["status"] == 200
            assert run.faults.effect(id)["hits"] >= 2
        assert run.api.call(FAR, pooled=f"old {FAR}")["status"] == 200

    def test_blocked_answers_let_the_request_arrive(self, scene: Scene, run: Standing) -> None:
        port, clients = run.api.call(FAR, pooled="one way")["port"], scene.servers[FAR].clients
        before = clients.count(port)
        with run.faults.during("partition", to=DB, direction="to-node") as id:
            run.api.begin(FAR, pooled="one way")
            until(lambda: clients.count(port) > before and run.faults.effect(id)["hits"])
        assert run.api.outcome()["status"] == 200

    @pytest.mark.parametrize(
        ("answer", "address", "errors"),
        [
            ("reset", FAR, errno.ECONNREFUSED),
            ("reset", NEAR6, errno.ECONNREFUSED),
            ("unreachable", FAR, errno.EHOSTUNREACH),
            ("unreachable", NEAR6, errno.EACCES),
        ],
    )
    def test_a_partition_can_answer(self, run: Standing, answer: str, address: str, errors: int) -> None:
        with run.faults.during("partition", to=DB, answer=answer):
            assert run.api.call(address)["errno"] == errors

    @pytest.mark.parametrize(
        ("fault", "params", "least"),
        [
            ("bandwidth", {"rate": "200kB"}, 0.2),
            ("duplicate", {"share": "100%"}, 0),
            ("reorder", {"share": "100%", "delay": "30ms"}, 0.06),
        ],
    )
    def test_other_packet_faults_keep_the_data(
        self, run: Standing, fault: str, params: dict[str, str], least: float
    ) -> None:
        with run.faults.during(fault, to=DB, **params) as id:
            outcome = run.api.call(FAR, pooled=f"old {FAR}", size=20_000)
            assert (outcome["size"], outcome["seconds"] >= least) == (20_000, True)
            assert run.faults.effect(id)["hits"]

    def test_loss_drops_packets(self, run: Standing) -> None:
        with run.faults.during("loss", to=DB, share="100%"):
            assert run.api.call(FAR, timeout=0.2)["error"] == "TimeoutError"

    def test_each_call_is_counted_once(self, scene: Scene, run: Standing) -> None:
        def count() -> int:
            (reading,) = run.faults.effect(run.mark)["calls"]
            return int(reading["first"]) + len(b64decode(reading["ended"])) // (8 * FIELDS)

        until(lambda: not run.faults.effect(run.mark)["calls"][0]["waiting"])
        before = count()
        with run.faults.during("latency", to=DB, delay="300ms"):  # so that TCP sends it again
            run.api.call(FAR, pooled=f"old {FAR}")
        for _ in range(3):
            scene.other.call(FAR)
            run.api.call(FAR)
        assert until(lambda: (now := count()) >= before + 4 and now) == before + 4


@EVERY_WAY
def test_reset_reaches_idle_connections_at_both_ends(scene: Scene, address: str) -> None:
    server = scene.servers[address]
    with scene.api() as (api, faults):
        scene.other.call(address, pooled=address)
        port = api.call(address, pooled="idle")["port"]
        with faults.during("reset", to=address):
            until(lambda: port in server.closed)
            assert api.call(address, pooled="idle")["errno"] == errno.ECONNRESET
            assert api.call(address)["errno"] in (errno.ECONNRESET, errno.EPIPE)
            assert scene.other.call(address, pooled=address)["status"] == 200
        assert api.call(address)["status"] == 200


def test_request_faults_pass_a_link_that_stands_for_the_whole_run(scene: Scene) -> None:
    with scene.api() as (api, faults):
        api.call(FAR, pooled="before")
        standing = faults.stand(DB, {"http_abort": {}})
        assert api.call(FAR, pooled="before")["errno"] == errno.ECONNRESET
        for address, server in scene.servers.items():
            assert api.call(address, pooled=address)["status"] == 200
            with faults.during("http-abort", to=DB) as id:
                assert api.call(address, pooled=address)["status"] == 503
                assert scene.other.call(address)["status"] == 200
                assert faults.effect(id)["text"] == "hit 1 request"
            before = len(server.clients)
            with faults.during("lose-response", to=DB, reset=True):
                assert "error" in api.call(address)
                assert len(server.clients) > before
        api.call(FAR, pooled="during")
        with faults.during("latency", to=DB, delay="50ms"):
            assert api.call(FAR, pooled="during")["seconds"] >= 0.1
        faults.heal(standing)
        assert api.call(FAR, pooled="during")["error"] != "TimeoutError"
        assert api.call(FAR)["status"] == 200


def test_a_program_that_marks_its_own_packets_alike_is_left_alone(scene: Scene) -> None:
    with scene.api() as (api, faults), faults.during("http-abort", to=FAR) as id:
        assert api.call(FAR)["status"] == 503
        with networks.inside(scene.place, socket.socket) as other:
            other.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, rules.call_packet_mark(id))
            other.settimeout(DEADLINE)
            other.connect(("127.0.0.1", PORT))
            other.sendall(b"POST / HTTP/1.1\r\nContent-Length: 0\r\n\r\n")
            assert other.recv(100).startswith(b"HTTP/1.1 200")


def test_a_name_is_followed_as_the_caller_resolves_it(scene: Scene, tmp_path: Path) -> None:
    (hosts := tmp_path / "hosts").write_text("")
    (resolv := tmp_path / "resolv.conf").write_text(f"nameserver {HUB}\nsearch shop.test\n")
    script = f'mount --bind {hosts} /etc/hosts && mount --bind {resolv} /etc/resolv.conf && exec "$@"'
    known, name = {"pay.shop.test.": HUB}, f"pay:{PORT}"
    with (
        serving(HUB, known, scene.net.hub.path),
        scene.api("unshare", "--mount", "sh", "-c", script, "sh") as (api, faults),
    ):
        assert "it can't resolve typo" in faults.prepare("x", "partition", to="typo:80")["error"]
        known["mail.shop.test."] = HUB
        with faults.during("disconnect", to=name, fail_lookups=True) as id:
            assert api.call(name)["error"] == "gaierror"
            assert faults.effect(id)["hits"]
            assert api.call(f"mail:{PORT}")["status"] == 200
        with faults.during("move-address", to=name) as id:
            assert api.call(f"{HUB}:{PORT}")["errno"] == errno.ECONNREFUSED  # as with a cached address
            assert (
                api.call(f"mail:{PORT}")["errno"] == errno.ECONNREFUSED
            )  # another name's lookup is of no use
            assert faults.effect(id)["hits"]
            assert api.call(name)["status"] == 200
        with faults.during("move-address", to=name) as id:
            assert api.call(f"{HUB}:{PORT}")["errno"] == errno.ECONNREFUSED
            for pid in marked(id):
                os.kill(pid, signal.SIGKILL)
            until(lambda: not marked(id))
            assert api.call(f"{HUB}:{PORT}")["status"] == 200
        with faults.during("partition", to=name, answer="reset"):
            assert api.call(name)["errno"] == errno.ECONNREFUSED
            assert api.call(NEAR)["status"] == 200
            known["pay.shop.test."] = "127.0.0.1"
            assert api.call(name)["errno"] == errno.ECONNREFUSED
            assert api.call(NEAR6)["status"] == 200
            hosts.write_text("::1 pay\n")
            assert api.call(name)["errno"] == errno.ECONNREFUSED
        assert "pay is in /etc/hosts" in faults.prepare("x", "move-address", to=name)["error"]


def test_a_control_group_of_v2_keeps_other_callers_out_of_the_queue(scene: Scene) -> None:
    (mount,) = (mount for mount in hierarchies.mounted_hierarchies() if mount.version == 2)
    (group := Path(mount.at, f"test-outgoing-{os.getpid()}")).mkdir()
    try:
        with scene.api("sh", "-c", f'echo $$ > {group}/cgroup.procs && exec "$@"', "sh") as (api, faults):
            id = faults.inject("partition", to=FAR, answer="reset")
            if (
                os.stat("/proc/self/ns/cgroup").st_ino == 0xEFFFFFFB
            ):  # else nftables counts levels differently
                until(lambda: "socket cgroupv2" in tables(scene.net.spaces[0]))
            assert api.call(FAR)["errno"] == errno.ECONNREFUSED
            assert scene.other.call(FAR)["status"] == 200
            assert faults.effect(id)["hits"] >= 1
    finally:
        group.rmdir()


def test_a_node_is_followed_when_it_restarts(scene: Scene, tmp_path: Path) -> None:
    file = tmp_path / "api.pid"
    node = {"name": "api1", "address": "", "driver": {"process": {"pid_file": str(file)}}}
    with caller(entering(scene.place)) as first, caller(entering(scene.place)) as second:
        file.write_text(str(first.process.pid))
        with far_faults(scene.far, node) as faults, faults.during("partition", to=FAR, answer="reset"):
            assert second.call(FAR)["status"] == 200
            first.process.kill()
            file.write_text(str(second.process.pid))
            until(lambda: second.call(FAR).get("errno") == errno.ECONNREFUSED)


def test_a_connection_goes_on_while_the_process_that_holds_its_packet_hangs(scene: Scene) -> None:
    with scene.api() as (api, faults):
        id = faults.stand(FAR, {"delay": 1})
        for pid in marked(id):
            os.kill(pid, signal.SIGSTOP)
        assert api.call(FAR, timeout=DEADLINE)["status"] == 200


@pytest.mark.parametrize(
    ("fault", "params"),
    [("partition", {}), ("hang", {"at": "connect"}), ("http-delay", {"delay": NEVER}), ("half-open", {})],
)
def test_calls_pass_again_when_all_of_chaosboard_is_killed(
    scene: Scene, tmp_path: Path, fault: str, params: dict[str, Any]
) -> None:
    far = FarEnd(tmp_path / "far", entering(scene.place, *HERE))
    with caller(entering(scene.place)) as api, far_faults(far, api.node.to_dict()) as faults:
        api.call(FAR, pooled="kept")
        api.call(FAR, pooled=(old := "old" * (fault == "half-open")))
        id = faults.inject(fault, to=FAR, **params)
        assert api.call(FAR, pooled=old, timeout=0.2)["error"] == "TimeoutError"
        assert faults.effect(id)["holds"]
        if fault == "hang":
            api.begin(FAR, pooled="kept")
            until(lambda: faults.effect(id)["hits"] == 2)
        far.process.kill()
        far.close()
        end_warden(far.state)
        for pid in marked(id):
            os.kill(pid, signal.SIGKILL)
        until(lambda: not marked(id))
        assert fault != "hang" or api.outcome()["status"] == 200
        assert api.call(FAR)["status"] == 200
        assert fault not in ("partition", "half-open") or api.call(FAR, pooled="kept")["status"] == 200
        until(lambda: not any(map(nft.is_live, networks.inside(scene.place, lambda: nft.read(id)))))
        heal = entering(
            scene.place, sys.executable, "-m", "engine", "heal", "--all", "--state", str(far.state)
        )
        subprocess.run(heal, check=True, capture_output=True)
        assert (undo.records(far.state), tables(scene.net.spaces[0])) == ([], "")
