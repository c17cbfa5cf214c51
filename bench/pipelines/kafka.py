"""Two APIs behind HAProxy hand orders to three Kafka brokers, and a consumer stores them in PostgreSQL.

The consumer drops an order if its INSERT fails. All else has its defaults, or the values of Kafka's sample file.
"""

import json
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from bench.pipelines.dashboard import Dashboard
from bench.pipelines.pipeline import DATABASE_HOST, START_LIMIT, Crash, Pipeline, stop_processes
from engine.formats.json_object import Json
from engine.lab.programs import HAPROXY
from engine.stores.kafka.lab import java
from tests.support.harness.deadline import until

PROGRAMS = Path(__file__).with_name("kafka_programs")
BROKERS = {1: "127.0.1.21", 2: "127.0.1.22", 3: "127.0.2.21"}
BOOTSTRAP = ",".join(f"{host}:9092" for host in BROKERS.values())
APIS = ("127.0.1.11", "127.0.2.11")
RACKS = {1: "a", 2: "a", 3: "b"}
OFFSETS_PARTITIONS = 6
SHORT_TIMEOUTS = (
    "broker.session.timeout.ms=4000",
    "broker.heartbeat.interval.ms=1000",
    "controller.quorum.fetch.timeout.ms=1000",
    "controller.quorum.election.timeout.ms=500",
)
HAPROXY_CONFIG = f"""\
defaults
  mode http
  timeout connect 1s
  timeout client 30s
  timeout server 10s
  retries 2
  option redispatch 1
frontend shop
  bind 127.0.10.1:8080
  default_backend api
backend api
  option httpchk GET /health
  server api-a {APIS[0]}:8081 check inter 2s
  server api-b {APIS[1]}:8081 check inter 2s
"""


