"""The containers of a service, found by their labels."""

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

from engine.drivers import Selector
from engine.drivers.docker import addresses, swarm
from engine.drivers.docker import engine as containers
from engine.drivers.docker.reach import Reach
from engine.formats.json_object import Json
from engine.formats.text import in_order, join
from engine.parameters import param
from engine.target import Node, is_place_name, placeholder_address

PROJECT = "com.docker.compose.project"
SERVICE = "com.docker.compose.service"
ONE_OFF = "com.docker.compose.oneoff"  # "True" for `docker compose run`
CHANGING_HOST = re.compile(r"[\d.]+|\[.*\]|[0-9a-f]{12}")  # an IP address, or the ID of a container
TEMPORARY = re.compile(r"[0-9a-f]{12}_.+")  # the name of a container while Compose replaces it


@dataclass(frozen=True)
class Containers(Selector):
    """Docker containers by compose project or labels."""

    port: int | None = param(
        None, help="Port in the containers, for example 6379. Leave empty for a worker.", least=1, most=65535
    )
    project: str = param("", help="For example shop.")
    service: list[str] = param(
        [], unit="names", help="For example pg1, pg2. Default: all services of the project."
    )
    labels: dict[str, str] = param({}, help="For example {app: cache}.")
    base_url: str = param("", help="Default: DOCKER_HOST, the context or a local socket.")
    context: str = param("", help=addresses.CONTEXT_HELP)

    def __post_init__(self) -> None:
        if not self.project and not self.labels:
            raise ValueError("Enter a compose project or labels.")
        containers.refuse_ssh(self.base_url)

    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        """Returns a node for each matching container, tagged with its compose service and `zone` label."""
        url = addresses.Engine(self.context, self.base_url).url()
        labels = [f"{key}={value}" for key, value in self.labels.items()]
        if self.project:
            labels.append(f"{PROJECT}={self.project}")
        with containers.engine(url, containers.READ_TIMEOUT) as api:
            listed = containers.list_containers(api, all=True, filters={"label": labels})
        chosen = [
            c
            for c in swarm.drop_replaced_tasks(listed)
            if self._matches_service(c["Labels"]) and not containers.is_part_of_chaosboard(c)
        ]
        chosen = [c for c in chosen if c["State"] == "running" or not TEMPORARY.fullmatch(_stable_name(c))]
        services = Counter(c["Labels"].get(SERVICE) for c in chosen)
        nodes, reach = [], Reach(url)
        for container in sorted(chosen, key=lambda c: in_order(_stable_name(c))):
            service = container["Labels"].get(SERVICE, "")
            names = [
                _stable_name(container),
                container["Id"][:12],
                *([service] if services[service] == 1 else []),
            ]
            names += _announced_hosts(known, _stable_name(container), service)
            nodes.append(self._build_node(container, reach, list(dict.fromkeys(filter(None, names)))))
        return tuple(nodes)

    def why_incomplete(self, found: Sequence[Node]) -> str:
        tags = {tag for node in found for tag in node.tags}
        lacking = [f"“{name}”" for name in self.service if name not in tags]
        noun = "service" if len(lacking) == 1 else "services"
        return f"No container matches the compose {noun} {join(lacking)}." if lacking else ""

    def _matches_service(self, labels: dict[str, str]) -> bool:
        return labels.get(ONE_OFF) != "True" and (not self.service or labels.get(SERVICE) in self.service)

    def _build_node(self, container: Json, reach: Reach, names: list[str]) -> Node:
        labels, name = container["Labels"], _stable_name(container)
        runs = container["State"] in ("running", "paused")
        hosts = reach.addresses(container, self.port) if runs and self.port else []
        short = re.sub(f"^{re.escape(self.project)}[-_]", "", name) if self.project else name
        zones = [value for key, value in labels.items() if key.rpartition("/")[2] == "zone"]
        tags = [tag for tag in (labels.get(SERVICE), *zones) if tag and not re.search(r"[\s,]", tag)]
        placeholder = placeholder_address(short, self.port) if self.port else ""
        driver = {"container": name, "context": self.context, "base_url": self.base_url}
        return Node(
            name=short,
            address=hosts[0] if hosts else placeholder,
            control="docker",
            control_params={key: value for key, value in driver.items() if value},
            tags=tuple(dict.fromkeys(tags)),
            zone=next(filter(is_place_name, zones), ""),
            aliases=(*hosts[1:], *(f"{name}:{self.port}" for name in names)) if hosts else (),
        )


def _announced_hosts(known: Sequence[Node], container: str, service: str) -> list[str]:
    """Returns the host names in a known node's aliases that the engine does not list, such as its `hostname`."""
    same = (node for node in known if node.control_params.get("container") == container)
    hosts = (alias.rpartition(":")[0] for node in same for alias in node.aliases)
    return [host for host in hosts if host != service and not CHANGING_HOST.fullmatch(host)]


def _stable_name(container: Json) -> str:
    """Returns the container's name, or a Swarm task's slot, so that its replacement is the same node."""
    if slot := swarm.slot_of(container["Labels"]):
        return slot
    names = [str(name).lstrip("/") for name in container["Names"]]
    return next((name for name in names if "/" not in name), names[0])  # others are names in links: web/db
