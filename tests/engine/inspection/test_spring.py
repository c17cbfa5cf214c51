"""Discovery reads a Spring Boot service's name, health pages and dependencies from its settings."""

import os
import shutil
import subprocess
import zipfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import psutil
import pytest

from engine.drivers.docker.reach import Reach
from engine.host.network import networks, ports
from engine.host.sockets.call_record import Listener, Record
from engine.inspection._places import Places
from engine.inspection.dependency_settings import spring
from engine.inspection.dependency_settings.spring import Boot
from engine.inspection.discovery import described, of_endpoints
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports import protocols
from engine.inspection.sources import containers
from engine.inspection.sources.processes import PORTS, Processes
from engine.journeys.recording import front_page, survey
from tests.engine.inspection.test_traffic import Serve, serve  # noqa: F401 - a fixture
from tests.support.harness.deadline import until
from tests.support.network.labs import missing

Start = Callable[..., Boot]
UP = '{"status": "UP"}'
NAME = "spring.application.name"
MANIFEST = (
    "Main-Class: org.springframework.boot.loader.launch.JarLauncher\r\n"
    "Start-Class: com.example.shop.Order\r\n DeskApplication\r\n"
)
LIBRARIES = ("spring-boot-4.0.0.jar", "spring-boot-actuator-4.0.0.jar")


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Start:
    """Lets this process look like a JVM. A file whose name begins with `jar:` is among the classes of app.jar."""

    def boot(files: dict[str, str | bytes], line: str = "-jar app.jar", **variables: str) -> Boot:
        with zipfile.ZipFile(tmp_path / "app.jar", "w") as jar:
            jar.writestr("META-INF/MANIFEST.MF", MANIFEST)
            for library in LIBRARIES:
                jar.writestr(f"BOOT-INF/lib/{library}", "")
            for name, text in files.items():
                if name.startswith("jar:"):
                    jar.writestr(f"BOOT-INF/classes/{name[4:]}", text)
                else:
                    (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
                    (tmp_path / name).write_bytes(text if isinstance(text, bytes) else text.encode())
        monkeypatch.chdir(tmp_path)
        monkeypatch.setattr(psutil.Process, "cmdline", lambda _: ["java", *line.split()])
        monkeypatch.setattr(psutil.Process, "environ", lambda _: variables)
        return spring.of_process(os.getpid())

    return boot


def test_each_source_of_the_name_beats_those_before_it(start: Start) -> None:
    files: dict[str, str | bytes] = {}
    places = ("jar:application.yml", "jar:application.properties", "jar:config/application.properties")
    places += ("jar:application-default.properties", "application.properties", "config/application.yaml")
    for number, place in enumerate((*places, "config/extra/application.properties")):
        files[place] = f"{NAME}: file{number}"
        assert start(files).name == f"file{number}"
    variables = {"SPRING_APPLICATION_NAME": "variable"}
    assert start(files, **variables).name == "variable"
    assert start(files, **variables, JAVA_TOOL_OPTIONS=f"-Xmx1g -D{NAME}=tool").name == "tool"
    line = f"-D{NAME}=system -jar app.jar"
    assert start(files, line, **variables).name == "system"
    variables["SPRING_APPLICATION_JSON"] = '{"spring": {"application.name": "json"}}'
    assert start(files, line, **variables).name == "json"
    assert start(files, f"{line} --{NAME}=argument", **variables).name == "argument"


@pytest.mark.parametrize(
    ("file", "text", "name"),
    [
        ("properties", f"# a note\r\n{NAME} = orders  \r\n", "orders"),
        ("properties", f"{NAME}:ord\\\n   ers", "orders"),
        ("properties", f"# caf\xe9\n{NAME} Order Desk".encode("latin-1"), "Order-Desk"),
        ("properties", f"{NAME}=${{APP:${{team.name}}-api}}\nteam.name=orders", "orders-api"),
        ("properties", f"{NAME}=${{UNSET}}", ""),
        ("properties", f"{NAME}=${{{NAME}}}${{{NAME}}}", ""),
        ("properties", f"{NAME}=caf\xe9s".encode("latin-1"), "caf\xe9s"),
        ("yml", f"\ufeff{NAME}: cafe\u0301s", "caf\xe9s"),
        ("properties", f"{NAME}=@project.name@", ""),
        ("properties", f"{NAME}=orders\n#---\nspring.config.activate.on-profile=dev\n{NAME}=dev", "orders"),
        ("yml", "spring:\r\n  application:\r\n    name: 'orders' # a note\r\n", "orders"),
        (
            "yml",
            f"{NAME}: orders\n---\nspring.config.activate.on-cloud-platform: kubernetes\n{NAME}: pod",
            "orders",
        ),
        ("yml", "spring:\n\tapplication: [", ""),
        ("yml", "- a list", ""),
    ],
)
def test_files_are_read_as_people_save_them(start: Start, file: str, text: str | bytes, name: str) -> None:
    boot = start({f"application.{file}": text})
    assert (boot.name, boot.built_as) == (name, "order-desk")


@pytest.mark.parametrize(
    ("active", "name"),
    [("", "plain"), ("prod", "prod"), ("prod,eu", "plain-eu"), ("eu,test", "test"), ("live", "prod")],
)
def test_profiles_choose_documents_and_files(start: Start, active: str, name: str) -> None:
    documents = (
        f"{NAME}: plain\nspring.profiles.group.live: [prod]",
        f"spring.config.activate.on-profile: 'prod & !(eu | us)'\n{NAME}: prod",
        f"spring.config.activate.on-profile: [eu, us]\n{NAME}: plain-eu",
    )
    files = {"jar:application.yml": "\n---\n".join(documents), "jar:application-test.yml": f"{NAME}: test"}
    assert start(files, SPRING_PROFILES_ACTIVE=active).name == name


def test_named_and_imported_files_are_read(start: Start) -> None:
    files = {
        "jar:application.properties": f"{NAME}=${{APP}}\nspring.config.import=optional:file:.env[.properties]",
        ".env": "APP=imported",
        "etc/shop.yml": f"{NAME}: named\nspring.config.import: shop.yml",
    }
    assert start(files).name == "imported"
    assert start(files, "-jar app.jar --spring.config.location=file:etc/shop.yml").name == "named"
    assert start(files, SPRING_CONFIG_ADDITIONALLOCATION="etc/", SPRING_CONFIG_NAME="shop").name == "named"


def test_a_class_path_is_read_and_other_java_programs_are_left_alone(start: Start) -> None:
    files = {"classes/application.properties": f"{NAME}=orders", **{f"lib/{name}": "" for name in LIBRARIES}}
    boot = start(files, "-cp classes:lib/* com.example.billing.Main")
    assert (boot.name, boot.built_as, boot.health_paths[0]) == ("orders", "billing", "/actuator/health")
    assert not start(files, f"-cp classes:lib/{LIBRARIES[0]} com.example.Main").health_paths
    assert start(files, "-cp classes com.example.Main") == Boot()


@pytest.mark.parametrize(
    ("settings", "page"),
    [
        ("", {"path": "/actuator/health"}),
        (
            "server.servlet.contextPath=/shop/ spring.mvc.servlet.path=/api",
            {"path": "/shop/api/actuator/health"},
        ),
        (
            "management.endpoints.web.base-path=/ management.endpoints.web.path-mapping.health=up",
            {"path": "/up"},
        ),
        ("management.server.port=8080 management.server.base-path=/unused", {"path": "/actuator/health"}),
        (
            "management.server.port=8081 management.server.base-path=/ops server.servlet.context-path=/shop",
            {"port": 18081, "path": "/ops/actuator/health"},
        ),
        (
            "management.server.port=8082 management.endpoint.health.probes.add-additional-paths=true",
            {"path": "/readyz"},
        ),
    ],
)
def test_the_health_page_follows_the_settings(start: Start, settings: str, page: dict[str, object]) -> None:
    boot = start({"jar:application.properties": settings.replace(" ", "\n")})
    assert boot.health_pages(8080, {8080: 18080, 8081: 18081})[0] == page


@pytest.mark.parametrize(
    ("settings", "calls"),
    [
        ("datasource.url=jdbc:postgresql://db/shop?password=${UNSET}", "db:5432"),
        ("datasource.url=jdbc:mysql:replication://a:3307,[::1]/shop?user=a@b", "a:3307 ::1:3306"),
        ("datasource.url=jdbc:postgresql://${DB_HOST:localhost}:${DB_PORT}/shop", "localhost:6432"),
        ("datasource.url=jdbc:postgresql://${UNSET}/shop", ""),
        ("datasource.url=jdbc:h2:mem:shop", ""),
        ("datasource.url=jdbc:tc:postgresql://unused/shop", ""),
        ("kafka.bootstrap-servers=PLAINTEXT://k1:9093,PLAINTEXT://k2:9093", "k1:9093 k2:9093"),
        ("kafka.bootstrap-servers[0]=k1:9092 kafka.bootstrap-servers[1]=k2:9092", "k1:9092 k2:9092"),
        ("data.redis.port=6380", "localhost:6380"),
        ("data.redis.host=unused data.redis.url=rediss://app:secret@cache", "cache:6379"),
        ("data.redis.host=cache data.redis.port=99999 rabbitmq.host=broker", "broker:5672"),
        ("data.mongodb.uri=mongodb://app:secret@m1,m2:27018/shop", "m1:27017 m2:27018"),
    ],
)
def test_dependencies_come_from_the_settings(start: Start, settings: str, calls: str) -> None:
    text = "\n".join(f"spring.{line}" for line in settings.split())
    boot = start({"application.properties": text}, DB_PORT="6432")
    assert [f"{host}:{port}" for host, port in boot.calls] == calls.split()


def test_a_variable_replaces_the_address_in_the_jar(start: Start) -> None:
    files = {"jar:application.yml": "spring.kafka.bootstrap-servers: [k1:9092, k2:9092]"}
    assert start(files, SPRING_KAFKA_BOOTSTRAP_SERVERS="k3:9092").calls == (("k3", 9092),)


def test_init_takes_the_addresses_of_the_settings_for_calls_unless_nothing_listens_there(
    start: Start,
) -> None:
    start({"application.properties": "spring.data.redis.port=1\nspring.rabbitmq.port=2"})
    record = Record(listeners=(Listener([], networks.inode_or_zero("self"), "0.0.0.0", 1),))
    assert [(each.host, each.port) for each in Places(record).configured([os.getpid()])] == [("127.0.0.1", 1)]


def test_a_container_is_checked_at_its_published_management_port(start: Start) -> None:
    published = [{"PrivatePort": port, "PublicPort": 10000 + port, "Type": "tcp"} for port in (8080, 8081)]
    container = {
        "Names": ["/orders"],
        "Labels": {},
        "Image": "orders",
        "Command": "java -jar app.jar",
        "Ports": published,
        "HostConfig": {},
        "NetworkSettings": {"Networks": {}},
        "Spring": start({}, MANAGEMENT_SERVER_PORT="8081"),
    }
    reach = Reach("unix:///missing")
    reach.inside = None
    (found,) = of_endpoints(list(containers._endpoints(container, reach)), ask=False)
    service = found.service
    assert (service.nodes[0].port, service.connection.port, found.other_ports) == (18080, 18081, (8081,))


def test_only_pages_that_answer_as_actuator_are_offered(serve: Serve) -> None:  # noqa: F811 - the fixture
    address = serve({"/": "Welcome", "/a": "<h1>Sign in</h1>", "/a/readiness": UP, "/a/liveness": UP})
    pages = tuple({"path": path} for path in ("/a", "/b", "/a/readiness", "/a/liveness"))
    (found,) = described([Endpoint("shop", address, "shop", health_pages=pages)], "test")
    assert (found.service.connection.path, found.health_paths) == (
        "/a/readiness",
        ("/a/readiness", "/a/liveness"),
    )


def test_one_management_port_does_not_stand_for_two_nodes() -> None:
    one = Endpoint("shop", "127.0.0.1:1", "shop", "1", health_pages=({"port": 3, "path": "/up"},))
    two = replace(one, address="127.0.0.1:2", member="2", health_pages=({"port": 4, "path": "/up"},))
    (found,) = of_endpoints([one, two], ask=False)
    assert (found.service.connection.port, found.service.connection.port_only) == (None, True)


POM = """\
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-parent</artifactId><version>4.2.0</version>
  </parent>
  <groupId>com.example</groupId><artifactId>app</artifactId><version>1</version>
  <dependencies>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-webmvc</artifactId></dependency>
    <dependency><groupId>org.springframework.boot</groupId><artifactId>spring-boot-starter-actuator</artifactId></dependency>
  </dependencies>
  <build><plugins>
    <plugin><groupId>org.springframework.boot</groupId><artifactId>spring-boot-maven-plugin</artifactId></plugin>
  </plugins></build>
</project>
"""
MAIN = """\
package com.example;

@org.springframework.boot.autoconfigure.SpringBootApplication
public class Main {
    public static void main(String[] args) {
        org.springframework.boot.SpringApplication.run(Main.class, args);
    }
}
"""
SETTINGS = """\
spring:
  application.name: orders
  data.redis.port: {cache}
server: {{address: 127.0.0.1, port: {port}, servlet.context-path: /shop}}
management:
  server: {{address: 127.0.0.1, port: {management}}}
  endpoints.web.base-path: /manage
"""
SMALL_JVM = ("-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")


@pytest.mark.systems
def test_a_real_jar_is_found_by_its_name_with_its_health_page(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not shutil.which("mvn"):
        missing("Maven is missing")
    port, management, cache = ports.choose(3)
    settings = SETTINGS.format(port=port, management=management, cache=cache)
    files = {
        "pom.xml": POM,
        "src/main/java/com/example/Main.java": MAIN,
        "src/main/resources/application.yml": settings,
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.setenv("MAVEN_OPTS", " ".join(SMALL_JVM))
    subprocess.run(["mvn", "-q", "-B", "package", "-Dmaven.test.skip"], cwd=tmp_path, check=True)
    monkeypatch.setenv(PORTS, f"{port},{management},{cache}")
    monkeypatch.setattr(protocols, "SILENT_TURNS", 600)
    monkeypatch.setattr(protocols, "DEADLINE", 60)
    monkeypatch.setattr(protocols, "ANSWER_TIMEOUT", 30)
    log, paths = tmp_path / "log", ("/manage/health", "/manage/health/readiness", "/manage/health/liveness")
    with log.open("w") as output:
        java = subprocess.Popen(["java", *SMALL_JVM, "-jar", "target/app-1.jar"], cwd=tmp_path, stdout=output)
    try:
        until(lambda: "Started Main" in log.read_text() or java.poll() is not None)
        endpoints = list(Processes().endpoints())
        (found,) = of_endpoints(endpoints, ask=True)
        page = front_page.find(survey.find(f"127.0.0.1:{port}").service, may_look_around=False)
    finally:
        java.kill()
        java.wait()
    for service in (found.service, page.service):
        assert (service.name, service.nodes[0].port) == ("orders", port), log.read_text()
        assert (service.connection.port, service.connection.path) == (management, paths[0])
    assert (found.health_paths, found.other_ports) == (paths, (management,))
    assert f"127.0.0.1:{cache}" in endpoints[0].calls
