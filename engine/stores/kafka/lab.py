import asyncio
import secrets
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar, NamedTuple

from engine.formats.json_object import Json
from engine.lab import programs, self_signed
from engine.lab.links import Door
from engine.lab.programs import FETCHED, JAVA, Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param
from engine.runtime import extras
from engine.stores.kafka.protocol import broker as kafka_broker
from engine.target import split_address
from engine.wire import WireError

VERSION = "4.1.2"
KAFKA = Program(
    "Kafka",
    (),
    "",
    elsewhere=(f"{FETCHED}/packages/maven-kafka_2.13/kafka_2.13-*.jar",),
    maven=(
        f"org.apache.kafka:kafka_2.13:{VERSION}",
        f"org.apache.kafka:kafka-tools:{VERSION}",  # the console consumer and its siblings
        "org.slf4j:slf4j-api:2.0.17",
        "org.slf4j:slf4j-simple:2.0.17",
    ),
)
FLAGS = (
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-XX:-UsePerfData",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Djava.net.preferIPv4Stack=true",
    "-Dorg.slf4j.simpleLogger.showDateTime=true",
    "-Dorg.slf4j.simpleLogger.dateTimeFormat=yyyy-MM-dd'T'HH:mm:ss.SSS",
)
SMALL = {  # only sizes differ from the stock settings, so that failovers take their usual time
    "num.network.threads": 1,
    "num.io.threads": 2,
    "background.threads": 2,
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "log.cleaner.dedupe.buffer.size": 2 << 20,
    "log.index.size.max.bytes": 1 << 20,
}
USER = "lab"
PASSWORD_FILE, CERTIFICATE_FILE = "lab.password", "lab.crt"
TIMEOUT = 5.0  # seconds for an answer


class Listeners(NamedTuple):
    clients: Door
    peers: Door
    controller: Door


@dataclass(frozen=True)
class Kafka(System):
    """Apache Kafka in KRaft mode. Each node is a broker and a controller."""

    kinds: ClassVar[Mapping[str, str]] = {"": "kafka"}
    needs: ClassVar[tuple[Program, ...]] = (JAVA, KAFKA)
    linked: ClassVar[str] = "brokers, and clients and each broker"

    heap: int = param(256 << 20, unit="size", help="Java heap of each node.", least=128 << 20, most=16 << 30)
    secure: bool = param(False, help=f"Clients need TLS, and log in as {USER} with PLAIN or SCRAM.")
    settings: dict[str, str] = param(
        {}, help="Extra settings for each broker, for example {num.partitions: 3}."
    )

    def lay_out(self, site: Site) -> list[Server]:
        extras.require("kafka")
        rows = [
            Listeners(*(site.door(f"{host}:{port}") for port in ports))
            for host, ports in zip(site.hosts, site.ports(9092, 9094, 9093), strict=True)
        ]
        password = secrets.token_hex(12) if self.secure else ""
        security = _set_up_security(site, password) if self.secure else {}
        files = [site.directory / f"{name}.properties" for name in self.names]
        for number, (name, file) in enumerate(zip(self.names, files, strict=True), 1):
            settings = self._settings(number, rows) | security | self.settings
            settings["log.dirs"] = site.fresh(f"{name}.data")
            file.touch(0o600)
            file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        _format_storage(files, password)
        return [
            Server(
                name,
                row.clients.listen,
                site.directory,
                place,
                java("kafka.Kafka", str(file), heap=self.heap),
                behind=row.clients.upstream,
                doors=(row.peers, row.controller),
            )
            for name, place, row, file in zip(self.names, site.places, rows, files, strict=True)
        ]

    def _settings(self, number: int, rows: list[Listeners]) -> Json:
        """Returns one broker's settings. It listens behind its link proxies, and advertises their addresses."""
        own = {name.upper(): door for name, door in rows[number - 1]._asdict().items()}
        protocol, replicas = "SASL_SSL" if self.secure else "PLAINTEXT", min(self.nodes, 3)
        return {
            **SMALL,
            "node.id": number,
            "process.roles": "broker,controller",
            "controller.quorum.voters": ",".join(
                f"{i}@{row.controller.listen}" for i, row in enumerate(rows, 1)
            ),
            "listeners": ",".join(f"{name}://{door.upstream}" for name, door in own.items()),
            "advertised.listeners": ",".join(f"{name}://{door.listen}" for name, door in own.items()),
            "listener.security.protocol.map": f"CLIENTS:{protocol},PEERS:PLAINTEXT,CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "PEERS",
            "controller.listener.names": "CONTROLLER",
            "default.replication.factor": replicas,
            "offsets.topic.replication.factor": replicas,
            "transaction.state.log.replication.factor": replicas,
            "share.coordinator.state.topic.replication.factor": replicas,
            "min.insync.replicas": replicas // 2 + 1 if replicas > 2 else 1,
            "transaction.state.log.min.isr": replicas // 2 + 1 if replicas > 2 else 1,
        }

    def connection(self, site: Site, group: str) -> Json:
        if not self.secure:
            return {}
        password, ca = site.directory / PASSWORD_FILE, site.directory / CERTIFICATE_FILE
        return {"tls": True, "ca": str(ca), "user": USER, "password": f"file:{password}"}

    def ready(self, cluster: ClusterServers) -> bool:
        return all(self._is_in_sync(node) for node in cluster.nodes)

    def _is_in_sync(self, node: Server) -> bool:
        """Returns whether the broker sees all brokers and replicas in sync. Asks at its login-free peer port."""

        async def ask() -> bool:
            async with asyncio.timeout(TIMEOUT):
                with await kafka_broker.Broker.open(
                    *split_address(node.doors[0].upstream), kafka_broker.Settings()
                ) as broker:
                    known = await broker.metadata(None)
            partitions = [partition for topic in known.topics.values() for partition in topic]
            return len(known.brokers) == self.nodes and all(partition.is_whole for partition in partitions)

        try:
            return asyncio.run(ask())
        except (WireError, TimeoutError):
            return False


