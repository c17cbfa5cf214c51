"""Chooses the client that runs a workload on a service, or says why there is none."""

from dataclasses import replace

from engine.clients import REGISTRY as CLIENTS
from engine.clients import Client, Dataset
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import build
from engine.records.calls import DataSpec
from engine.runtime import extras
from engine.target import Target
from engine.target.http import DataRequests
from engine.workloads import REGISTRY as WORKLOADS
from engine.workloads import Workload

AS_APPLICATION = ("set", "queue", "register")  # a library's retries would falsify the other workloads


def why_not_compatible(name: str, kind: str) -> str:
    """Returns why no client of this kind of service can run the workload `name`, or "" if one can."""
    data = WORKLOADS.get(name).keeps
    if kind in CLIENTS and data in CLIENTS.get(kind).keeps:
        return ""
    kinds = [client_kind for client_kind, client in CLIENTS if data in client.keeps]  # imports all clients
    others = f" It runs on {join(kinds)}." if kinds else ""
    return f"This workload does not run on {kind}.{others}"


def needs_requests(kind: str) -> bool:
    """Returns whether the client of this kind of service must be told which requests write and read."""
    return kind in CLIENTS and issubclass(CLIENTS.get(kind), DataRequests)


def lacks_requests(service: Target) -> bool:
    """Returns whether the service must be configured with its write and read requests, but is not."""
    return needs_requests(service.kind) and not service.connection.requests


def client_for(name: str, workload: Workload, kind: str, requests: Json | None = None) -> Client:
    """Returns the client that runs the workload on this kind of service. Raises BadInput if none does.

    `requests` are those of the service's connection. The workload's options override them.
    """
    where = f"workload.{name}"
    CLIENTS.get(kind, "target.kind")
    options = requests | workload.client if requests and needs_requests(kind) else workload.client
    client = build(CLIENTS.get(kind), options, f"{where}.client")
    if why := why_not_compatible(name, kind):
        raise BadInput([Problem(where, why)])
    if why := client.why_not_supported(workload.data_spec("")):
        raise BadInput([Problem(where, why)])
    if workload.connects_as_application and workload.keeps not in AS_APPLICATION:
        why = f"Only the workloads {join(AS_APPLICATION)} can connect as the application. Use connect: nodes."
        raise BadInput([Problem(f"{where}.connect", why)])
    return client


def open_dataset(name: str, workload: Workload, target: Target, prefix: str) -> Dataset:
    """Returns the workload's dataset under `prefix`. Raises BadInput if no client can keep it."""
    spec: DataSpec = workload.data_spec(prefix)
    client = client_for(name, workload, target.kind, target.connection.requests)
    extras.preload(client.libraries)
    return client.open(reached_by(workload, target), spec)


def reached_by(workload: Workload, target: Target) -> Target:
    """Returns the service as the workload's clients reach it: at its entry address, unless they choose nodes.

    Beside test clients that connect as the application, these clients are observers at the nodes.
    """
    is_direct = workload.chooses_nodes or workload.connects_as_application
    return replace(target, entry="") if is_direct else target.for_clients()
