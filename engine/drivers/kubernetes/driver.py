"""Pods of a Kubernetes cluster. The API says what is there; nothing is kept on the board's side.

Plain Kubernetes never takes back a network policy, a cordon, a number of replicas or what a command did:
the warden does. Where the board's host is dead, `python -m engine heal` does on another
host that has its state directory, or anybody who looks for our mark: see `_kubernetes.marks`. Only Chaos
Mesh holds a lease of its own, and only for the absolute end of a fault.
"""

import re
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any, ClassVar

from engine.drivers import REGISTRY, Driver, Life, RemoteDriver, Selector
from engine.drivers.agent import Agent
from engine.drivers.ephemeral import Ephemeral
from engine.drivers.kubernetes import (
    chaos,
    chart,
    coming_back,
    containers,
    contexts,
    crash,
    events,
    footprints,
    logs,
    network,
    nodes,
    pods,
    resources,
    rights,
    rollout,
    services,
    victim_check,
)
from engine.drivers.kubernetes import exec as commands
from engine.drivers.kubernetes import scale as scaling
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.drivers.kubernetes.members import Pods
from engine.drivers.logs.stream import LogStream
from engine.drivers.pod import pids_in
from engine.drivers.shared.processes import not_running
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import uncapitalize
from engine.host import resources as _resources
from engine.host.footprints import Footprint
from engine.parameters import param
from engine.runtime import extras
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack

ANSWER_MAX_AGE = 10.0  # seconds for which `why_not_offered` is kept: a page asks it for many nodes at once
_why_not_offered_cache: dict[tuple[Any, ...], tuple[float, str]] = {}


