"""The services of a compose project that the variables and the command of another one name."""

from collections.abc import Mapping, Sequence

from engine import kinds
from engine.formats.json_object import Json
from engine.inspection.configuration.programs import image_name, kind_of
from engine.inspection.dependency_settings.named_dependencies import dependencies
from engine.inspection.formats.compose_model import Service
from engine.inspection.formats.compose_ports import Ports
from engine.inspection.formats.compose_variables import Filled
from engine.inspection.formats.reading import Reading, join_names
from engine.inspection.sources.processes import OBSERVERS
from engine.inspection.workloads.hosts import Named, named_hosts

LOOPBACK = ("localhost", "127.0.0.1")
DOCKER_HOST = "host.docker.internal"


def settings_of(service: Service) -> dict[str, Filled]:
    return {**service.get("env_file", {}), **service.get("environment", {})}


def kind_of_image(service: Service) -> str:
    return kind_of([_image(service)])


class Links:
    """Resolves host names as Docker's DNS does: by service, container, host name and alias, in a shared network."""

    def __init__(
        self, services: Mapping[str, Service], ports: Mapping[str, Sequence[Ports]], reading: Reading
    ) -> None:
        self._services, self._ports, self._reading = services, ports, reading
        self._owners: dict[tuple[str, str], set[str]] = {}  # by network and host name
        for name, service in services.items():
            own = [name, _text(service, "container_name"), _text(service, "hostname")]
            for network, aliases in _networks(service).items():
                for host in (*own, *(alias.text for alias in aliases)):
                    self._owners.setdefault((network, host.lower()), set()).add(name)
        self._of_applications = {
            (key, value.text)
            for service in services.values()
            if not _is_store(service)
            for key, value in settings_of(service).items()
        }

    def of(self, name: str) -> dict[str, Json]:
        """Returns the services that the settings and command of `name` refer to, each with the user and database of its
        URL.
        """
        service = self._services[name]
        if _is_observer(service):
            return {}
        settings = settings_of(service)
        if _is_store(service):  # it often shares an env_file with its clients, and calls none of its hosts
            settings = {k: v for k, v in settings.items() if (k, v.text) not in self._of_applications}
        self._note_unknown(name, settings)
        environment = {key: value.text for key, value in settings.items()}
        found: dict[str, Json] = {}
        for called, login in dependencies(environment, _text(service, "command").split()).items():
            for owner in self._resolve(called, service) - {name}:
                found[owner] = found.get(owner) or login
        return found

    def _resolve(self, called: Named, caller: Service) -> set[str]:
        mode = _text(caller, "network_mode")
        if called.host == DOCKER_HOST or (mode == "host" and called.host in LOOPBACK):
            return {
                name
                for name, entries in self._ports.items()
                if any(entry.fixed and called.port in entry.published for entry in entries)
            }
        if called.host in LOOPBACK:
            return set()
        if mode.startswith("service:"):
            caller = self._services.get(mode.removeprefix("service:"), caller)
        return {owner for net in _networks(caller) for owner in self._owners.get((net, called.host), ())}

    def _note_unknown(self, name: str, settings: Mapping[str, Filled]) -> None:
        unset = {variable for value in settings.values() for variable in value.unset}
        if hosts := sorted(variable for variable in unset if named_hosts({variable: "host"}, ())):
            self._reading.note(name, f"Dependencies may be missing: no value for {join_names(hosts)}.")


def _networks(service: Service) -> Mapping[str, Mapping[Filled, object]]:
    if _text(service, "network_mode"):
        return {}
    return service.get("networks") or {"default": {}}


def _is_store(service: Service) -> bool:
    kind = kind_of_image(service)
    return kind not in ("", "http", "grpc") and _image(service) not in kinds.facts_of(kind).poolers


def _is_observer(service: Service) -> bool:
    image = _image(service)
    return image in OBSERVERS or image.startswith("opentelemetry-collector") or image.endswith("exporter")


def _image(service: Service) -> str:
    return image_name(_text(service, "image"))


def _text(service: Service, key: str) -> str:
    return str(service.get(key, Filled()).text)
