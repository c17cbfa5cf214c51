from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.errors import Refused
from engine.faults import FaultTrait
from engine.faults.shared.cluster import ClusterEffects, ClusterFault
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Apply as CanApply
from engine.target.capabilities import Captured, Effect, ReadBack

# those that hit pods, and end by themselves
KINDS = (
    "PodChaos",
    "NetworkChaos",
    "IOChaos",
    "StressChaos",
    "TimeChaos",
    "DNSChaos",
    "HTTPChaos",
    "JVMChaos",
    "KernelChaos",
    "BlockChaos",
)
RESERVED_FIELDS = ("selector", "mode", "value", "duration", "scheduler")  # of `spec`: chaosboard sets them


@dataclass(frozen=True, kw_only=True)
class ChaosMesh(ClusterFault):
    """Inject a fault with a Chaos Mesh resource, deleted when the fault ends.

    It changes only the chosen pod, and does not support `remoteCluster`.
    """

    title = "Chaos Mesh resource"
    traits = FaultTrait.MAY_END_NODE

    resource: Json = param(
        help="Chaos Mesh resource, for example {kind: NetworkChaos, spec: {action: delay, delay: {latency: 100ms}}}. "
        "chaosboard sets name, selector, mode and duration."
    )

    measures: ClassVar[str] = "whether Chaos Mesh reports the fault as injected"
    needs: ClassVar[type] = CanApply
    example: ClassVar[Json] = {"resource": {"kind": "PodChaos", "spec": {"action": "pod-failure"}}}

    def __post_init__(self) -> None:
        kind, spec = self.resource.get("kind"), self.resource.get("spec")
        if kind not in KINDS:
            raise ValueError(
                f"{kind!r} is not a Chaos Mesh kind that targets pods; use one of {', '.join(KINDS)}"
            )
        if not isinstance(spec, Mapping) or not spec:
            raise ValueError(f"the {kind} needs its spec, as in {{action: pod-failure}}")
        if taken := [name for name in RESERVED_FIELDS if name in spec]:
            raise ValueError(f"leave {join(taken)} out of spec: chaosboard sets the pod and the duration")
        extra = set(self.resource) - {"apiVersion", "kind", "metadata", "spec"}
        if extra:
            raise ValueError(f"{join(sorted(extra))} is not part of a resource; use kind, metadata and spec")

    def why_not_supported(self, target: Target) -> list[str]:
        return [*super().why_not_supported(target), *filter(None, [self._why_others_are_hit()])]

    def _why_others_are_hit(self) -> str:
        """Returns why the spec would hit other pods, or "". It is no parameter check, so old records load."""
        spec = self.resource["spec"]
        if spec.get("remoteCluster"):
            return "spec.remoteCluster would hit a pod of another cluster. Leave it out."
        shapes = self.resource["kind"] == "NetworkChaos" and spec.get("action") != "partition"
        if shapes and spec.get("target") and (way := spec.get("direction")) in ("from", "both"):
            return f"The direction `{way}` would also affect the pods in spec.target. Use `direction: to`."
        return ""

    def line(self, nodes: Sequence[str]) -> str:
        spec = self.resource["spec"]
        action = f" ({spec['action']})" if spec.get("action") else ""
        return f"apply a {self.resource['kind']}{action} to {join(nodes)}"

    def capture(self, driver: CanApply, node: Node) -> Captured:
        if why := self._why_others_are_hit():
            raise Refused(why)
        return driver.capture_resource(node, self.resource)

    def inject(self, driver: CanApply, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.apply(captured, mark, until)

    def effect(self, driver: ClusterEffects, node: Node, captured: Captured, mark: str) -> Effect:
        return driver.measure_injection(captured, mark)

    def heal(self, driver: CanApply, node: Node, captured: Captured, mark: str) -> None:
        driver.withdraw(captured, mark)

    def read_back(self, driver: CanApply, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.withdrawn(captured, mark)
