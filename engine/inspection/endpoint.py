"""A port on which a service listens, as one of the sources of discovery knows it."""

import re
from dataclasses import dataclass, field, replace

from engine.formats.json_object import Json
from engine.inspection.configuration.balancers import Route
from engine.target import blast_radius, split_address

_NAME = re.compile(r"\w[\w.-]{0,62}", re.ASCII)


def as_name(text: object) -> str:
    """Returns a name that a server has supplied, or "" if it is malformed or would select nodes, as `leader` does."""
    name = (
        text.replace("/", "-") if isinstance(text, str) else ""
    )  # Debian's clusters are called like 15/main
    selects = name in (*blast_radius.WORDS, blast_radius.QUORUM) or name.isdecimal()
    return name if _NAME.fullmatch(name) and not selects else ""


@dataclass(frozen=True)
class Endpoint:
    """`service` is a name for its service, `kind` a first guess of what it speaks, `program` what runs there.

    Endpoints of one `group` are one service, and those of one `member` in it are ports of one node; `noun` says what
    members are: `pid`, `container`. `calls` are addresses, or an `alias`, of what the node needs. Services of one
    `project` belong together; `selector` finds the nodes of the service again. Where only the host is known, `address`
    has no port. `advice` says why the address may be out of reach, and what to do.

    `inside` is the number of the port in a container, `port_name` what it is called there, and `software` the image
    or program: they tell whether it carries the traffic. `logins` are fields of the connection, by kind of service.

    A worker's `address` is "". `known_at` are further addresses by which workers may call the port.
    """

    service: str
    address: str
    group: str
    member: str = ""
    noun: str = ""
    program: str = ""
    kind: str = ""
    driver: dict[str, Json] = field(default_factory=dict)
    connection: Json = field(default_factory=dict)
    alias: str = ""
    calls: frozenset[str] = frozenset()
    balances: bool = False
    project: str = ""
    selector: dict[str, Json] = field(default_factory=dict)
    advice: str = ""
    inside: int = 0
    port_name: str = ""
    software: str = ""
    logins: dict[str, Json] = field(default_factory=dict)
    known_at: tuple[str, ...] = ()
    route: Route | None = None  # of a balancer or pooler whose configuration was read
    node: str = ""  # its name in its cluster, if that tells one
    # Where its node listens and is connected to. None if that can't be seen, or if its `group` is more than a guess.
    sockets: frozenset[str] | None = None
    health_pages: tuple[Json, ...] = ()  # fields of the connection that its settings suggest, the best first
    entry: str = ""  # the address of a Kubernetes Service in front of it
    elsewhere: tuple[str, ...] = ()  # addresses in its settings that lead to no known endpoint
    follows: frozenset[str] = frozenset()  # addresses from which it replicates
    # Addresses and aliases in its variables and arguments, each with the user and database that it names there.
    configured: dict[str, Json] = field(default_factory=dict)
    aliases: tuple[str, ...] = ()  # addresses that its Sentinels announce for it

    def names(self, caller: "Endpoint") -> set[str]:
        """Returns the names by which `caller` may know this endpoint: its addresses, its compose service or its
        container.
        """
        hosts = (
            {self.member, self.alias.rpartition("/")[2]} - {""} if self.project == caller.project else set()
        )
        return {
            self.address,
            self.alias,
            *self.known_at,
            *hosts,
            *(f"{host}:{self.own_port}" for host in hosts),
        }

    def on_backend(self, driver: str, backend: Json) -> "Endpoint":
        """Adds the parameters that name a Docker engine or Kubernetes cluster to its driver and selector."""

        def add_backend(named: dict[str, Json]) -> dict[str, Json]:
            return {name: params | backend if name == driver else params for name, params in named.items()}

        return replace(self, driver=add_backend(self.driver), selector=add_backend(self.selector))

    @property
    def key(self) -> str:
        """Returns a text that identifies the endpoint, and is the same in each source that knows it."""
        return self.address or f"{self.group} {self.member}"

    @property
    def port(self) -> int:
        """Returns the port of the address, or 0 if it is not known."""
        try:
            return split_address(self.address)[1]
        except ValueError:
            return 0

    @property
    def own_port(self) -> int:
        """The port as its server knows it."""
        return self.inside or self.port
