"""The custom resource that owns a pod, as failover managers read and change it."""

from collections.abc import Callable
from dataclasses import asdict, dataclass
from typing import Self

from engine.drivers import control
from engine.drivers.kubernetes import pods
from engine.drivers.kubernetes.answers import GROUPS, NotThere, Object, Place
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.drivers.kubernetes.driver import Kubernetes
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.target import Node


@dataclass
class CustomOwner:
    """Implements `Owner` of `engine.managers`."""

    cluster: dict[str, str]  # the arguments of `Api`
    resource: str
    namespace: str
    name: str
    pod: str

    @classmethod
    def of(cls, node: Node, resource: str) -> Self | None:
        """Returns the custom resource that controls the node's pod, or None if it has no such owner."""
        if not isinstance(driver := control(node), Kubernetes):
            return None
        cluster = asdict(driver.cluster.for_rollback())
        pod = driver.find_pod(Api(**cluster, quick=True), node)
        owner = pods.controller(pod)
        if not owner or f"/apis/{owner['apiVersion']}" != GROUPS[resource]:
            return None
        return cls(cluster, resource, driver.namespace, owner["name"], pod["metadata"]["name"])

    @property
    def captured(self) -> Json:
        return asdict(self)

    @property
    def _place(self) -> Place:
        return Place(self.resource, self.namespace, self.name)

    def read(self) -> Object:
        return Api(**self.cluster, quick=True).call("GET", self._place)

    def require_status_right(self) -> None:
        right = ("patch", f"{self.resource}/status", self.namespace)
        if why := why_not_allowed(Api(**self.cluster, quick=True), [right]):
            raise Refused(f"Can't switch over {self.name}: {why}")

    def change_status(self, edit: Callable[[Object], Object]) -> None:
        api = Api(**self.cluster, quick=False)
        if not api.change(self._place, lambda now: {"status": edit(now)}, sub="status"):
            raise NotThere(f"Can't find {self._place}.")