@dataclass(frozen=True)
class Kubernetes(Driver):
    """A Kubernetes pod. Set one of pod, selector or workload."""

    namespace: str = param("default", help="Namespace of the pod.")
    pod: str = param("", help="Name of the pod, if the name is stable, as in a StatefulSet.")
    selector: str = param("", help="Label selector that finds the pod, for example app=web,tier=front.")
    workload: str = param(
        "", help="Workload that runs the pod, for example deployment/web or statefulset/db."
    )
    index: int = param(0, help="Which pod to use if several match. The oldest pod is number 0.", least=0)
    container: str = param(
        "",
        help="The container to inject faults into. Default: the container with the port, ignoring sidecars.",
    )
    agent: str = param("", help="The agent on the pod's Kubernetes node, for faults inside the pod.")
    image: str = param(
        "",
        privilege="program",
        help="The chaosboard image that injects faults inside the pod if there is no agent.",
    )
    context: str = param("", help="Context in the kubeconfig file. Default: the current context.")
    kubeconfig: str = param(  # such a file may name programs that are run for a login
        "",
        privilege="program",
        help="The kubeconfig file. Default: the cluster that chaosboard runs in, or else ~/.kube/config.",
    )
    server: str = param("", help=contexts.SERVER_HELP)
    ca_fingerprint: str = param("", help=contexts.FINGERPRINT_HELP)
    anywhere: ClassVar[bool] = True
    shows_effect: ClassVar[bool] = True
    finder: ClassVar[type[Selector] | None] = Pods

    def __post_init__(self) -> None:
        ways = {"pod": self.pod, "selector": self.selector, "workload": self.workload}
        given = [name for name, value in ways.items() if value]
        if len(given) > 1:
            raise ValueError(f"selects the pod in {len(given)} ways ({', '.join(given)}); use only one")
        if self.workload and (why := pods.why_not_workload(self.workload)):
            raise ValueError(why)
        if (self.agent or self.image) and not self.pod:
            raise ValueError("needs the pod's name for faults inside the pod; or use a selector")
        if not self.namespace:
            raise ValueError("needs a namespace; the usual one is called default")

    def others(self) -> list[tuple[str, Driver]]:
        inside = self._in_pod_driver(self.container)
        return [("agent" if self.agent else "ephemeral", inside)] if inside else []

    def _in_pod_driver(self, container: str) -> RemoteDriver | None:
        """Returns the agent or ephemeral driver that reaches the container's processes, or None."""
        local: Json = {"pod": {"pod": self.pod, "namespace": self.namespace, "container": container}}
        if self.agent:
            return Agent(host=self.agent, local=local)
        if self.image:
            return Ephemeral(local, image=self.image, **vars(self.cluster))
        return None

    @property
    def cluster(self) -> contexts.Cluster:
        return contexts.Cluster(self.kubeconfig, self.context, self.server, self.ca_fingerprint)

    def _api(self, *, quick: bool = False) -> Api:
        return Api(**vars(self.cluster), quick=quick)

    def _api_of(self, captured: Captured) -> Api:
        """Returns a client for the cluster that the fault was injected into. Old records use the driver's."""
        try:
            return Api(**captured.get("cluster", vars(self.cluster)))
        except Unreachable as error:  # updating the service would not help a rollback
            raise Unreachable(
                error.message,
                "Restore the kubeconfig context of the cluster into which the fault was injected.",
            ) from None

    def _capture(self, node: Node, read: Callable[[Api, Object], Captured]) -> Captured:
        """Calls `read` on the node's pod, and adds the cluster to its result for the rollback."""
        cluster = asdict(self.cluster.for_rollback())
        api = Api(**cluster)
        return {**read(api, self._find_injectable_pod(api, node)), "cluster": cluster}

    def find_pod(self, api: Api, node: Node) -> Object:
        if not (self.pod or self.selector or self.workload):
            return pods.find(api, self.namespace, node.name, "", "", 0)
        return pods.find(api, self.namespace, self.pod, self.selector, self.workload, self.index)

    def _find_injectable_pod(self, api: Api, node: Node) -> Object:
        if why := pods.why_not_namespace(self.namespace):
            raise Refused(why)
        pod = self.find_pod(api, node)
        if why := pods.why_not_inject(pod):
            raise Refused(why)
        return pod

    def _container(self, pod: Object, node: Node) -> str:
        return containers.target_container(pod, self.container, node.own_endpoint[1])

    def called_at(self, node: Node) -> list[str]:
        api = self._api(quick=True)
        return services.addresses(
            api.every(Place("services", self.namespace)), self.find_pod(api, node), node.port
        )

    def pinned(self, node: Node) -> Node:
        """Returns the node with its container and cluster spelled out, so that a rollback finds them."""
        container = self._container(self.find_pod(self._api(), node), node)
        chosen = {"container": container, **vars(self.cluster.for_rollback())}
        return replace(node, control_params=node.control_params | chosen)

    def why_not_inject(self, node: Node) -> str:
        try:
            api = self._api(quick=True)
            self.cluster.resolve_context()  # refuses a changed context, even if another one leads to the cluster
            pod = self._find_injectable_pod(api, node)
            self._container(pod, node)
            return victim_check.why_not_at(api, pod, node.own_endpoint[0])
        except EngineError as error:
            return str(error)

    def victim(self, node: Node) -> str:
        try:
            pod = self.find_pod(self._api(quick=True), node)
        except EngineError:
            return ""
        return f"pod {pod['metadata']['name']} in namespace {self.namespace}"

    def footprint(self, node: Node) -> Footprint:
        api = self._api(quick=True)
        return footprints.pod_footprint(api, self.find_pod(api, node), node.port)

    def life(self, node: Node, before: str) -> Life | None:
        return pods.read_life(self.find_pod(self._api(quick=True), node), before)

    def _resource_source(self, node: Node) -> _resources.Source | None:
        def read() -> _resources.Counters:
            api = self._api(quick=True)
            pod = self.find_pod(api, node)
            return resources.read_counters(api, pod, self._container(pod, node))

        return _resources.Source(read, resources.PAUSE)

    def local_pids(self, node: Node) -> list[int]:
        """Returns the pids of the target container, or [] unless the pod runs on this host."""
        pod = self._find_injectable_pod(self._api(quick=True), node)
        id = containers.running_id(pod, self._container(pod, node))
        return pids_in(id) if re.fullmatch(r"[0-9a-f]{64}", id) else []

    def follow_logs(self, node: Node, stream: LogStream) -> None:
        api = self._api(quick=True)
        pod = self.find_pod(api, node)
        logs.follow_container_log(api, pod, self._container(pod, node), stream)

    def events(self, node: Node) -> list[events.PodEvent]:
        api = self._api(quick=True)
        return events.list_pod_events(api, self.find_pod(api, node))

    def liveness_probe(self, node: Node) -> Json:
        pod = self.find_pod(self._api(quick=True), node)
        return events.liveness_probe(pod, self._container(pod, node))

    def long_shutdown(self, node: Node) -> int:
        try:
            return coming_back.long_shutdown(self.find_pod(self._api(), node))
        except EngineError:
            return 0

    def is_replaced(self, node: Node) -> bool:
        try:
            return pods.controller(self.find_pod(self._api(quick=True), node)) is not None
        except EngineError:
            return True

    def remedy_for(self, capabilities: Sequence[type]) -> str:
        """Returns how to enable faults inside pods, if that would provide the capabilities, or ""."""
        inside = [cls for name, cls in REGISTRY.list_for_kind() if name == "pod" or "pod" in cls.beside]
        if self.agent or self.image or not any(all(issubclass(d, c) for c in capabilities) for d in inside):
            return ""
        return chart.how_to_enter(self.namespace, pods.own_namespace())

    def why_not_running(self, node: Node) -> str:
        try:
            pod = self.find_pod(self._api(quick=True), node)
        except pods.NoPod as error:
            return not_running(uncapitalize(error.message).rstrip("."))
        if pods.is_ending(pod):
            return not_running("the pod is ending")
        if not containers.running_id(pod, self._container(pod, node)):
            return not_running(pods.why_not_ready(pod))
        return "" if pods.ready(pod) else f"not ready: {pods.why_not_ready(pod)}"

    def why_not_offered(self, capability: type) -> str:
        if extras.to_install(["kubernetes"]):  # the run asks, once it has installed the client
            return ""
        key = (self.cluster, self.namespace, self.workload.partition("/")[0], capability)
        asked, why = _why_not_offered_cache.get(key, (-ANSWER_MAX_AGE, ""))
        if time.monotonic() - asked > ANSWER_MAX_AGE:
            why = self._ask_why_not_offered(capability)
            _why_not_offered_cache[key] = (time.monotonic(), why)
        return why

    def _ask_why_not_offered(self, capability: type) -> str:
        try:
            return rights.why_not_offered(self._api(quick=True), capability, self.namespace, self.workload)
        except EngineError as error:
            return str(error)

    # Kill, Restart, Evict

    def capture(self, node: Node) -> Captured:
        def read(api: Api, pod: Object) -> Captured:
            container = self._container(pod, node)
            # A pod at its own address answers before the API reports it back. One of a workload has siblings.
            has_siblings = bool(self.selector or self.workload)
            may_answer = has_siblings or victim_check.has_address(pod, node.own_endpoint[0])
            return coming_back.capture(api, pod) | {
                "container": container,
                "container_id": containers.running_id(pod, container),
                "why_not_restart": coming_back.why_not_allowed(api, pod),
                "may_answer_when_down": may_answer,
                **coming_back.delays(pod, container, is_signaled=bool(self.agent or self.image)),
            }

        return self._capture(node, read)

    def why_not_restart(self, node: Node) -> str:
        try:
            api = self._api(quick=True)
            return coming_back.why_not_allowed(api, self.find_pod(api, node))
        except EngineError as error:
            return str(error)

    def stops_instead(self, signal: str) -> str:
        return "" if self.agent or self.image else "pod deleted"

    def prepare_signal(self, captured: Captured, signal: str) -> None:
        if inside := self._in_pod_driver(captured["container"]):
            crash.prepare(inside, captured)
        else:
            coming_back.refuse_signal(signal)

    def signal(self, captured: Captured, signal: str) -> None:
        if inside := self._in_pod_driver(captured.get("container", self.container)):
            crash.signal(self._api_of(captured), inside, captured, signal)
        else:
            coming_back.delete_for_signal(self._api_of(captured), captured, signal)

    def stop(self, captured: Captured, grace: float) -> None:
        coming_back.stop(self._api_of(captured), captured, grace)

    def delete(self, captured: Captured) -> None:
        coming_back.delete_for_signal(self._api_of(captured), captured, "TERM")

    def has_stop_hook(self, node: Node) -> bool:
        spec = self.find_pod(self._api(quick=True), node)["spec"]
        every = (*spec["containers"], *spec.get("initContainers", ()))
        return any("preStop" in container.get("lifecycle", {}) for container in every)

    def evict(self, captured: Captured) -> None:
        nodes.evict(self._api_of(captured), captured)

    def start(self, node: Node, captured: Captured) -> None:
        coming_back.start(self._api_of(captured), captured)

    def running(self, node: Node, captured: Captured) -> ReadBack:
        return coming_back.check_running(self._api_of(captured), captured)

    # Isolate

    def capture_networks(self, node: Node) -> Captured:
        return self._capture(node, network.capture)

    def isolate(self, captured: Captured, mark: str) -> None:
        network.isolate(self._api_of(captured), captured, mark)

    def rejoin(self, captured: Captured, mark: str) -> None:
        network.rejoin(self._api_of(captured), captured, mark)

    def rejoined(self, captured: Captured, mark: str) -> ReadBack:
        return network.verify_rejoined(self._api_of(captured), captured, mark)

    # Scale

    def capture_scale(self, node: Node) -> Captured:
        return self._capture(node, scaling.capture)

    def scale(self, captured: Captured, mark: str, replicas: int, until: float) -> None:
        scaling.scale(self._api_of(captured), captured, mark, replicas, until)

    def unscale(self, captured: Captured, mark: str) -> None:
        scaling.scale_back(self._api_of(captured), captured, mark)

    def unscaled(self, captured: Captured, mark: str) -> ReadBack:
        return scaling.verify_scaled_back(self._api_of(captured), captured, mark)

    # Rollout

    def capture_rollout(self, node: Node) -> Captured:
        return self._capture(node, lambda api, pod: rollout.capture(api, pod, self._container(pod, node)))

    def roll_out(self, captured: Captured, mark: str, until: float) -> None:
        rollout.start_rollout(self._api_of(captured), captured, mark, until)

    def rolled_out(self, captured: Captured, lingered: dict[str, float]) -> Effect:
        return rollout.measure_progress(self._api_of(captured), captured, lingered)

    def revert_rollout(self, captured: Captured, mark: str) -> None:
        rollout.revert(self._api_of(captured), captured, mark)

    def rollout_reverted(self, captured: Captured, mark: str) -> ReadBack:
        return rollout.verify_reverted(self._api_of(captured), captured, mark)

    # Cordon

    def capture_cordon(self, node: Node, drain: bool) -> Captured:
        return self._capture(node, lambda api, pod: nodes.capture(api, pod, drain))

    def cordon(self, captured: Captured, mark: str, until: float) -> None:
        nodes.cordon(self._api_of(captured), captured, mark, until)

    def uncordon(self, captured: Captured, mark: str) -> None:
        nodes.uncordon(self._api_of(captured), captured, mark)

    def uncordoned(self, captured: Captured, mark: str) -> ReadBack:
        return nodes.verify_uncordoned(self._api_of(captured), captured, mark)

    # Exec

    def capture_exec(self, node: Node) -> Captured:
        return self._capture(node, lambda _, pod: commands.capture(pod, self._container(pod, node)))

    def execute(
        self, captured: Captured, mark: str, command: Sequence[str], undo: Sequence[str], seconds: float
    ) -> str:
        return commands.execute(self._api_of(captured), captured, mark, command, undo, seconds)

    def unexecute(self, captured: Captured, mark: str, undo: Sequence[str], seconds: float) -> None:
        commands.run_undo_command(self._api_of(captured), captured, mark, undo, seconds)

    def unexecuted(self, captured: Captured, mark: str) -> ReadBack:
        return commands.verify_undone(self._api_of(captured), captured, mark)

    # Shell

    def matching(self, captured: Captured, text: str) -> list[int] | None:
        return commands.find_pids(self._api_of(captured), captured, self.container, text)

    def signal_within(self, captured: Captured, pids: Sequence[int], signal: str) -> None:
        commands.run_script(
            self._api_of(captured), captured, self.container, 'kill -s "$@"', signal, *map(str, pids)
        )

    # Apply

    def capture_resource(self, node: Node, resource: Mapping[str, Any]) -> Captured:
        return self._capture(
            node, lambda api, pod: chaos.capture(api, pod, resource, self._container(pod, node))
        )

    def apply(self, captured: Captured, mark: str, until: float) -> None:
        chaos.apply(self._api_of(captured), captured, mark, until)

    def withdraw(self, captured: Captured, mark: str) -> None:
        chaos.withdraw(self._api_of(captured), captured, mark)

    def withdrawn(self, captured: Captured, mark: str) -> ReadBack:
        return chaos.verify_withdrawn(self._api_of(captured), captured, mark)

    # ClusterEffects

    def measure_eviction(self, captured: Captured) -> Effect:
        gone = coming_back.find_live_pod(self._api_of(captured), captured) is None
        return Effect(gone, f"evicted pod {captured['pod']}" if gone else f"pod {captured['pod']} stayed")

    def measure_scaling(self, captured: Captured, replicas: int) -> Effect:
        return scaling.measure_scaling(self._api_of(captured), captured, replicas)

    def measure_cordon(self, captured: Captured) -> Effect:
        return nodes.measure_cordon(self._api_of(captured), captured)

    def measure_injection(self, captured: Captured, mark: str) -> Effect:
        return chaos.measure_injection(self._api_of(captured), captured, mark)
