"""Tells how to assess a store from inside its Kubernetes cluster, if this host can't reach the store's pods."""

import asyncio
import os
import shlex
from argparse import ArgumentError, ArgumentParser
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from engine.drivers.kubernetes import answers, api, chart, contexts, pods
from engine.errors import EngineError
from engine.host.network import listening
from engine.host.processes import is_local
from engine.host.sockets import address_owners
from engine.inspection.endpoint import Endpoint
from engine.target import split_address, urls
from engine.wire.dial import is_address, open_connection

CONNECT_TIMEOUT = 3.0  # seconds
DASHBOARD = "app.kubernetes.io/name=chaosboard,app.kubernetes.io/part-of=chaosboard"  # the labels of its pod
NAMESPACE = "chaosboard"  # of a new installation, as in docs/kubernetes.md


class Inside(NamedTuple):
    """The addresses of a store as a pod would write them."""

    addresses: list[str]
    namespace: str
    cluster: contexts.Cluster


def port_forward_target(address: str) -> Inside | None:
    """Returns where `kubectl port-forward` leads from this address. It does not connect, since that can end kubectl."""
    host, port = split_address(address)
    pid = address_owners.server_at(host, port) if is_local(host) else None
    words = listening.of_process(pid or 0).words
    parser = ArgumentParser(add_help=False, allow_abbrev=False, exit_on_error=False)
    for flags in (["-n", "--namespace"], ["--context"], ["--kubeconfig"], ["--address"]):
        parser.add_argument(*flags, default="")
    with suppress(ArgumentError, ValueError):  # another program
        given, rest = parser.parse_known_args(words)
        resource, *ports = (word for word in rest[rest.index("port-forward") + 1 :] if word[:1] != "-")
        cluster = contexts.Cluster(given.kubeconfig, given.context)
        namespace = given.namespace or cluster.default_namespace()
        kind, _, name = resource.rpartition("/")
        if kind.startswith(("sts", "statefulset")):
            name += "-0"
        mapped = [each for each in ports if each.startswith(f"{port}:") or each == str(port)]
        inner = (mapped or ports or [""])[0].rpartition(":")[2]
        domain = ".svc" if kind.startswith(("svc", "service", "deploy")) else ""
        return Inside(
            [f"{name}.{namespace}{domain}:{inner if inner.isdecimal() else port}"], namespace, cluster
        )
    return None


async def are_out_of_reach(ports: Sequence[Endpoint]) -> bool:
    """Tells whether no packet comes back from any of these pods. A refused connection has reached its pod."""

    async def is_reached(host: str, port: int) -> bool:
        try:
            _, writer = await asyncio.wait_for(open_connection(host, port), CONNECT_TIMEOUT)
        except OSError as error:
            return isinstance(error, ConnectionRefusedError)
        writer.transport.abort()
        return True

    started = [each for port in ports if is_address((each := split_address(port.address))[0])]
    return bool(started) and not any(await asyncio.gather(*(is_reached(*each) for each in started)))


def remedy(url: str, inside: Inside) -> str:
    """Returns the commands that assess the store from inside its cluster, without the URL's password. `assess` is last,
    so options can follow.
    """
    if contexts.IN_CLUSTER in os.environ:
        return f"Check that the NetworkPolicies of the namespace {inside.namespace} admit chaosboard."
    cluster = inside.cluster
    with suppress(EngineError):
        cluster = cluster.resolve_context()
    file = ["--kubeconfig", cluster.kubeconfig] if cluster.kubeconfig else []
    installed = _find_dashboard_pod(cluster)
    namespace, pod = installed or (NAMESPACE, "chaosboard-0")
    context = ["--context", cluster.context] if cluster.context else []
    kubectl = ["kubectl", *file, *context, "-n", namespace, "exec", "-it", pod, "-c", "web", "--"]
    at_service = urls.with_placeholders(url, inside.addresses)
    asks = ["--ask-password"] if urls.PLACEHOLDER in at_service else []
    assess = shlex.join([*kubectl, "python", "manage.py", "assess", at_service, *asks])
    if installed:
        return f"Run the assessment inside the cluster:\n  {assess}"
    of_helm = [*file, *(["--kube-context", cluster.context] if cluster.context else []), "--wait"]
    install = f"{chart.install_command(inside.namespace)} {shlex.join(of_helm)}"
    return f"Install chaosboard in the cluster, and run the assessment there:\n  {install}\n  {assess}"


def _find_dashboard_pod(cluster: contexts.Cluster) -> tuple[str, str] | None:
    """Returns the namespace and the name of the chart's pod. The credentials may not see all namespaces."""
    for namespace in ("", NAMESPACE):
        with suppress(EngineError):
            found = api.Api(**vars(cluster)).every(answers.Place("pods", namespace), labels=DASHBOARD)
            for pod in sorted(found, key=pods.ready, reverse=True):
                return pod["metadata"]["namespace"], pod["metadata"]["name"]
    return None
