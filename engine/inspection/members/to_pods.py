"""Decides whether the addresses of a URL lead to pods, and reads the Kubernetes cluster only if they may."""

import asyncio
import os
from collections.abc import Sequence
from contextlib import suppress

from engine.drivers.kubernetes import client, contexts
from engine.host.processes import is_local
from engine.inspection import sources
from engine.inspection.endpoint import Endpoint
from engine.inspection.members.in_pods import Way
from engine.inspection.members.local import Local
from engine.inspection.ports.protocols import run_in_thread
from engine.inspection.sources.kubernetes import Kubernetes
from engine.inspection.workloads.cluster import NAMESPACES, allowed_namespaces
from engine.inspection.workloads.pod_ports import PodPorts
from engine.inspection.workloads.services import Names, without_domain
from engine.target import split_address
from engine.target.reported_addresses import ips_of
from engine.wire.dial import is_address

DEADLINE = 30.0  # seconds; a cluster that does not answer is given up much sooner
ALLOW = f"Add it to the chart's value `namespaces`, or to {NAMESPACES}."
CHECK = "Check the name and the port, or choose a cluster with --context."
NO_KUBECONFIG = (
    "No pods are known without a kubeconfig file. Set KUBECONFIG, or run chaosboard in the cluster."
)


class Lookup:
    """Finds the pods behind a URL. `ways` is empty unless all addresses lead to pods, and `problem` says why a name of
    the cluster leads to none.
    """

    def __init__(self, given: Sequence[Endpoint], local: Local) -> None:
        """Reads the cluster if the addresses may lead to pods. Raises ValueError for a name that fits several namespaces."""
        self.ports, self.ways, self.problem = PodPorts((), Names(())), list[Way](), ""
        host = split_address(given[0].address)[0]
        is_of_cluster = without_domain(host) != host
        if not client.is_configured():
            self.problem = NO_KUBECONFIG if is_of_cluster else ""
            return
        ips = run_in_thread(_resolve_all(given))
        if any(any(map(is_local, own)) or local.at(own, e.port) for e, own in zip(given, ips, strict=True)):
            return
        _, dot, namespace = without_domain(host).rpartition(".")
        if is_of_cluster and (allowed := allowed_namespaces()) and namespace not in allowed:
            self.problem = f"chaosboard may not read the namespace {namespace}. {ALLOW}"
            return
        is_chosen = contexts.IN_CLUSTER in os.environ or contexts.CHOSEN in os.environ
        is_likely = is_of_cluster or is_chosen or not ips[0]
        source = Kubernetes(namespace if is_of_cluster else "", is_patient=is_likely)
        searched = sources.ask(source, DEADLINE)
        if source.is_denied and dot and not (is_of_cluster or is_address(host)):
            searched = sources.ask(source := Kubernetes(namespace, is_patient=is_likely), DEADLINE)
        self.ports = PodPorts(searched.endpoints, source.names)
        ways = [way for each in zip(given, ips, strict=True) if (way := self._way(*each))]
        if len(ways) == len(given):
            self.ways = ways
        elif searched.problem and not searched.endpoints:
            may_be_short_name = host.count(".") < 2
            self.problem = searched.problem if is_likely or may_be_short_name else ""
        elif is_of_cluster:
            self.problem = f"No pod serves {given[0].address}. {CHECK}"

    def _way(self, given: Endpoint, ips: frozenset[str]) -> Way | None:
        """Returns the pods behind one address, or None. A name that resolves counts only by its IPs, since the cluster
        may have an unrelated namesake.
        """
        behind = self.ports.at(ips, given.port) if ips else self.ports.named(given.address)
        if not behind:
            return None
        address = given.address if ips else self.ports.reachable_form(given.address, behind[0])
        first_label = split_address(given.address)[0].partition(".")[0]
        is_of_pod = len(behind) == 1 and (address == behind[0].address or first_label == behind[0].member)
        return Way(given, address, behind, is_of_pod, self.ports.name_inside(address, behind[0]))


async def _resolve_all(given: Sequence[Endpoint]) -> list[frozenset[str]]:
    async def resolve(address: str) -> frozenset[str]:
        with suppress(OSError):
            return await ips_of(address)
        return frozenset()

    return await asyncio.gather(*(resolve(endpoint.address) for endpoint in given))
