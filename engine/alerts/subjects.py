"""Decides from its labels which service an alert is about, and whether it counts for a run."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Self

Labels = Mapping[str, str]

# These labels name what an alert is about.
WORKLOAD = (
    "service", "exported_service", "service_name", "app", "application", "app_kubernetes_io_name", "workload",
    "deployment", "statefulset", "daemonset", "horizontalpodautoscaler", "job_name", "pod", "exported_pod",
    "container_label_com_docker_compose_service",
)  # fmt: skip
# These often name only where the metric came from, so they decide only without the ones above.
ORIGIN = (
    "job",
    "exported_job",
    "instance",
    "container",
    "name",
    "unit",
    "node",
    "host",
    "persistentvolumeclaim",
)
# Alerts of many services share these, so they don't select the alert of one service.
SHARED = (
    "severity",
    "priority",
    "level",
    "team",
    "owner",
    "env",
    "environment",
    "cluster",
    "region",
    "namespace",
)

# The Prometheus Operator labels each metric with the service, pod and job of the exporter that it came from.
_EXPORTER = re.compile(r"kube-state-metrics|kubelet|cadvisor|exporter|blackbox")
_RANDOM = "[bcdfghjklmnpqrstvwxz2456789]"  # the characters of names that Kubernetes generates
_POD_SUFFIX = re.compile(rf"-(\d+|{_RANDOM}{{5}}|({_RANDOM}{{5,10}}|[0-9a-f]{{5,10}})-\w{{5}})$")
_SUFFIX = re.compile(r"([-_](exporter|metrics|headless|svc|service)|\.service)$")
_PARAMETERS = ("workload", "pod", "container", "unit", "service")  # of drivers and selectors


@dataclass(frozen=True)
class Subject:
    """The names and addresses by which monitoring may know a service."""

    names: frozenset[str]
    addresses: frozenset[str] = frozenset()
    namespaces: frozenset[str] = frozenset()

    @classmethod
    def from_name(cls, name: str) -> Self:
        return cls(frozenset({name.lower()}))

    @classmethod
    def from_service(cls, service: Mapping[str, Any]) -> Self:
        """Collects the names, addresses and namespaces in the document of a service."""
        names, addresses, namespaces = {service["name"]}, set(), set()
        drivers = list(service.get("selector", {}).values())
        for node in service.get("nodes", ()):
            addresses |= {node.get("address"), node.get("upstream"), *node.get("aliases", ())}
            drivers += node.get("driver", {}).values()
        for driver in drivers:
            namespaces.add(driver.get("namespace"))
            is_pod = any(driver.get(key) for key in ("namespace", "workload", "pod", "selector"))
            for key in ("workload", "pod") if is_pod else _PARAMETERS:  # many pods have a container "app"
                given = driver.get(key) or []
                names.update([given] if isinstance(given, str) else given)
            names.add(_POD_SUFFIX.sub("", driver.get("pod") or ""))
        return cls(
            frozenset(name.rpartition("/")[2].lower() for name in names if name) | {service["name"].lower()},
            frozenset(filter(None, addresses)),
            frozenset(filter(None, namespaces)),
        )

    def is_named_in(self, labels: Labels) -> bool:
        """Returns whether an alert's labels name this service by address, workload or alert name."""
        if _address_of_instance(labels.get("instance", "")) in self.addresses:
            return True
        namespace = labels.get("exported_namespace") or labels.get("namespace")
        if namespace and self.namespaces and namespace not in self.namespaces:
            return False
        keys = WORKLOAD if _names_something(labels, WORKLOAD) else (*WORKLOAD, *ORIGIN)
        if any(self.names & _possible_service_names(key, labels[key]) for key in keys if key in labels):
            return True
        title = _split_into_words(labels.get("alertname", ""))
        return not _names_something(labels, keys) and any(
            title.startswith(_split_into_words(name)) for name in self.names
        )


@dataclass(frozen=True)
class Scope:
    """The alerts that matter to a run on `subjects`. `wanted` are its `alert_labels`."""

    subjects: Sequence[Subject]
    wanted: Labels = field(default_factory=dict)
    expects_none: bool = False

    def is_related(self, labels: Labels) -> bool:
        """Returns whether the alert names a service of the run, or `wanted` singles it out."""
        if any(subject.is_named_in(labels) for subject in self.subjects):
            return True
        if not self._has_wanted_labels(labels):
            return False
        is_specific = any(name not in SHARED for name in self.wanted)
        return _names_something(self.wanted, (*WORKLOAD, *ORIGIN)) or (
            is_specific and not _names_something(labels, WORKLOAD)
        )

    def counts(self, labels: Labels) -> bool:
        """Returns whether the alert counts for the run's expectation.

        One that names no service, such as a total error rate, passes a test only if `wanted` selects it.
        """
        if not self._has_wanted_labels(labels):
            return False
        names_nothing = labels.keys().isdisjoint((*WORKLOAD, *ORIGIN))
        return self.is_related(labels) or (names_nothing and bool(self.wanted or self.expects_none))

    def may_count_in(self, group: Labels) -> bool:
        """Returns whether an alert that counts could be in the group with these labels."""
        labels = {**self.wanted, **group}
        return self._has_wanted_labels(labels) and (
            self.is_related(labels) or not _names_something(group, WORKLOAD)
        )

    def _has_wanted_labels(self, labels: Labels) -> bool:
        return self.wanted.items() <= labels.items()


def _names_something(labels: Labels, keys: Sequence[str]) -> bool:
    """Returns whether one of the labels `keys` names something other than an exporter."""
    return any(labels.get(key) and not _EXPORTER.search(labels[key]) for key in keys)


def _address_of_instance(instance: str) -> str:
    """Returns the `host:port` of an `instance` label, which is a URL for the blackbox exporter."""
    return instance.split("://", 1)[-1].partition("/")[0]


def _possible_service_names(key: str, value: str) -> set[str]:
    """Returns the names that a label's value may stand for, with and without generated suffixes."""
    name = value.lower().rpartition("/")[2]  # the job of a PodMonitor is namespace/name
    if key == "instance":
        name = re.split("[.:]", _address_of_instance(value.lower()))[0]
    elif key.endswith("pod"):
        name = _POD_SUFFIX.sub("", name)
    return {value.lower(), name, _SUFFIX.sub("", name)}


def _split_into_words(name: str) -> str:
    """Turns `OrderApiDown` into `order api down `, so that whole words can be compared."""
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|[\W_]+", " ", name).lower() + " "
