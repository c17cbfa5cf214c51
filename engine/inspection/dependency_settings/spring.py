"""What the settings of a Spring Boot process tell discovery: its name, its health pages and what it calls."""

import os
import re
import unicodedata
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote

import psutil

from engine import kinds
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.code import own_code
from engine.host.process_tracking import host_snapshot
from engine.inspection.configuration.programs import UNTELLING
from engine.inspection.dependency_settings.spring_settings import Settings, decode_text, read, settings_of

MANAGEMENT_PORT = "management.server.port"
MAX_NAME = 60  # characters
MAX_CALLS = 50
_PORTS = kinds.Table(lambda _, kind: {name: scheme.port for name, scheme in kind.schemes.items()})
# For each dependency, its properties with the strongest first, and its usual port. `.host` has a `.port` beside it.
_DEPENDENCIES = (
    (("datasource.hikari.jdbc-url", "datasource.url"), 0),
    (("r2dbc.url",), 0),
    (("kafka.producer.bootstrap-servers", "kafka.bootstrap-servers"), 9092),
    (("kafka.consumer.bootstrap-servers", "kafka.bootstrap-servers"), 9092),
    (("data.redis.sentinel.nodes", "data.redis.cluster.nodes", "data.redis.url", "data.redis.host"), 6379),
    (("rabbitmq.addresses", "rabbitmq.host"), 5672),
    (("mongodb.uri", "mongodb.host", "data.mongodb.uri", "data.mongodb.host"), 27017),
    (("elasticsearch.uris",), 9200),
)
_ADDRESS = re.compile(r"(\[[\da-f:]+\]|[a-z0-9_][\w.-]*)(?::(\d{1,5}))?")


@dataclass(frozen=True)
class Boot:
    """What discovery knows of a Spring Boot process. The defaults stand for any other process. `name` is
    spring.application.name, and `built_as` its stand-in.

    `calls` are hosts and ports. `port` is that of its web server, and `management_port` Actuator's own, or 0.
    """

    name: str = ""
    built_as: str = ""
    calls: tuple[tuple[str, int], ...] = ()
    port: int = 0
    management_port: int = 0
    health_paths: tuple[str, ...] = ()  # at the management port, if there is one
    additional_paths: tuple[str, ...] = ()  # always at `port`

    def health_pages(self, port: int, reached: dict[int, int]) -> tuple[Json, ...]:
        """Returns the possible health pages for the server's `port` as connection fields, the best first.

        `reached` has each port that the server listens on and that may be asked, with its number outside a container.
        """
        own: tuple[Json, ...] = tuple({"path": path} for path in self.health_paths)
        if port == self.management_port:
            return own
        if port != self.port and self.port in reached:
            return ()
        if self.management_port:
            outside = reached.get(self.management_port)
            own = tuple({"port": outside, **page} for page in own) if outside else ()
        return (*own, *({"path": path} for path in self.additional_paths))

    def port_names(self) -> dict[int, str]:
        return {self.management_port: MANAGEMENT_PORT} if self.management_port else {}


@host_snapshot.once
def of_process(pid: int) -> Boot:
    with suppress(
        OSError, LookupError, ValueError, RuntimeError, psutil.Error, zipfile.BadZipFile, EngineError
    ):
        if pid and (command := own_code.java_command(pid)):
            return _read_boot_settings(command)
    return Boot()


def _read_boot_settings(command: own_code.JavaCommand) -> Boot:
    own = command.own_entries
    manifest = "\n".join(decode_text(read(entry, "META-INF/MANIFEST.MF")) for entry in own).replace("\n ", "")
    contents = "\n".join([manifest, *(each.name for each in command.class_path), *_jar_contents(own)])
    if not re.search(r"spring-boot|org/springframework/boot/", contents):
        return Boot()
    settings = settings_of(command)
    port, management = (
        _parse_port(settings.get("server.port", "8080")),
        _parse_port(settings.get(MANAGEMENT_PORT)),
    )
    management = 0 if management == port else management
    has_actuator = re.search(r"spring-boot-actuator|org/springframework/boot/actuate/", contents)
    main = re.search(r"^Start-Class: *(\S+)", manifest, re.MULTILINE)
    return Boot(
        _as_name(settings.get("spring.application.name")),
        _built_as(command, main[1] if main else command.main),
        tuple(dict.fromkeys(_calls(settings)))[:MAX_CALLS],
        port,
        management,
        tuple(_health_paths(settings, is_apart=bool(management))) if has_actuator else (),
        tuple(_additional_paths(settings)) if has_actuator else (),
    )


