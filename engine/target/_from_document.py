"""Reads and validates the parts of a service's document for `Target.from_dict`."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from engine.credentials import seal
from engine.errors import BadInput, Problem, suggest
from engine.formats import units
from engine.formats.json_object import Json
from engine.parameters import with_parameters
from engine.secrets import seal_command
from engine.target import urls
from engine.target._nodes import UDP, WORKER, Node, split_address
from engine.target.connection import read_url
from engine.target.entry import split_entry

NODE_KEYS = ("name", "address", "upstream", "driver", "tags", "zone", "host", "aliases")
MAX_PLACE_NAME = 253  # characters, as for a name in DNS
MAX_LOG_FILES = 20  # that are read for one node


def read_logs(value: object, where: str, problems: list[Problem]) -> bool | tuple[str, ...]:
    """Returns the log files that the value lists, or else whether logs are kept at all."""
    if value is None or isinstance(value, bool):
        return value is not False
    if isinstance(value, str) and value.lower() in ("false", "off", "no", "true", "on", "yes"):
        return value.lower() in ("true", "on", "yes")
    paths = [value] if isinstance(value, str) else value
    if not isinstance(paths, list | tuple) or not all(isinstance(p, str) and p.isprintable() for p in paths):
        problems.append(Problem(where, "Enter false or a list of files, as in [/var/log/shop/*.log]."))
        return True
    if len(paths) > MAX_LOG_FILES:
        problems.append(
            Problem(where, f"The list has {len(paths)} files. Use at most {MAX_LOG_FILES}, or a glob.")
        )
    if any("**" in path for path in paths):
        problems.append(Problem(where, "** is not supported. Use one * for each folder."))
    return tuple(dict.fromkeys(path.strip() for path in paths if path.strip())) or True


def read_entry(value: object, kind: str, where: str, problems: list[Problem]) -> str:
    """Returns the entry address, or "" without one. An invalid address is added to `problems`."""
    if value is None or not (entry := str(value).strip()):
        return ""
    try:
        if isinstance(value, Mapping | list | tuple):
            raise ValueError("Enter one address, as in 127.0.0.1:5000.")
        if kind == WORKER:
            raise ValueError(
                "A service of type worker has no port, so it can't have an entry address. "
                "Remove the entry address, or change the type."
            )
        split_address(split_entry(entry)[0])
    except ValueError as error:
        problems.append(Problem(where, str(error)))
    return entry


def read_service_names(value: object, where: str, problems: list[Problem]) -> tuple[str, ...]:
    """Returns the names in a list of services, each once."""
    names = value or []
    if not isinstance(names, list | tuple) or not all(isinstance(n, str) and n.strip() for n in names):
        problems.append(Problem(where, "must be a list of names of services"))
        return ()
    return tuple(dict.fromkeys(name.strip() for name in names))


def expand_urls(
    nodes: object, where: str, problems: list[Problem], has_password: bool = False
) -> tuple[Any, str, Json]:
    """Returns the nodes with `host:port` in place of URLs, and the kind and the connection that the URLs give."""
    if not isinstance(nodes, list | tuple):
        return nodes, "", {}
    plain, kinds, connections = list[object](), list[str](), list[Json]()
    for i, node in enumerate(nodes):
        address = str(node.get("address")) if isinstance(node, Mapping) else ""
        if "://" in address or ("=" in address and urls.is_url(address)):
            try:
                kind, addresses, connection = read_url(urls.name_user(address) if has_password else address)
                plain += _node_per_address(node, addresses, alone=len(nodes) == 1)
            except ValueError as error:
                problems.append(Problem(f"{where}.{i}.address", str(error)))
                continue
            kinds.append(kind)
            connections.append(connection)
        else:
            plain.append(node)
    if any(other != connections[0] for other in connections[1:]):
        problems.append(
            Problem(where, "URLs of one service differ in more than the host; use one path and login")
        )
    return plain, kinds[0] if kinds else "", connections[0] if connections else {}


def _node_per_address(node: Mapping[str, Any], addresses: Sequence[str], *, alone: bool) -> list[Json]:
    """Returns a node for each host of a URL. Raises ValueError if a setting fits only a single node."""
    if len(addresses) == 1:
        return [{**node, "address": addresses[0]}]
    if not alone or any(node.get(key) for key in ("upstream", "aliases", "driver")):
        raise ValueError(
            "A URL with several hosts must be the only entry in the list of nodes. It can't have a driver, upstream or aliases."
        )
    name = node.get("name")
    return [{**node, "address": one, "name": name and f"{name}-{i}"} for i, one in enumerate(addresses, 1)]


def read_node(data: object, default_driver: object, kind: str, where: str) -> Node:
    """Builds a node from its document. Raises BadInput with every problem."""
    if not isinstance(data, Mapping):
        raise BadInput([Problem(where, "must be a mapping with name and address")])
    problems = [
        Problem(f"{where}.{key}", f"unknown key; {suggest(key, NODE_KEYS)}")
        for key in data
        if key not in NODE_KEYS
    ]
    for key in ("address", "upstream"):
        if data.get(key):
            try:
                split_address(str(data[key]).removeprefix(UDP if key == "upstream" else ""))
            except ValueError as error:
                problems.append(Problem(f"{where}.{key}", str(error)))
    driver = with_parameters(data.get("driver", default_driver) or {})
    if not data.get("address") and (why := _why_address_needed(data, bool(driver), kind)):
        problems.append(Problem(f"{where}.address", why))
    if not names_one_driver(driver):
        problems.append(Problem(f"{where}.driver", "must name one driver, as in {process: {pid: 4711}}"))
        driver = {}
    tags = data.get("tags") or []
    if not isinstance(tags, list | tuple) or not all(_is_tag(tag) for tag in tags):
        problems.append(Problem(f"{where}.tags", "must be a list of words, as in [canary, fast-disk]"))
    zone = _read_place(data.get("zone"), f"{where}.zone", "eu-west-1a", problems)
    machine = _read_place(data.get("host"), f"{where}.host", "db-1", problems)
    aliases = data.get("aliases") or []
    if not isinstance(aliases, list | tuple) or not all(isinstance(alias, str) for alias in aliases):
        problems.append(Problem(f"{where}.aliases", "must be a list of addresses, as in ['cache:6379']"))
    if problems:
        raise BadInput(problems)
    control, params = next(iter(driver.items()), ("", {}))
    address = str(data.get("address") or "")
    return Node(
        name=str(data.get("name") or address or _default_name(where)),
        address=address,
        upstream=str(data.get("upstream") or ""),
        control=str(control),
        control_params=seal_driver_secrets(control, params or {}),
        tags=tuple(tags),
        aliases=tuple(aliases),
        zone=zone,
        machine=machine,
    )


def _read_place(value: object, where: str, example: str, problems: list[Problem]) -> str:
    """Returns the name of a zone or a host, which YAML may have read as a number."""
    if value is None or value == "":
        return ""
    if type(value) not in (str, int) or not is_place_name(str(value)):
        why = f"Enter one word of at most {MAX_PLACE_NAME} characters, such as {example}."
        problems.append(Problem(where, why))
    return str(value)


def is_place_name(name: str) -> bool:
    """Returns whether a zone or a host can have this name, which must fit into a selection of nodes."""
    return _is_tag(name) and name.isprintable() and len(name) <= MAX_PLACE_NAME


def seal_driver_secrets(driver: str, params: Mapping[str, object]) -> Json:
    """Returns a driver's parameters with their secrets sealed, so that they may be stored."""
    logins = ("password", "passphrase") if driver == "ssh" else ()
    return {
        name: seal(value) if name in logins and isinstance(value, str) else value
        for name, value in map_commands(params, seal_command).items()
    }


