"""A replica set of three with a key file and a user, started from configuration files with `fork`."""

import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from pymongo import MongoClient
from pymongo.errors import PyMongoError

from bench.failover import System, servers
from engine.host import marked
from engine.lab import rights
from engine.lab.cluster import STOP_GRACE, servers_in
from engine.stores.mongodb.lab import MONGOD
from tests.support.harness.deadline import until

MEMBERS = {"alpha": 27101, "beta": 27102, "gamma": 27103}
PASSWORD = "orders-pw"
SETTINGS = """\
net: {{bindIp: 127.0.0.1, port: {port}, unixDomainSocket: {{enabled: false}}}}
storage: {{dbPath: {folder}/{name}, wiredTiger: {{engineConfig: {{cacheSizeGB: 0.25}}}}}}
systemLog: {{destination: file, path: {folder}/{name}.mongod.log, logAppend: true}}
processManagement: {{fork: true}}
security: {{keyFile: {folder}/key}}
replication: {{replSetName: orders}}
"""


def _hello(port: int) -> dict[str, Any]:
    with suppress(PyMongoError), MongoClient[Any]("127.0.0.1", port, directConnection=True) as client:
        return dict(client.admin.command("hello"))
    return {}


@contextmanager
def _forked(folder: Path) -> Iterator[None]:
    """Ends the servers, which `fork` has moved out of their working directory."""
    try:
        yield
    finally:
        marked.stop(servers_in(folder), grace=STOP_GRACE)


@contextmanager
def started(folder: Path) -> Iterator[System]:
    nodes = [f"127.0.0.1:{port}" for port in MEMBERS.values()]
    (folder / "key").write_text(secrets.token_hex(32))
    rights.give_to_nobody(folder / "key").chmod(0o400)
    with _forked(folder), servers(folder) as spawn:
        for name, port in MEMBERS.items():
            (folder / name).mkdir()
            rights.give_to_nobody(folder / name)
            (folder / f"{name}.conf").write_text(SETTINGS.format(name=name, port=port, folder=folder))
            spawn(name, MONGOD.get(), "--config", str(folder / f"{name}.conf"))
        until(lambda: all(map(_hello, MEMBERS.values())))
        members = [{"_id": i, "host": address} for i, address in enumerate(nodes)]
        with MongoClient[Any](nodes[0], directConnection=True) as first:
            first.admin.command("replSetInitiate", {"_id": "orders", "members": members})
        until(lambda: all("primary" in _hello(port) for port in MEMBERS.values()))
        with MongoClient[Any](nodes) as anonymous:  # from localhost, it may create the first user
            anonymous.admin.command("createUser", "root", pwd=PASSWORD, roles=["root"], writeConcern={"w": 3})
        url = f"mongodb://root:{PASSWORD}@{','.join(nodes)}/?replicaSet=orders&timeoutMS=1000"
        with MongoClient[Any](url) as client:
            login = {"User": "root", "Password": PASSWORD}
            yield System(nodes, lambda number: client.shop.stopwatch.insert_one({"_id": number}), login=login)