def _jar_contents(entries: Sequence[Path]) -> Iterator[str]:
    """Yields the names of the libraries and classes in the application's jar, also if it is unpacked."""
    for entry in entries:
        with suppress(OSError, zipfile.BadZipFile):
            if entry.is_dir():
                yield from os.listdir(entry / "BOOT-INF/lib")
            elif entry.is_file():
                with zipfile.ZipFile(entry) as jar:
                    yield from jar.namelist()


def _built_as(command: own_code.JavaCommand, main: str) -> str:
    """Derives a name from the jar or main class: `orders` for orders-1.2.jar, com.example.OrdersApplication or
    com.example.orders.Main.
    """
    jar = re.sub(r"(-\d[\w.-]*|-exec|-boot)?\.[jw]ar$", "", command.jar)
    *package, name = main.split(".")
    name = re.sub(r"(Application|App|Main)?(Kt)?$", "", name, count=1)
    names = (jar, re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "-", name).lower(), *package[::-1])
    return _as_name(next((each for each in names if each.lower() not in UNTELLING), ""))


def _as_name(text: str) -> str:
    """Turns the text into a valid service name, or "" for a placeholder that the build did not fill in, such as
    @project.name@.
    """
    text = unicodedata.normalize("NFC", text)
    return "" if re.fullmatch("@.*@", text) else re.sub(r"[^\w.]+", "-", text)[:MAX_NAME].strip("-.")


def _parse_port(text: str) -> int:
    return int(text) if re.fullmatch(r"[0-9]{1,5}", text) and int(text) < 2**16 else 0


def _path(*parts: str) -> str:
    return quote("/" + "/".join(filter(None, (part.strip("/") for part in parts))), safe="/%:@,;=")


def _health_paths(settings: Settings, *, is_apart: bool) -> Iterator[str]:
    """Returns Actuator's paths for health, readiness and liveness. A separate management port (`is_apart`) has its own
    prefix.
    """
    own = ("server.servlet.context-path", "spring.mvc.servlet.path", "spring.webflux.base-path")
    health = (
        *map(settings.get, ("management.server.base-path",) if is_apart else own),
        settings.get("management.endpoints.web.base-path", "/actuator"),
        settings.get("management.endpoints.web.path-mapping.health", "health"),
    )
    return (_path(*health, group) for group in ("", "readiness", "liveness"))


def _additional_paths(settings: Settings) -> Iterator[str]:
    are_added = settings.get("management.endpoint.health.probes.add-additional-paths").lower() == "true"
    for group, usual in (("readiness", "server:/readyz"), ("liveness", "server:/livez")):
        path = settings.get(f"management.endpoint.health.group.{group}.additional-path", usual * are_added)
        if path.startswith("server:"):
            yield _path(settings.get("server.servlet.context-path"), path.removeprefix("server:"))


def _calls(settings: Settings) -> Iterator[tuple[str, int]]:
    for names, usual in _DEPENDENCIES:
        yield from next(
            filter(None, (_addresses_in_property(settings, f"spring.{name}", usual) for name in names)), ()
        )


def _addresses_in_property(settings: Settings, name: str, usual: int) -> Sequence[tuple[str, int]]:
    if not name.endswith(".host"):
        return list(_addresses(settings.partial(name), usual))
    port = settings.partial(f"{name.removesuffix('.host')}.port")
    host = settings.partial(name) or (port and "localhost")
    return list(_addresses(f"{host}:{port or usual}", usual))


def _addresses(text: str, usual: int) -> Iterator[tuple[str, int]]:
    """Yields the host and port of each entry in a list of addresses or URLs. A URL may have a login and several hosts."""
    for url in re.split(r",\s*(?=[\w:+]+://)", text.lower()):
        schemes, _, rest = url.partition("://") if "://" in url else ("", "", url)
        # Skip a URL whose hosts are in DNS, or are test containers.
        if {"srv", "tc"} & set(words := re.split(r"[:+]", schemes)):
            continue
        port = next((_PORTS[word] for word in words if word in _PORTS), usual)
        hosts = re.split(r"[/?;]", rest, maxsplit=1)[0].rpartition("@")[2]
        for host in hosts.split(","):
            if (found := _ADDRESS.fullmatch(host.strip())) and (number := _parse_port(found[2] or str(port))):
                yield found[1].strip("[]"), number
