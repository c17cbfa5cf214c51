"""The services that `docker compose up` would start, at the ports that it would publish."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from itertools import islice
from pathlib import Path

from engine.formats.text import printable
from engine.inspection import workers
from engine.inspection.configuration.logins import logins
from engine.inspection.configuration.programs import image_name, kind_at, kind_of
from engine.inspection.endpoint import Endpoint
from engine.inspection.formats import compose_model
from engine.inspection.formats._compose_links import Links, kind_of_image, settings_of
from engine.inspection.formats.compose_model import Scope, Service
from engine.inspection.formats.compose_ports import Ports
from engine.inspection.formats.compose_variables import Filled, Variables
from engine.inspection.formats.reading import Field, Reading, cut, join_names, number, refusal
from engine.inspection.formats.yaml_stream import Document
from engine.inspection.ports import traffic
from engine.target import MAX_NODES

# In the order in which Compose looks for them.
FILES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)
MAX_PORTS = 20  # of one service that discovery connects to
CONTAINER_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,250}")


def is_compose(document: Document) -> bool:
    value = document.value
    return isinstance(value, dict) and "kind" not in value and ("services" in value or "include" in value)


def variables_in(
    folder: Path, environment: Mapping[str, str], env_files: Sequence[Path], reading: Reading
) -> Variables:
    """Returns Compose's variables: the environment, and then those of the named files or else of the folder's `.env`."""
    named = list(env_files) or [
        Path(name) for name in environment.get("COMPOSE_ENV_FILES", "").split(",") if name
    ]
    usual = [folder / ".env"] if os.path.isfile(folder / ".env") else []
    return Variables(environment, reading).with_files(named or usual)


def files_in(folder: Path, variables: Variables) -> list[Path]:
    """The files that `docker compose` reads in this folder without `-f`."""
    if named := variables.values.get("COMPOSE_FILE"):
        separator = variables.values.get("COMPOSE_PATH_SEPARATOR") or os.pathsep
        return [folder / name for name in named.replace("\0", "").split(separator)]
    main = [folder / name for name in FILES if os.path.isfile(folder / name)][:1]
    return main and main + override_in(folder)


def override_in(folder: Path) -> list[Path]:
    return [folder / name for name in OVERRIDES if os.path.isfile(folder / name)][:1]


@dataclass(frozen=True)
class Project:
    """A compose project. `name` is empty if it is not known, and then so are the names of its containers."""

    name: str
    services: dict[str, Service]
    reading: Reading

    @classmethod
    def load(cls, documents: Sequence[Document], scope: Scope, profiles: Sequence[str] = ()) -> "Project":
        """Reads a project from its documents, with only the services of the active profiles. Raises BadInput."""
        values, reading = scope.variables.values, scope.variables.reading
        name = _project_name(documents, scope)
        if name:
            scope = Scope(Variables({**values, "COMPOSE_PROJECT_NAME": name}, reading), scope.folder)
        active = set(profiles or map(str.strip, values.get("COMPOSE_PROFILES", "").split(",")))
        services = {}
        for key, service in compose_model.services(documents, scope).items():
            own = [profile.text for profile in service.get("profiles", ())]
            if not own or "*" in active or active.intersection(own):
                services[key] = service
            else:
                how = "Add --profile" if scope.folder else "Remove `profiles`"
                names = join_names([profile.written for profile in service["profiles"]])
                reading.note(key, f"Skipped: needs the profile {names}. {how} to list it.")
        return cls(name, services, reading)

    def endpoints(self) -> Iterator[Endpoint]:
        for name in self.services:
            if name in self._jobs:
                self.reading.note(name, "Skipped: a job that runs once and exits.")
            else:
                yield from self._endpoints(name)

    def ports(self, name: str) -> list[Ports]:
        ports = []
        for entry in self.services[name].get("ports", ()):
            try:
                ports.append(Ports.parse(entry.text))
            except ValueError:
                if not entry.unset:
                    message = f"Invalid port `{cut(entry.written)}`. Write it like 8080:80."
                    raise refusal(message, f"services.{name}.ports") from None
                self.reading.note(name, f"Port `{cut(entry.written)}` skipped.")
        return list(dict.fromkeys(ports))

    def needs(self, name: str) -> set[str]:
        service = self.services[name]
        entries = [
            entry.text for key in ("depends_on", "links", "volumes_from") for entry in service.get(key, ())
        ]
        shared = [service.get(key, Filled()).text for key in ("network_mode", "ipc", "pid")]
        return {entry.partition(":")[0] for entry in entries if not entry.startswith("container:")} | {
            text.removeprefix("service:") for text in shared if text.startswith("service:")
        }

    @cached_property
    def _jobs(self) -> set[str]:
        return compose_model.jobs(self.services) & self.services.keys()

    @cached_property
    def _links(self) -> Links:
        lasting = {name: service for name, service in self.services.items() if name not in self._jobs}
        return Links(lasting, {name: self.ports(name) for name in lasting}, self.reading)

    def _lasting_needs(self, name: str) -> set[str]:
        """Returns what the service needs, with each job replaced by the job's needs: waiting for a migration means
        needing its database.
        """
        needs, passed = self.needs(name), set[str]()
        while jobs := (needs & self._jobs) - passed:
            passed |= jobs
            needs = needs.union(*map(self.needs, jobs))
        return needs - passed

    def _endpoints(self, name: str) -> Iterator[Endpoint]:
        service = self.services[name]
        if unset := sorted(set(_unset_variables(service | {"environment": None}))):
            self.reading.note(name, f"No value for {join_names(unset)}.")
        if not (replicas := self._replicas(name)):
            return
        needs, configured = self._lasting_needs(name), self._links.of(name)
        if absent := sorted(needs - self.services.keys()):
            self.reading.note(name, f"Dependency on {join_names(absent)} skipped: no such active service.")
        ports = self.ports(name)
        addresses = self._addresses(name, ports)
        if addresses and replicas > 1:
            self.reading.note(name, f"1 of {replicas} replicas listed: only one can publish the port.")
            replicas = 1
        inside = next((entry.target[0] for entry in ports if entry.protocol == "tcp"), 0)
        image = printable(cut(image_name(service.get("image", Filled()).text)))
        words = service.get("command", Filled()).text.split()
        settings = settings_of(service)
        environment = {key: printable(value.text) for key, value in settings.items() if not value.unset}
        names = traffic.port_names(words, environment)
        known = logins(environment, with_passwords=self.reading.is_pasted)
        kind, calls = kind_of([image, *words]), frozenset(needs)
        unknown = "127.0.0.1" if _uses_host_network(service) else name
        is_worker = not ports and workers.is_named_worker(
            [name, *words] if self._has_server({*needs, *configured}) else words
        )
        for index in range(1, replicas + 1):
            container = self._container_name(name, index)
            for address, port in addresses or [("" if is_worker and container else unknown, inside)]:
                self.reading.addresses.spend()
                yield Endpoint(
                    service=name,
                    address=address,
                    group=name,
                    member=str(index) if replicas > 1 else "",
                    program=image or "compose service",
                    kind=kind or kind_at(port),
                    driver={"docker": {"container": container}} if container else {},
                    alias=name,
                    calls=calls,
                    project=self.name or "compose",
                    inside=port,
                    port_name=names.get(port, ""),
                    software=image,
                    logins=known,
                    configured=configured,
                )

    def _has_server(self, names: set[str]) -> bool:
        """Returns whether one of these compose services runs a known server, such as a broker."""
        return any(kind_of_image(self.services[name]) for name in names & self.services.keys())

    def _replicas(self, name: str) -> int:
        service = self.services[name]
        written = service.get("scale") or service.get("deploy", {}).get("replicas") or Filled("1")
        replicas = 1 if written.unset else number(written.text)
        if replicas is None:
            raise refusal(f"Invalid replicas `{cut(written.written)}`. Enter a number.", f"services.{name}")
        if not replicas:
            self.reading.note(name, "Skipped: 0 replicas.")
        if replicas > MAX_NODES:
            self.reading.note(name, f"{MAX_NODES} of {replicas:,} replicas listed, which is the limit.")
        return min(replicas, MAX_NODES)

    def _addresses(self, name: str, ports: list[Ports]) -> list[tuple[str, int]]:
        """The TCP addresses on this host, each with its port in the container."""
        if _uses_host_network(
            self.services[name]
        ):  # Docker publishes nothing: the container listens on the host itself
            ports = [Ports("", entry.target, entry.target, entry.protocol) for entry in ports]
        if other := [f"{entry}/{entry.protocol}" for entry in ports if entry.protocol != "tcp"]:
            self.reading.note(name, f"Port {join_names(other)} skipped: checks need TCP.")
        tcp = [entry for entry in ports if entry.protocol == "tcp"]
        if chosen := [str(entry) for entry in tcp if not entry.fixed]:
            self.reading.note(
                name, f"Port {join_names(chosen)} skipped: Docker chooses the host's port at start."
            )
        fixed = sorted((entry for entry in tcp if entry.fixed), key=lambda entry: len(entry.target) > 1)
        if (total := sum(len(entry.target) for entry in fixed)) > MAX_PORTS:
            self.reading.note(name, f"{MAX_PORTS} of {total:,} ports tried, which is the limit.")
        addresses = (
            (f"{entry.reached_at}:{published}", target)
            for entry in fixed
            for published, target in zip(entry.published, entry.target, strict=True)
        )
        return list(islice(addresses, MAX_PORTS))

    def _container_name(self, name: str, index: int) -> str:
        """Returns the name of a replica's container, or "" if it is not certain: a fault must never hit another
        container.
        """
        named = self.services[name].get("container_name", Filled())
        if named.text or named.unset:
            if not named.unset and CONTAINER_NAME.fullmatch(named.text):
                return str(named.text)
            self.reading.note(name, f"No driver: can't resolve the container name `{cut(named.written)}`.")
            return ""
        return f"{self.name}-{name}-{index}" if self.name else ""


def _project_name(documents: Sequence[Document], scope: Scope) -> str:
    names = [scope.fill(Field(document.value)["name"]) for document in documents]
    named = next((name for name in reversed(names) if name.written), Filled())
    name = scope.variables.values.get("COMPOSE_PROJECT_NAME")
    if not name and named.unset:
        cause = f"No value for {join_names(list(named.unset))}"
        scope.variables.reading.note("Project name", f"{cause}, so the names of containers are unknown.")
        return ""
    name = name or named.text or (scope.folder.name if scope.folder else "")
    normal = re.sub(r"[^a-z0-9_-]", "", name.lower()).lstrip("_-")[:200]
    if name and not normal:
        cause = "No Latin letter or digit in it"
        scope.variables.reading.note("Project name", f"{cause}, so the names of containers are unknown.")
    return normal


def _uses_host_network(service: Service) -> bool:
    return bool(service.get("network_mode", Filled()).text == "host")


def _unset_variables(value: object) -> Iterator[str]:
    if isinstance(value, Filled):
        yield from value.unset
    elif isinstance(value, dict):
        for part in (*value, *value.values()):
            yield from _unset_variables(part)