class Kafka(Pipeline):
    name = "kafka"
    crash_names = ("database", "consumer", "coordinator", "broker", "zone")
    url = "http://127.0.10.1:8080/orders"
    database = f"postgresql://shop:shop@{DATABASE_HOST}:5432/shop"
    libraries = ("confluent-kafka==2.17.0", "psycopg[binary]")

    def start(self) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(self._format_broker, BROKERS))
        for number in BROKERS:
            self._start_broker(number)
        self.start_postgres()
        topic = [
            "--topic=orders",
            "--partitions=3",
            "--replication-factor=3",
            "--config=min.insync.replicas=2",
        ]
        until(lambda: self._run_tool("TopicCommand", "--create", "--if-not-exists", *topic), START_LIMIT)
        for host in APIS:
            self.spawn("api", [self.python, PROGRAMS / "api.py", host, "8081"], {"KAFKA_BROKERS": BOOTSTRAP})
        self._consumer_settings = {"KAFKA_BROKERS": BOOTSTRAP, "DATABASE_URL": self.database}
        self._deploy_consumer()
        (config := self.folder / "haproxy.cfg").write_text(HAPROXY_CONFIG)
        self.spawn("haproxy", [HAPROXY.get(), "-f", config])

    def add_to(self, dashboard: Dashboard) -> None:
        nodes = [
            {"name": f"kafka{number}", "address": f"{host}:9092", "driver": {"process": {"port": 9092}}}
            for number, host in BROKERS.items()
        ]
        dashboard.board.api(
            "POST", "services", {"name": "kafka", "kind": "kafka", "nodes": nodes, "force": True}
        )
        dashboard.set_up(self.url)
        self._dashboard = dashboard

    def crash(self, name: str) -> Crash:
        match name:
            case "consumer":  # two experiments show the same finding
                kills = [_kill("consumer", "all", seconds, limit=20) for seconds in (3, 5)]
                return Crash(
                    kills, "session.timeout.ms", partial(self._deploy_consumer, SESSION_TIMEOUT_MS="6000")
                )
            case "coordinator":
                kill = _kill("kafka", "coordinator:order-writer", 50, limit=30)
                return Crash([kill], "__consumer_offsets", self._replicate_offsets)
            case "broker":
                self._replicate_offsets()  # or else a leader that also coordinates shows a second defect
                kill = _kill("kafka", "leader:orders-0", 15, limit=8)
                return Crash([kill], ".*".join(SHORT_TIMEOUTS), self._shorten_timeouts)
            case "zone":
                return self._prepare_zone()
        kill = _kill("postgres", "all", 3, limit=30)
        kill["recovery"]["redelivery"] = "5s"
        return Crash([kill], "retry", partial(self._deploy_consumer, RETRY="1"))

    def _prepare_zone(self) -> Crash:
        """Zone a has one API, two brokers and the consumer. The database is in no zone, since it has no failover."""
        self._replicate_offsets()
        for service, zones in (("api", "ab"), ("kafka", RACKS.values()), ("consumer", "a")):
            self._dashboard.place_nodes(service, zones)
        loss = _kill("haproxy", "all", 70, limit=60) | {
            "name": "Zone a is lost",
            "faults": [{"for": "70s", "until": "recovered", "lose": {"zone": "a"}}],
        }
        return Crash([loss], "controllers of kafka.*node of consumer", self._spread_zones, by_recovery=True)

    def _spread_zones(self) -> None:
        """All zones are on one host, so moving a broker is only a new label."""
        self._dashboard.place_nodes("kafka", "acb")
        program = shutil.copy(PROGRAMS / "consumer.py", self.folder / "second_writer.py")
        self.spawn("consumer", [self.python, program], self._consumer_settings)
        added = {"name": "consumer2", "driver": {"process": {"match": str(program)}}}
        self._dashboard.place_nodes("consumer", "ab", [added])

    def _format_broker(self, number: int) -> None:
        settings = {
            "process.roles": "broker,controller",
            "node.id": number,
            "controller.quorum.voters": ",".join(f"{each}@{host}:9093" for each, host in BROKERS.items()),
            "listeners": f"PLAINTEXT://{BROKERS[number]}:9092,CONTROLLER://{BROKERS[number]}:9093",
            "advertised.listeners": f"PLAINTEXT://{BROKERS[number]}:9092",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": self.folder / f"kafka{number}",
            "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": OFFSETS_PARTITIONS,
            "num.network.threads": 1,
            "num.io.threads": 2,
            "log.cleaner.dedupe.buffer.size": 8 << 20,
        }
        file = self._properties(number)
        file.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        command = java("kafka.tools.StorageTool", "format", "-t", "b3JkZXItcGlwZWxpbmUtMQ", "-c", str(file))
        subprocess.run(command, check=True, capture_output=True)

    def _properties(self, number: int) -> Path:
        return self.folder / f"kafka{number}.properties"

    def _start_broker(self, number: int) -> None:
        self.spawn(f"kafka{number}", java("kafka.Kafka", str(self._properties(number)), heap=256 << 20))

    def _deploy_consumer(self, **settings: str) -> None:
        stop_processes(PROGRAMS / "consumer.py")
        self._consumer_settings |= settings
        self.spawn("consumer", [self.python, PROGRAMS / "consumer.py"], self._consumer_settings)

    def _replicate_offsets(self) -> None:
        partitions = [
            {"topic": "__consumer_offsets", "partition": number, "replicas": list(BROKERS)}
            for number in range(OFFSETS_PARTITIONS)
        ]
        (plan := self.folder / "offsets.json").write_text(
            json.dumps({"version": 1, "partitions": partitions})
        )
        assert self._run_tool(
            "reassign.ReassignPartitionsCommand", f"--reassignment-json-file={plan}", "--execute"
        )
        until(self._is_in_sync, START_LIMIT)

    def _shorten_timeouts(self) -> None:
        for number in BROKERS:
            with self._properties(number).open("a") as file:
                file.writelines(f"{setting}\n" for setting in SHORT_TIMEOUTS)
            stop_processes(self._properties(number))
            self._start_broker(number)
            until(self._is_in_sync, START_LIMIT)

    def _is_in_sync(self) -> bool:
        described = self._run_tool("TopicCommand", "--describe")
        replicas = [line.split("Isr: ")[1].split()[0] for line in described.splitlines() if "Isr: " in line]
        return bool(replicas) and all(len(each.split(",")) == len(BROKERS) for each in replicas)

    def _run_tool(self, name: str, *arguments: str) -> str:
        """Returns what one of Kafka's console tools prints, or "" if it fails."""
        command = java(f"org.apache.kafka.tools.{name}", f"--bootstrap-server={BOOTSTRAP}", *arguments)
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return "" if done.returncode else done.stdout


def _kill(service: str, nodes: str, seconds: int, limit: int) -> Json:
    """Returns an experiment like the page's Kill, in which users must recover within `limit` seconds."""
    probes = {
        "haproxy": "http",
        "api": "http",
        "kafka": "kafka",
        "consumer": "worker",
        "postgres": "postgres",
    }
    return {
        "name": f"Kill {service} for {seconds} s",
        "target": service,
        "steady_state": [
            {"probe": {probe: {}}, "every": "500ms", "tolerance": {"availability": ">= 99%"}}
            | ({} if name == service else {"service": name})
            for name, probe in sorted(probes.items(), key=lambda item: item[0] != service)
        ],
        "watch": [name for name in probes if name != service],
        "baseline": "5s",
        "faults": [{"at": "0s", "for": f"{seconds}s", "kill": {"nodes": [nodes]}}],
        "recovery": {"timeout": "90s", "stable": "5s", "redelivery": "60s"},
        "expect": {"users_recover_within": f"{limit}s", "lost_writes": 0},
    }
