"""A pod without an agent: the engine runs in an ephemeral container beside the processes of one of its containers.

That container ends with the one that it looks into, and its undo records with it. So the record of this host keeps a
copy, by which a new ephemeral container rolls back. Rules in the pod's network end by themselves meanwhile.
"""

import contextlib
import time
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import count
from typing import Any, ClassVar

from engine import state
from engine.drivers import Message, RemoteAnswer, RemoteDriver, answer_timeout
from engine.drivers.kubernetes import containers, contexts, footprints
from engine.drivers.kubernetes import line as lines
from engine.drivers.kubernetes.answers import Conflict, Forbidden, Object, Place
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.drivers.pod import RESTARTED
from engine.drivers.shared.processes import wait_until
from engine.errors import EngineError, Refused, Unreachable
from engine.host.footprints import Footprint
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack

ENGINE = ("python", "-m", "engine.undo.remote", "--state", "/var/lib/chaosboard")
PREFIX = "chaosboard-"  # of the containers' names, before a number
IDLE_TIMEOUT = 600  # seconds without a fault until the container ends
START_TIMEOUT = 120.0  # seconds, with the download of the image
END_TIMEOUT = 10.0  # seconds for a kubelet to report the end of a container that was kept down
POLL_INTERVAL = 0.2  # seconds
STARTING = (None, "ContainerCreating", "PodInitializing")  # why a container may wait
RIGHTS = (("patch", "pods/ephemeralcontainers"), ("get", "pods/exec"), ("create", "pods/exec"))


