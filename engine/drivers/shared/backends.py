"""Keeps a service on its backend: the Docker engine or Kubernetes cluster that runs its nodes.

A driver or selector is pinned when its parameters have the backend's address. Otherwise it follows the current context.
This module only reads local settings, and never contacts a backend.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import fields, replace
from typing import NamedTuple

from engine.drivers.docker.addresses import Engine
from engine.drivers.kubernetes.contexts import Cluster
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.target import Node, Target

__all__ = [
    "Status",
    "by_address",
    "describe_backends",
    "inherit_backend",
    "node_key",
    "pin",
    "pin_service",
    "repin_service",
    "statuses",
    "why_changed",
    "without_outdated_addresses",
]


class _Kind(NamedTuple):
    label: str
    backend: type[Engine | Cluster]


_KINDS = {
    "docker": _Kind("Docker engine", Engine),
    "kubernetes": _Kind("Kubernetes cluster", Cluster),
}
_PINS = ("context", "base_url", "server", "ca_fingerprint")


class Status(NamedTuple):
    """One backend of a service. `problem` says why it can't get a fault now."""

    label: str
    text: str
    is_pinned: bool
    problem: str
    remedy: str


def pin(driver: str, params: Json) -> Json:
    """Adds the current engine's or cluster's address to a driver's parameters, unless it can't be found."""
    if not (backend := _backend(driver, params)).address:
        with suppress(EngineError):
            return params | _pins(vars(backend.resolve_context()))
    return params


def pin_service(service: Target) -> Target:
    """Returns the service with the address of its Docker engine or cluster stored in its drivers."""
    return _map_backend_settings(service, pin)


def repin_service(service: Target) -> Target:
    """Stores the service's engine or cluster address anew if its context has changed or is missing."""

    def drop_stale_pins(driver: str, params: Json) -> Json:
        bare = _without(params, _PINS)
        choices = (params, bare | _pins({"context": params.get("context")}))
        return next((one for one in choices if not _status(driver, _backend(driver, one)).problem), bare)

    return pin_service(_map_backend_settings(service, drop_stale_pins))


def without_outdated_addresses(service: Target, earlier: Target) -> Target:
    """Drops the stored engine or cluster address where the user has changed the context since `earlier`."""
    known = [_backend(driver, params) for driver, params in _backend_settings(earlier)]

    def drop(driver: str, params: Json) -> Json:
        own = _backend(driver, params)
        contexts = {one.context for one in known if one.address == own.address}
        if own.context and contexts and own.context not in contexts:
            return _without(params, _PINS) | {"context": own.context}
        return params

    return _map_backend_settings(service, drop)


def inherit_backend(service: Target, earlier: Target) -> Target:
    """Copies the engine or cluster of `earlier` to the service's nodes or selector that name none."""

    def inherit(driver: str, params: Json) -> Json:
        own = _backend(driver, params)
        same_first = sorted(
            _backend_settings(earlier), key=lambda one: _without(one[1], _PINS) != _without(params, _PINS)
        )
        for name, known in () if own.address else same_first:
            is_alike = name == driver and known.get("kubeconfig") == params.get("kubeconfig")
            if is_alike and _backend(name, known).address and own.context in ("", known.get("context")):
                return params | _pins(known)
        return params

    return _map_backend_settings(service, inherit)


def by_address(service: Target) -> Target:
    """Returns the service with each backend named by its address alone, so that services compare equal."""
    return _map_backend_settings(
        service, lambda driver, params: _without(pin(driver, params), ("context", "ca_fingerprint"))
    )


def node_key(node: Node) -> str:
    """Returns a key for the node that is the same whether or not it is pinned to its backend."""
    return node.address or by_address(Target("", (node,))).nodes[0].key


def statuses(service: Target) -> list[Status]:
    backends = dict.fromkeys(
        (driver, _backend(driver, params)) for driver, params in _backend_settings(service)
    )
    return [_status(driver, backend) for driver, backend in backends]


def why_changed(service: Target) -> str:
    """Returns why the service's stored Docker engine or cluster can't be used any more, or ""."""
    return next(
        (f"{one.problem} {one.remedy}".strip() for one in statuses(service) if one.is_pinned and one.problem),
        "",
    )


def describe_backends(services: Iterable[Target]) -> list[str]:
    """Returns a line for each backend, such as `Docker engine of web: tcp://dev:2376 (context dev)`."""
    names: dict[tuple[str, str], list[str]] = {}
    for service in {one.name: one for one in services}.values():
        for status in statuses(service):
            text = f"{status.text}. {status.problem}" if status.problem else status.text
            names.setdefault((status.label, text), []).append(service.name)
    return [f"{label} of {join(own)}: {text}" for (label, text), own in names.items()]


def _status(driver: str, backend: Engine | Cluster) -> Status:
    try:
        found, problem, remedy = backend.resolve_context(), "", ""
    except EngineError as error:
        found, problem, remedy = backend, error.message, error.remedy
    text = found.address or "unknown"
    if backend.context:
        text += f" (context {backend.context})"
    elif found.context and not backend.address:
        text += f" (current context {found.context})"
    return Status(_KINDS[driver].label, text, bool(backend.address), problem, remedy)


def _backend(driver: str, params: Json) -> Engine | Cluster:
    cls = _KINDS[driver].backend
    return cls(**{field.name: str(params.get(field.name) or "") for field in fields(cls)})


def _backend_settings(service: Target) -> list[tuple[str, Json]]:
    """Returns (driver, parameters) of the Docker or Kubernetes selector, or else of each such node."""
    places = list(service.selector.items()) or [(node.control, node.control_params) for node in service.nodes]
    return [(driver, params) for driver, params in places if driver in _KINDS]


def _map_backend_settings(service: Target, change: Callable[[str, Json], Json]) -> Target:
    """Applies `change` to the service's backend parameters. A selector's nodes get the selector's result."""
    if not _backend_settings(service):
        return service
    selector = {driver: change(driver, params) for driver, params in service.selector.items()}

    def params_of(node: Node) -> Json:
        if node.control in selector:
            return _without(node.control_params, _PINS) | _pins(selector[node.control])
        return change(node.control, node.control_params) if node.control in _KINDS else node.control_params

    nodes = tuple(replace(node, control_params=params_of(node)) for node in service.nodes)
    return replace(service, nodes=nodes, selector=selector)


def _pins(params: Json) -> Json:
    return {key: params[key] for key in _PINS if params.get(key)}


def _without(params: Json, keys: tuple[str, ...]) -> Json:
    return {key: value for key, value in params.items() if key not in keys}