def java(main: str, *arguments: str, heap: int = 128 << 20) -> tuple[str, ...]:
    """Returns the command that runs one of Kafka's main classes, such as a console tool."""
    jars = Path(KAFKA.get()).with_name("*")
    return (JAVA.get(), f"-Xmx{heap >> 20}m", *FLAGS, "-cp", str(jars), main, *arguments)


def _format_storage(files: list[Path], password: str) -> None:
    users = [
        f"--add-scram={name}=[name={USER},password={password}]"
        for name in kafka_broker.MECHANISMS[:2]
        if password
    ]
    command = java("kafka.tools.StorageTool", "format", f"--cluster-id=lab{secrets.token_hex(9)}A", *users)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda file: programs.run(*command, f"--config={file}"), files))


def _set_up_security(site: Site, password: str) -> Json:
    """Writes a certificate and a password file, and returns the broker settings for TLS and SASL."""
    certificate, store, secret = (site.clear(name) for name in (CERTIFICATE_FILE, "lab.pem", PASSWORD_FILE))
    self_signed.write(certificate, store, "kafka", [*site.hosts, "127.0.0.1"])
    store.write_bytes(store.read_bytes() + certificate.read_bytes())
    secret.touch(0o600)
    secret.write_text(password)
    modules = "org.apache.kafka.common.security"
    scram = f"{modules}.scram.ScramLoginModule required;"
    return {
        "listener.name.clients.ssl.keystore.type": "PEM",
        "listener.name.clients.ssl.keystore.location": store,
        "listener.name.clients.sasl.enabled.mechanisms": ",".join(kafka_broker.MECHANISMS),
        "listener.name.clients.scram-sha-512.sasl.jaas.config": scram,
        "listener.name.clients.scram-sha-256.sasl.jaas.config": scram,
        "listener.name.clients.plain.sasl.jaas.config": (
            f'{modules}.plain.PlainLoginModule required user_{USER}="{password}";'
        ),
    }