def map_commands(params: Mapping[str, Any], change: Callable[[Any], Any]) -> Json:
    """Applies `change` to each command in a driver's parameters, also in those of its driver on another host."""
    nested = {name: map_commands(part, change) for name, part in params.items() if isinstance(part, Mapping)}
    commands = {name: change(params[name]) for name in ("command", "restart_command") if name in params}
    return {**params, **nested, **commands}


def _why_address_needed(node: Mapping[str, object], has_driver: bool, kind: str) -> str:
    """Returns the error for a node without an address, or "" if the node needs none."""
    if node.get("upstream"):
        return "The link proxy needs an address to listen on. Write host:port, or remove the upstream."
    if kind not in (WORKER, "tcp"):
        return f"Write host:port, as in 127.0.0.1:8080. For a service without a port, use the type {WORKER}."
    if not has_driver:
        return "Empty text is not an address. Write host:port, or choose a driver for a node without a port."
    return ""


def _default_name(where: str) -> str:
    """Names a node by its position, such as `worker-1` for `target.nodes.0`."""
    return f"{WORKER}-{int(where.rpartition('.')[2]) + 1}"


def parse_share_of_nodes(value: object) -> float:
    """Parses a share of nodes, given as `50%` or as a number up to 1. Raises BadInput."""
    try:
        parsed = units.parse(value, "share") if "%" in str(value) else float(str(value))
    except ValueError:
        parsed = -1.0
    if not 0 < parsed <= 1:
        message = f"{value!r} is not a percentage of nodes. Enter more than 0% and at most 100%."
        raise BadInput([Problem("max_down", message)])
    return parsed


def names_one_driver(value: Any) -> bool:
    """Returns whether the value maps at most one driver's name to its parameters."""
    if not isinstance(value, Mapping) or len(value) > 1:
        return False
    return all(isinstance(params or {}, Mapping) for params in value.values())


def _is_tag(tag: object) -> bool:
    return isinstance(tag, str) and bool(tag) and not any(c.isspace() or c == "," for c in tag)
