"""Sentinel promotes a replica that is 20 s behind. The measured data loss is compared with a plain client's."""

import json
import os
import select
import signal
import socket
import subprocess
import sys
import threading
import time
from collections import deque
from contextlib import ExitStack, suppress

import pytest
import redis
import yaml

from engine.host.network import ports
from engine.host.processes import listeners
from engine.judge.result import Result
from tests.engine.journeys.application import Answer, serving
from tests.support.databases.logins import started
from tests.support.databases.sentinel import NAME, Watched
from tests.support.harness.deadline import until
from tests.support.programs import plain_writer
from tests.support.runs.wardens import end_warden

pytestmark = [pytest.mark.systems, pytest.mark.sweep]
BEHIND = 20.0  # seconds


class DelayedLink:
    """Holds back what the primary sends to its replica. What is on the way is lost with the primary."""

    def __init__(self, primary):
        self.delay, self._primary = 0.0, primary
        self.server = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        while self.server.fileno() >= 0:
            with (
                suppress(OSError),
                self.server.accept()[0] as replica,
                socket.create_connection(("127.0.0.1", self._primary)) as primary,
            ):
                self._relay(primary, replica)

    def _relay(self, primary, replica):
        held = deque()
        while True:
            for source in select.select([primary, replica], [], [], 0.01)[0]:
                if not (data := source.recv(65536)):
                    return
                if source is replica:
                    primary.sendall(data)
                else:
                    held.append((time.monotonic() + self.delay, data))
            while held and held[0][0] <= time.monotonic():
                replica.sendall(held.popleft()[1])


@pytest.fixture
def pair(tmp_path):
    primary, replica, sentinel = ports.choose(3)
    link, cluster = DelayedLink(primary), Watched([primary, replica], [sentinel])
    with ExitStack() as stack, link.server:

        def start(port, settings, *options):
            (home := tmp_path / str(port)).mkdir()
            (conf := home / "redis.conf").write_text(f"port {port}\nbind 127.0.0.1\ndir {home}\n{settings}\n")
            stack.enter_context(started(["redis-server", str(conf), *options], port))

        start(primary, "repl-diskless-sync-delay 0")
        start(replica, f"repl-diskless-sync-delay 0\nreplicaof 127.0.0.1 {link.server.getsockname()[1]}")
        with redis.Redis(port=primary) as client:
            until(lambda: client.set("first", 1) and client.wait(1, 100))
        watch = f"sentinel monitor {NAME} 127.0.0.1 {primary} 1\nsentinel down-after-milliseconds {NAME} 2000"
        start(sentinel, watch, "--sentinel")
        until(lambda: cluster.views()[0]["num-slaves"] == 1)
        link.delay = BEHIND
        yield cluster
        for pid in listeners(primary, anew=True):  # chaosboard has started it again
            os.kill(pid, signal.SIGKILL)


@pytest.fixture
def shop(pair):
    store = redis.Sentinel([("127.0.0.1", pair.sentinels[0])]).master_for(NAME, socket_timeout=1)

    def order(asked):
        try:
            return Answer(201, store.rpush("orders", json.loads(asked.body)["ref"]))
        except redis.RedisError:
            return Answer(503)

    with serving() as application:
        application.routes["POST /orders"] = order
        yield application


@pytest.mark.parametrize(("rpo", "verdict"), [(10, "violated"), (60, "held")])
def test_the_loss_is_that_of_a_plain_client_and_is_judged_by_the_rpo(pair, shop, tmp_path, rpo, verdict):
    stored = {"name": "stored", "redis": "lrange orders 0 -1", "service": "it"}
    order = {"name": "order", "rate": "10/s", "steps": [{"post": "/orders", "json": {"ref": "{mark}"}}]}
    web = {"name": "shop", "kind": "http", "nodes": [{"name": "s1", "address": f"127.0.0.1:{shop.port}"}]}
    application = {
        "objectives": {"rto": "30s", "rpo": f"{rpo}s"},
        "targets": [
            web | {"depends_on": ["it"], "journeys": [order | {"effects": [stored]}]},
            pair.document(),
        ],
    }
    experiment = {
        "name": "The primary crashes",
        "target": "it",
        "steady_state": [{"probe": "redis", "every": "500ms"}],
        "workload": {"set": {"clients": 2, "rate": "20/s", "connect": "application"}},
        "baseline": f"{BEHIND + 3:g}s",
        "faults": [{"for": "40s", "until": "recovered", "kill": {"nodes": "leader", "keep_down": True}}],
        "recovery": {"timeout": "60s", "stable": "2s"},
    }
    for name, document in (("application", application), ("experiment", experiment)):
        (tmp_path / f"{name}.yaml").write_text(yaml.safe_dump(document))
    url, state = f"http://127.0.0.1:{shop.port}/orders", tmp_path / "state"
    witness = [sys.executable, plain_writer.__file__, url, str(pair.sentinels[0])]
    run = [sys.executable, "-m", "engine", "run", tmp_path / "experiment.yaml"]

    with subprocess.Popen(witness, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:
        try:
            environ = os.environ | {"CHAOSBOARD_STATE": str(state)}
            subprocess.run([*run, "--services", tmp_path / "application.yaml"], env=environ, timeout=200)
        finally:
            end_warden(state)
        seen = json.loads(client.communicate(timeout=30)[0])

    result = Result.from_dict(json.loads(next(state.glob("runs/*/result.json")).read_text()))
    measured = {"journey": result.journeys[0].effects[0].lost_span, "workload": result.operations.lost_span}
    print(f"plain client: {seen}, chaosboard: {measured}")
    assert seen["lost_for"] == pytest.approx(BEHIND, abs=1)
    assert [result.lost_for, *measured.values()] == pytest.approx([seen["lost_for"]] * 3, abs=1)
    assert (result.verdict, result.limits.rpo, result.needed_rollback) == (verdict, rpo, False)
    assert not result.backlogs  # the former primary is back for some seconds, without the newer orders
