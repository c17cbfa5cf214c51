"""Three brokers with stock settings, and a publisher that has the list of all three."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import amqp
import httpx

from bench.failover import System, servers
from engine.lab import rights
from engine.stores.rabbitmq.lab import ERLANG_FLAGS, RABBITMQ
from tests.support.harness.deadline import until

NODES = {"ant": 5672, "bee": 5673, "cat": 5674}
USER, PASSWORD = "shop", "shop-pw"
START_TIMEOUT = 900.0  # seconds
SETTINGS = "\n".join(
    [
        f"default_user = {USER}",
        f"default_pass = {PASSWORD}",
        "cluster_formation.peer_discovery_backend = classic_config",
        *(
            f"cluster_formation.classic_config.nodes.{i} = {name}@localhost"
            for i, name in enumerate(NODES, 1)
        ),
    ]
)


class Publisher:
    """Writes to the run's queue once it exists, since each queue has a leader of its own."""

    def __init__(self) -> None:
        self.queue = ""
        self.ports = list(NODES.values())
        self.own = threading.local()

    def write(self, number: int) -> None:
        if not self.queue and number % 10 == 0:
            self.queue = next((queue["name"] for queue in _get("queues?disable_stats=true")), self.queue)
        for port in list(self.ports):
            try:
                return self._publish(port)
            except ConnectionError:
                self.ports = [*(other for other in self.ports if other != port), port]
        raise ConnectionError("no broker takes the message")

    def _publish(self, port: int) -> None:
        channel: Any = vars(self.own).pop(str(port), None)
        if channel is None:
            connection = amqp.Connection(f"127.0.0.1:{port}", USER, PASSWORD, confirm_publish=True)
            connection.connect()
            channel = connection.channel()
        message = amqp.Message("stopwatch", expiration="0")
        channel.basic_publish(message, routing_key=self.queue, confirm_timeout=1.0)
        vars(self.own)[str(port)] = channel


def _get(path: str) -> Any:
    with suppress(httpx.HTTPError, ValueError):
        url = f"http://127.0.0.1:15672/api/{path}"
        return httpx.get(url, auth=(USER, PASSWORD), trust_env=False, verify=False).raise_for_status().json()
    return []


def _environ(home: Path, port: int) -> dict[str, str]:
    rights.give_to_nobody(home)
    (home / "rabbitmq.conf").write_text(f"{SETTINGS}\nmanagement.tcp.port = {port + 10000}\n")
    (home / "plugins").write_text("[rabbitmq_management].\n")
    return {
        "HOME": str(home),
        "RABBITMQ_NODENAME": f"{home.name}@localhost",
        "RABBITMQ_NODE_PORT": str(port),
        "RABBITMQ_MNESIA_BASE": str(home),
        "RABBITMQ_LOG_BASE": str(home),
        "RABBITMQ_CONFIG_FILE": str(home / "rabbitmq.conf"),
        "RABBITMQ_CONF_ENV_FILE": str(home / "env.conf"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(home / "plugins"),
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f"{ERLANG_FLAGS} -setcookie bench",
    }


@contextmanager
def started(folder: Path) -> Iterator[System]:
    with servers(folder) as spawn:
        spawn("epmd", "epmd")
        for name, port in NODES.items():
            (folder / name).mkdir()
            spawn(name, RABBITMQ.get(), **_environ(folder / name, port))
        until(lambda: [node.get("running") for node in _get("nodes")] == [True] * len(NODES), START_TIMEOUT)
        nodes = [f"127.0.0.1:{port}" for port in NODES.values()]
        yield System(nodes, Publisher().write, login={"User": USER, "Password": PASSWORD})