@dataclass(frozen=True, kw_only=True)
class Ephemeral(RemoteDriver):
    """An ephemeral container in a Kubernetes pod. Included with pods for which an image is named."""

    image: str = param(privilege="program", help="The chaosboard image to run in the pod.")
    context: str = param("", help="Default: the current context of the kubeconfig file.")
    kubeconfig: str = param(
        "", privilege="program", help="Default: the cluster that chaosboard runs in, or else ~/.kube/config."
    )
    server: str = param("", help=contexts.SERVER_HELP)
    ca_fingerprint: str = param("", help=contexts.FINGERPRINT_HELP)
    chosen: ClassVar[bool] = False

    @property
    def _place(self) -> Place:
        return Place("pods", self.local["pod"]["namespace"], self.local["pod"]["pod"])

    @property
    def _key(self) -> str:
        return repr(self)

    def _api(self) -> Api:
        return Api(self.kubeconfig, self.context, self.server, self.ca_fingerprint)

    def why_not_inject(self, node: Node) -> str:
        """Returns why no ephemeral container can be added to the pod, or "". Changes nothing there."""
        try:
            api = self._api()
            self._target_container(pod := api.call("GET", self._place))
            wanted = [(*right, self._place.namespace) for right in RIGHTS]
            return why_not_allowed(api, wanted) or self._why_not_admitted(api, pod)
        except EngineError as error:
            return str(error)

    def _why_not_admitted(self, api: Api, pod: Object) -> str:
        """Returns why the cluster's policies reject the ephemeral container in a dry run, or ""."""
        if not (patch := self._build_container_patch(pod)):
            return ""
        patch["metadata"] = {"resourceVersion": pod["metadata"]["resourceVersion"]}
        try:
            with contextlib.suppress(Conflict):  # the pod has just changed
                api.call("PATCH", self._place, sub="ephemeralcontainers", body=patch, query={"dryRun": "All"})
        except Forbidden as error:
            return f"The cluster does not admit the ephemeral container: {error.said}. Use agents."
        return ""

    def victim(self, node: Node) -> str:
        return f"pod {self._place.name}, through an ephemeral container"

    def footprint(self, node: Node) -> Footprint:
        api = self._api()
        return footprints.pod_footprint(api, api.call("GET", self._place), node.port)

    def prepare(self, node: Node) -> bool:
        return False

    def release(self, node: Node) -> None:
        """Does nothing, since the ephemeral container ends by itself."""

    def connect(self) -> None:
        """Adds the ephemeral container to the pod if needed, and waits until its engine answers."""
        api, end = self._api(), time.monotonic() + START_TIMEOUT
        pod = api.change(self._place, self._build_container_patch, sub="ephemeralcontainers")
        while (
            pod
            and (name := self._active_container_name(pod))
            and "running" not in (status := _container_state(pod, name))
        ):
            reason = status.get("waiting", {}).get("reason")
            if reason not in STARTING or time.monotonic() > end:
                raise Refused(
                    f"Can't start {self.image} in pod {self._place.name}: {reason or 'timeout'}.",
                    "Check the image.",
                )
            time.sleep(POLL_INTERVAL)
            pod = api.get(self._place)
        self._engine_connection().ask({"do": "hello"}, START_TIMEOUT)

    def exchange(self, message: Message) -> RemoteAnswer:
        return self._engine_connection().ask(message, answer_timeout(message))

    def tell(self, message: Message) -> None:
        lines.send_in_background(self._key, self._engine_connection, message)

    def prepare_remote(
        self, record: Any, seconds: float, together: bool, peers: Sequence[Node] = ()
    ) -> Captured:
        super().prepare_remote(record, seconds, together, peers)
        pod = self._api().call("GET", self._place)
        copy = self.ask({"do": "copy", "id": record.id})["copy"]
        return {"uid": pod["metadata"]["uid"], "container": self._target_container(pod), "copy": copy}

    def look_remote(self, record: Any) -> ReadBack:
        return self._check_pod_gone(record) or super().look_remote(record)

    def effect_remote(self, record: Any) -> Effect:
        pod = self._api().get(self._place)
        if gone := self._read_back_if_gone(pod, record):
            return Effect(False, gone.text)
        if pod and _has_ended_with_container(pod, record.captured):
            if record.fault == "pause":
                text = f"paused {record.node_name} until {RESTARTED}"
                return Effect(False, text, ended=True, countered=True)
            return Effect(False, ended=True)
        return super().effect_remote(record)

    def heal_remote(self, record: Any) -> ReadBack:
        if gone := self._check_pod_gone(record):
            return gone
        with contextlib.suppress(Unreachable):
            return super().heal_remote(record)
        if "pod_life" in record.captured and wait_until(
            lambda: self._has_ended(record), END_TIMEOUT, POLL_INTERVAL
        ):
            return ReadBack(True, RESTARTED)
        try:
            self.connect()
            return super().heal_remote(record)
        except Unreachable as error:  # as while Kubernetes starts the container again
            return ReadBack(None, str(error), returning=True)

    def _has_ended(self, record: Any) -> bool:
        pod = self._api().get(self._place)
        return pod is None or _has_ended_with_container(pod, record.captured)

    def _check_pod_gone(self, record: Any) -> ReadBack | None:
        return self._read_back_if_gone(self._api().get(self._place) if record.captured else None, record)

    def _read_back_if_gone(self, pod: Object | None, record: Any) -> ReadBack | None:
        """Reports a finished rollback if nothing was injected or the pod is gone. Otherwise returns None."""
        if not record.captured:
            return ReadBack(True, "nothing was done in the pod")
        if pod is None or pod["metadata"]["uid"] != record.captured["uid"]:
            return ReadBack(True, f"the pod {self._place.name} is gone, and the fault with it")
        return None

    def _engine_connection(self) -> lines.Line:
        def start() -> lines.Line:
            api = self._api()
            if not (name := self._active_container_name(api.call("GET", self._place))):
                raise Unreachable(
                    f"The ephemeral container in pod {self._place.name} has ended.", "Check its log."
                )
            return lines.Line(api, self._place, name, ENGINE)

        return lines.get_or_open(self._key, start)

    def _target_container(self, pod: Object) -> tuple[str, str]:
        """Returns the name and id of the container that faults hit. Raises Refused or Unreachable."""
        if pod["spec"].get("hostNetwork") or pod["spec"].get("hostPID"):
            raise Refused(
                f"Pod {self._place.name} shares the network or the processes of its host, so the "
                "fault could affect the whole host.",
                "Use agents.",
            )
        name = containers.target_container(
            pod, self.local["pod"].get("container") or _first_entered_container(pod)
        )
        if id := containers.running_id(pod, name):
            return name, id
        raise Unreachable(f"No container {name} runs in pod {self._place.name}.")

    def _container_spec(self, pod: Object) -> Object:
        name, id = self._target_container(pod)
        return {
            "image": self.image,
            "targetContainerName": name,
            "env": [{"name": state.CONTAINER, "value": id}],
        }

    def _active_container_name(self, pod: Object) -> str:
        """Returns the name of chaosboard's running or starting ephemeral container, or ""."""
        env = self._container_spec(pod)["env"][0]
        for container in pod["spec"].get("ephemeralContainers", ()):
            status = _container_state(pod, container["name"])
            fits = "running" in status or container["image"] == self.image
            if env in container.get("env", ()) and fits and "terminated" not in status:
                return str(container["name"])
        return ""

    def _build_container_patch(self, pod: Object) -> Object | None:
        """Returns the patch that adds an ephemeral container under a new name, or None if one is active."""
        if self._active_container_name(pod):
            return None
        earlier = pod["spec"].get("ephemeralContainers", [])
        taken = {container["name"] for container in earlier}
        container = self._container_spec(pod) | {
            "name": next(name for number in count(1) if (name := f"{PREFIX}{number}") not in taken),
            "command": [*ENGINE, "--idle", str(IDLE_TIMEOUT)],
            "securityContext": {"privileged": True, "runAsUser": 0, "runAsNonRoot": False},
        }
        return {"spec": {"ephemeralContainers": [*earlier, container]}}


def _has_ended_with_container(pod: Object, captured: Captured) -> bool:
    """Returns whether the fault ended with its container. Packet rules outlive it in the pod's network."""
    if "container" not in captured or "packets" in captured["copy"]["captured"]:
        return False
    name, id = captured["container"]
    return bool(containers.running_id(pod, name) != id)


def _first_entered_container(pod: Object) -> str:
    """Returns the target of chaosboard's first ephemeral container. Old undo records lack it."""
    ours = (one for one in pod["spec"].get("ephemeralContainers", ()) if one["name"].startswith(PREFIX))
    return next((one.get("targetContainerName", "") for one in ours), "")


def _container_state(pod: Object, name: str) -> Object:
    statuses = pod.get("status", {}).get("ephemeralContainerStatuses", ())
    return next((status["state"] for status in statuses if status["name"] == name), {})
