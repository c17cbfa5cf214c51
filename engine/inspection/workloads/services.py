"""The Services of a cluster, and the names and addresses that lead to them."""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import NamedTuple

from engine.inspection.formats.reading import Field, number

MAX_ALIASES = 5  # ExternalName Services in a row
_DOMAIN = re.compile(r"\.svc(\..*)?$")


class Port(NamedTuple):
    """A port of a Service. `target` is the number or name of the pods' port, and `protocol` its `appProtocol`."""

    number: int
    target: str
    name: str
    protocol: str
    on_nodes: int


@dataclass(frozen=True)
class Service:
    """A Kubernetes Service. `namespace` is empty if its manifest leaves that to kubectl. `hosts` are its addresses, the
    ClusterIP first.
    """

    name: str
    namespace: str
    selector: dict[str, str]
    ports: tuple[Port, ...]
    hosts: tuple[str, ...]
    is_headless: bool
    external_name: str

    @classmethod
    def read(cls, item: Field) -> "Service":
        spec, balancers = item["spec"], item["status"]["loadBalancer"]["ingress"].entries()
        hosts = [spec["clusterIP"], *spec["clusterIPs"].entries(), *spec["externalIPs"].entries()]
        hosts += [balancer[key] for balancer in balancers for key in ("ip", "hostname")]
        return cls(
            item["metadata"]["name"].text,
            item["metadata"]["namespace"].text,
            {key: spec["selector"][key].text for key in spec["selector"].names()},
            tuple(_ports(spec)),
            tuple(dict.fromkeys(bracket_ipv6(host.text) for host in hosts if host.text not in ("", "None"))),
            spec["clusterIP"].text == "None",
            spec["externalName"].text.lower().removesuffix("."),
        )

    def is_in(self, namespace: str) -> bool:
        return self.namespace == namespace or not (self.namespace and namespace)


def _ports(spec: Field) -> Iterator[Port]:
    for port in spec["ports"].entries():
        if port["protocol"].text in ("", "TCP") and (outside := number(port["port"].text, 65535)):
            target = port["targetPort"].text.removeprefix("0") or str(outside)
            on_nodes = number(port["nodePort"].text, 65535) or 0
            yield Port(outside, target, port["name"].text, port["appProtocol"].text, on_nodes)


def bracket_ipv6(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def without_domain(host: str) -> str:
    """Removes the cluster's domain from a name: `web.shop` for `web.shop.svc.cluster.local`."""
    return _DOMAIN.sub("", host)


class Names:
    """Resolves host names as the DNS of the cluster does."""

    def __init__(self, services: Iterable[Service]) -> None:
        self.services = list(services)
        self._at = {host: service for service in self.services for host in service.hosts}
        self._named: dict[str, list[Service]] = {}
        self._by_label: dict[tuple[str, str], list[Service]] = {}  # by the first one of its selector
        for service in self.services:
            self._named.setdefault(service.name, []).append(service)
            if service.selector:
                self._by_label.setdefault(min(service.selector.items()), []).append(service)

    def selecting(self, namespace: str, labels: Mapping[str, str]) -> list[Service]:
        """Returns the Services whose selector matches a pod with these labels."""
        candidates = (service for label in labels.items() for service in self._by_label.get(label, ()))
        return [s for s in candidates if s.is_in(namespace) and s.selector.items() <= labels.items()]

    def resolve(self, host: str, namespace: str) -> tuple[Service | None, str]:
        """Returns the Service that a pod of `namespace` reaches at `host`, and the host behind all ExternalNames."""
        for _ in range(MAX_ALIASES):
            service = self._at.get(host) or self._by_name(host, namespace)
            if not (service and service.external_name):
                return service, host
            host = service.external_name
        return None, host

    def links(self, namespace: str) -> dict[str, str]:
        """The variables that the kubelet sets for the Services of a namespace."""
        return {
            f"{service.name.upper().replace('-', '_')}_SERVICE_{key}": value
            for service in self.services
            if service.is_in(namespace) and service.ports
            for key, value in (("HOST", service.name), ("PORT", str(service.ports[0].number)))
        }

    def _by_name(self, host: str, namespace: str) -> Service | None:
        """Returns the Service of a name such as `web` or `web.shop`, or of a pod's name behind a headless one, such as
        `db-0.db`.
        """
        labels = without_domain(host).split(".")
        for names, is_pod in ((labels, False), (labels[1:], True)):
            if len(names) in (1, 2):
                where = names[1] if names[1:] else namespace
                fitting = [
                    s for s in self._named.get(names[0], ()) if s.is_in(where) and s.is_headless >= is_pod
                ]
                if fitting:
                    return min(fitting, key=lambda service: service.namespace != where)
        return None
