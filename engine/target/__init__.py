"""A target: a registered service, its nodes, and how each of them is reached and controlled."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import TypedDict

from engine.errors import BadInput, Problem, suggest
from engine.formats.json_object import Json
from engine.kinds import canonical
from engine.kinds import facts_of as of_kind
from engine.parameters import build, dump
from engine.target._from_document import MAX_LOG_FILES as MAX_LOG_FILES
from engine.target._from_document import NODE_KEYS as NODE_KEYS
from engine.target._from_document import expand_urls as expand_urls
from engine.target._from_document import is_place_name as is_place_name
from engine.target._from_document import map_commands as map_commands
from engine.target._from_document import (
    names_one_driver,
    read_entry,
    read_logs,
    read_node,
    read_service_names,
)
from engine.target._from_document import parse_share_of_nodes as parse_share_of_nodes
from engine.target._from_document import seal_driver_secrets as seal_driver_secrets
from engine.target._nodes import UDP as UDP
from engine.target._nodes import WORKER as WORKER
from engine.target._nodes import Node as Node
from engine.target._nodes import NodeDocument as NodeDocument
from engine.target._nodes import NodeOptions as NodeOptions
from engine.target._nodes import join_address as join_address
from engine.target._nodes import kind_of as kind_of
from engine.target._nodes import normalize_address as normalize_address
from engine.target._nodes import placeholder_address as placeholder_address
from engine.target._nodes import split_address as split_address
from engine.target.connection import Connection
from engine.target.entry import ENTRY, entry_connection, seal_entry, split_entry

TARGET_KEYS = (
    "name",
    "kind",
    "environment",
    "max_down",
    "depends_on",
    "connection",
    "driver",
    "selector",
    "nodes",
    "optional",
    "journeys",
    "entry",
    "logs",
    "stateless",
)
MAX_NODES = 500  # of a service that is added or grows


class TargetOptions(TypedDict, total=False):
    """What a document of a service may leave out."""

    environment: str
    max_down: float
    depends_on: list[str]
    connection: Json
    selector: dict[str, Json]
    optional: list[str]
    journeys: list[Json]
    entry: str
    logs: bool | list[str]
    stateless: bool


class TargetDocument(TargetOptions):
    """A service as a YAML file has it."""

    name: str
    kind: str
    nodes: list[NodeDocument]


@dataclass(frozen=True)
class Target:
    """A service. `kind` names the probe that checks it by default: http, tcp, etcd, redis, …

    Its nodes are listed, or found by a `selector`: the name of a driver with the parameters of its selector. `nodes`
    are then those that were found last, see `engine.drivers.find`.

    `max_down` is the share of its nodes that may have a fault at once, the cap of its environment; `depends_on`
    names the services that it calls, and `optional` those of them that it should survive without. `journeys` are
    documents, which `engine.experiment.journeys` reads. `entry` is where clients connect if not at the nodes: see
    `engine.target.entry`. `logs` names further log files; with False, no logs, stacks or answers are kept.
    With `stateless`, its owner says that it keeps no data, so an assessment may kill it without asking.
    """

    name: str
    nodes: tuple[Node, ...]
    kind: str = "tcp"
    environment: str = "default"
    max_down: float = 1.0
    depends_on: tuple[str, ...] = ()
    connection: Connection = Connection()
    selector: dict[str, Json] = field(default_factory=dict, hash=False)
    optional: tuple[str, ...] = ()
    journeys: tuple[Json, ...] = field(default=(), hash=False)
    entry: str = ""
    logs: bool | tuple[str, ...] = True
    stateless: bool = False

    def __post_init__(self) -> None:
        nodes = tuple(
            replace(node, kind=self.kind, connection=self.connection, quotable=self.quotable)
            for node in self.nodes
        )
        object.__setattr__(self, "nodes", nodes)
        object.__setattr__(self, "entry", seal_entry(self.entry))

    def node(self, name: str) -> Node:
        for node in self.nodes:
            if node.name == name:
                return node
        raise KeyError(name)

    @property
    def checked_as(self) -> str:
        """The kind whose usual probe checks the service."""
        return "tcp" if self.connection.port_only and self.kind != WORKER else self.kind

    @property
    def plug_ins(self) -> tuple[str, ...]:
        """The names of its kind and its drivers."""
        return tuple(dict.fromkeys((self.kind, *self.selector, *(node.control for node in self.nodes))))

    @property
    def entry_node(self) -> Node | None:
        """The entry address as a node that nothing controls; None without one."""
        if not self.entry:
            return None
        connection = entry_connection(self.entry, self.connection)
        return Node(
            ENTRY, split_entry(self.entry)[0], kind=self.kind, connection=connection, quotable=self.quotable
        )

    @property
    def quotable(self) -> bool:
        """Whether chaosboard may keep text that the service logs or answers."""
        return self.logs is not False

    @property
    def log_files(self) -> tuple[str, ...]:
        """The paths and globs that `logs` names."""
        return () if isinstance(self.logs, bool) else self.logs

    @property
    def nodes_and_entry(self) -> tuple[Node, ...]:
        """The nodes and the entry address, which are all that chaosboard connects to."""
        return (*self.nodes, entry) if (entry := self.entry_node) else self.nodes

    def for_clients(self) -> "Target":
        """Returns the service as its clients see it: an entry address, if it has one, replaces its nodes."""
        if (entry := self.entry_node) is None:
            return self
        return replace(self, nodes=(entry,), connection=entry.connection, selector={})

    def to_dict(self) -> TargetDocument:
        result: TargetDocument = {
            "name": self.name,
            "kind": self.kind,
            "environment": self.environment,
            "max_down": self.max_down,
            "nodes": [node.to_dict() for node in self.nodes],
        }
        if self.depends_on:
            result["depends_on"] = list(self.depends_on)
        if connection := dump(self.connection):
            result["connection"] = connection
        if self.selector:
            result["selector"] = self.selector
        if self.optional:
            result["optional"] = list(self.optional)
        if self.journeys:
            result["journeys"] = list(self.journeys)
        if self.entry:
            result["entry"] = self.entry
        if self.logs is not True:
            result["logs"] = self.logs is not False and list(self.log_files)
        if self.stateless:
            result["stateless"] = True
        return result

    @classmethod
    def from_dict(cls, data: object, where: str = "target") -> "Target":
        """Reads the form that `to_dict` writes; a `driver` may also stand once for all nodes. Raises BadInput."""
        if not isinstance(data, Mapping):
            raise BadInput([Problem(where, "must be a mapping with name and nodes")])
        problems = [
            Problem(f"{where}.{key}", f"unknown key; {suggest(key, TARGET_KEYS)}")
            for key in data
            if key not in TARGET_KEYS
        ]
        given = data.get("connection") or {}
        has_password = isinstance(given, Mapping) and bool(given.get("password"))
        nodes, kind, from_urls = expand_urls(data.get("nodes"), f"{where}.nodes", problems, has_password)
        connection = Connection()
        try:
            connection = build(Connection, {**from_urls, **given} if isinstance(given, Mapping) else given)
        except BadInput as error:
            problems += [
                replace(p, where=f"{where}.connection.{p.where}".rstrip(".")) for p in error.problems
            ]
        needed, optional = (
            read_service_names(data.get(key), f"{where}.{key}", problems)
            for key in ("depends_on", "optional")
        )
        journeys = data.get("journeys") or []
        if not isinstance(journeys, list | tuple) or not all(isinstance(j, Mapping) for j in journeys):
            problems.append(Problem(f"{where}.journeys", "must be a list of journeys with name and steps"))
        try:
            max_down = parse_share_of_nodes(data.get("max_down", 1.0))
        except BadInput as error:
            problems += [replace(p, where=f"{where}.max_down") for p in error.problems]
        if not data.get("name"):
            problems.append(Problem(f"{where}.name", "Enter a service name."))
        selector = data.get("selector") or {}
        if not names_one_driver(selector):
            example = "{docker: {project: shop, service: cache, port: 6379}}"
            problems.append(Problem(f"{where}.selector", f"must name one driver, as in {example}"))
        if not isinstance(nodes, list | tuple) or not nodes:
            if nodes or not (selector or data.get("nodes")):  # a bad URL has its own problem
                problems.append(
                    Problem(f"{where}.nodes", "is missing: a list of nodes with name and address")
                )
            nodes = []
        kind = canonical(str(data.get("kind") or kind or "tcp"))
        valid_nodes = []
        for i, node in enumerate(nodes):
            try:
                valid_nodes.append(read_node(node, data.get("driver"), kind, f"{where}.nodes.{i}"))
            except BadInput as error:
                problems.extend(error.problems)
        entry = read_entry(data.get("entry"), kind_of(valid_nodes, kind), f"{where}.entry", problems)
        logs = read_logs(data.get("logs"), f"{where}.logs", problems)
        stateless = data.get("stateless")
        if not isinstance(stateless, bool | None):
            problems.append(Problem(f"{where}.stateless", f"{stateless!r} is neither true nor false"))
        if (connection.leader or connection.requests) and kind_of(valid_nodes, kind) != "http":
            why = "Only services of type http can have a leader request and data requests. Change the type, or remove them."
            problems.append(Problem(f"{where}.kind", why))
        if foreign := sorted(connection.url_options.keys() - set(of_kind(kind)._library_options)):
            why = f"Clients of type {kind} have no option {foreign[0]}. Remove it."
            problems.append(Problem(f"{where}.connection.url_options", why))
        names = Counter(node.name for node in valid_nodes)
        problems += [
            Problem(f"{where}.nodes", f"two nodes are called {name!r}; each needs its own name")
            for name in sorted(n for n in names if names[n] > 1)
        ]
        if problems:
            raise BadInput(problems)
        return cls(
            name=str(data["name"]),
            nodes=tuple(valid_nodes),
            kind=kind_of(valid_nodes, kind),
            environment=str(data.get("environment", "default")),
            max_down=max_down,
            depends_on=tuple(dict.fromkeys([*needed, *optional])),
            connection=connection,
            selector={str(driver): dict(values or {}) for driver, values in selector.items()},
            optional=optional,
            journeys=tuple(map(dict, journeys)),
            entry=entry,
            logs=logs,
            stateless=stateless is True,
        )


def why_too_many_nodes(nodes: object, before: int = 0) -> str:
    """Returns why a service can't have so many nodes, or "". It may keep the number that it had `before`."""
    if isinstance(nodes, list | tuple) and len(nodes) > max(MAX_NODES, before):
        return f"The service has {len(nodes):,} nodes. Use at most {MAX_NODES}, or split the service."
    return ""
