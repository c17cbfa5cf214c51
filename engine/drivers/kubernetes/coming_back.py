"""The deletion of a pod, and its return: its controller replaces it, or it is created again."""

import math
from dataclasses import replace

from engine.drivers.kubernetes import api as rights
from engine.drivers.kubernetes import back_off, containers, pods
from engine.drivers.kubernetes.answers import Conflict, Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join, seconds
from engine.target.capabilities import Captured, ReadBack

DELETE_TIMEOUT = 5.0  # seconds beyond the grace period
USUAL_GRACE = 30  # seconds, the default of Kubernetes
MAX_SHUTDOWN = 300  # seconds of a longer grace period that are waited for
# of metadata
SERVER_FIELDS = (
    "uid",
    "resourceVersion",
    "creationTimestamp",
    "generation",
    "managedFields",
    "selfLink",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "ownerReferences",
)


def capture(api: Api, pod: Object) -> Captured:
    """Records what re-creates the pod: its controller and count of ready pods, or its own manifest."""
    meta = pod["metadata"]
    captured: Captured = {"namespace": meta["namespace"], "pod": meta["name"], "uid": meta["uid"]}
    if kept := pods.workload_of(api, pod):
        at, owner = kept
        count = sum(map(pods.ready, pods.list_workload_pods(api, owner, at.resource)))
        return captured | {
            "workload": [at.resource, at.name],
            "uid_of_workload": owner["metadata"]["uid"],
            "replicas": owner["spec"].get("replicas", 1),
            "ready": count,
        }
    if other := pods.controller(pod):
        count = len(_ready_pod_names(api, meta["namespace"], other["uid"]))
        return captured | {"controller": [other["uid"], f"{other['kind']} {other['name']}"], "ready": count}
    return captured | {"manifest": manifest(pod)}


def long_shutdown(pod: Object) -> int:
    """Returns the seconds to allow for the shutdown of a pod that asks for more than the usual grace period, or 0."""
    grace: int = pod["spec"].get("terminationGracePeriodSeconds", 0)
    return min(grace, MAX_SHUTDOWN) if grace > USUAL_GRACE else 0


def delays(pod: Object, container: str, *, is_signaled: bool) -> Captured:
    """Returns what may delay the pod's return: a long shutdown, and the back-off of a container that gets a signal."""
    delay = long_shutdown(pod)
    if not (is_signaled and (longest := back_off.max_restart_delay(pod, container))):
        return {"return_delay": delay}
    return {"return_delay": delay + longest, "back_off": back_off.describe_delay(pod, longest)}


def _ready_pod_names(api: Api, namespace: str, controller: str) -> list[str]:
    """Returns the names of the ready pods of the controller with this uid."""
    ready = filter(pods.ready, api.every(Place("pods", namespace)))
    return [pod["metadata"]["name"] for pod in ready if (pods.controller(pod) or {}).get("uid") == controller]


def why_not_allowed(api: Api, pod: Object) -> str:
    """Returns which rights are missing to re-create a pod that has no controller, or ""."""
    needed = () if pods.controller(pod) else ("create", "delete")
    return rights.why_not_allowed(api, [(verb, "pods", pod["metadata"]["namespace"]) for verb in needed])


def manifest(pod: Object) -> Object:
    """Returns a manifest that re-creates the pod, without the fields that the cluster has set."""
    meta = {key: value for key, value in pod["metadata"].items() if key not in SERVER_FIELDS}
    spec = {k: value for k, value in pod["spec"].items() if k not in ("nodeName", "ephemeralContainers")}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": meta, "spec": spec}


def refuse_signal(signal: str) -> None:
    """Raises Refused for any signal but KILL and TERM, since deleting a pod can't send it."""
    if signal not in ("KILL", "TERM"):
        raise Refused(
            f"Kubernetes can end a pod only with KILL or TERM, not with {signal}.",
            "To send other signals, install chaosboard's agents in the cluster, or set the driver's "
            "`image` to the chaosboard image.",
        )


def delete_for_signal(api: Api, captured: Captured, signal: str) -> None:
    """Deletes the pod: with the shortest grace period for KILL, with its own for TERM. It gets SIGTERM either way.

    A grace period of 0 is no shorter. The API would forget the pod while its kubelet still waits for the pod's own
    period, and a StatefulSet would run two pods of one name meanwhile.
    """
    refuse_signal(signal)
    api.delete(_pod_place(captured), captured["uid"], 1 if signal == "KILL" else None)


def stop(api: Api, captured: Captured, grace: float) -> None:
    """Deletes the pod, by force where it still exists after `grace` seconds, and waits until it is gone."""
    api.delete(_pod_place(captured), captured["uid"], max(1, math.ceil(grace)))
    if not _wait_until_gone(api, captured, grace + DELETE_TIMEOUT):
        api.delete(_pod_place(captured), captured["uid"], 0)
        if not _wait_until_gone(api, captured, DELETE_TIMEOUT):
            raise EngineError(f"The pod {captured['pod']} still exists after a forced deletion.")


def _pod_place(captured: Captured) -> Place:
    return Place("pods", captured["namespace"], captured["pod"])


def _wait_until_gone(api: Api, captured: Captured, seconds: float) -> bool:
    uid = captured["uid"]
    return api.wait(_pod_place(captured), lambda now: all(p["metadata"]["uid"] != uid for p in now), seconds)


def start(api: Api, captured: Captured) -> None:
    """Re-creates a pod that has no controller. Other pods are left to their controller."""
    if "manifest" not in captured:
        return
    if (now := find_live_pod(api, captured)) and containers.stays_down(now, captured.get("container", "")):
        stop(api, captured, 1)
    now = api.get(_pod_place(captured))
    if now and now["metadata"]["uid"] == captured["uid"] and pods.is_ending(now):
        api.delete(_pod_place(captured), captured["uid"], 0)  # we deleted it, and its grace period is over
        if not _wait_until_gone(api, captured, DELETE_TIMEOUT):
            raise EngineError(
                f"The pod {captured['pod']} is still terminating, so it cannot be created again yet."
            )
        now = None
    if now is None:
        try:
            api.call("POST", Place("pods", captured["namespace"]), body=captured["manifest"])
        except Conflict as error:
            if api.get(_pod_place(captured)) is None:
                raise Unreachable(str(error)) from None


def find_live_pod(api: Api, captured: Captured) -> Object | None:
    """Returns the captured pod as it is now, or None if it is ending, deleted or replaced."""
    now = api.get(_pod_place(captured))
    return now if now and now["metadata"]["uid"] == captured["uid"] and not pods.is_ending(now) else None


def is_untouched(pod: Object | None, captured: Captured) -> bool:
    """Returns whether the pod exists and still runs the container that was captured before the fault."""
    id = captured.get("container_id")
    return pod is not None and (not id or containers.running_id(pod, captured["container"]) == id)


def check_running(api: Api, captured: Captured) -> ReadBack:
    """Verifies that the pod, or its replacement, is ready again."""
    if pod := find_live_pod(api, captured):
        now = _check_pod_ready(captured["pod"], pod, untouched=is_untouched(pod, captured))
        if not (now.gone and captured.get("back_off")) or now.untouched:
            return now
        if not (waited := back_off.last_restart_delay(pod, captured["container"])):
            return now
        text = f"{now.text}, after Kubernetes' back-off of {seconds(waited)}"
        return replace(now, text=text, own_wait=waited)
    if "workload" in captured:
        return check_workload_ready(api, captured)
    namesake = api.get(_pod_place(captured))
    if namesake or "controller" not in captured:
        return _check_pod_ready(captured["pod"], namesake)
    uid, controller = captured["controller"]
    ready, expected = len(_ready_pod_names(api, captured["namespace"], uid)), captured["ready"]
    text = f"{ready} of {expected} pods of {controller} are ready"
    return ReadBack(ready >= expected, text, returning=ready < expected)


def check_workload_ready(api: Api, captured: Captured) -> ReadBack:
    """Verifies that the workload has as many ready pods as before, or as it now wants if fewer."""
    resource, workload = captured["workload"]
    owner = api.get(Place(resource, captured["namespace"], workload))
    if owner is None:
        return ReadBack(None, f"{resource[:-1]} {workload} is gone, so nothing brings its pods back")
    wanted = owner["spec"].get("replicas", 1)
    if resource == "statefulsets":
        first = (owner["spec"].get("ordinals") or {}).get("start", 0)
        if captured["pod"] in (f"{workload}-{first + number}" for number in range(wanted)):
            return _check_pod_ready(captured["pod"], api.get(_pod_place(captured)))
        return ReadBack(
            True, f"{workload} was scaled to {wanted}, and no longer wants the pod {captured['pod']}"
        )
    ready = sorted(
        p["metadata"]["name"] for p in pods.list_workload_pods(api, owner, resource) if pods.ready(p)
    )
    expected = min(captured["ready"], wanted)
    text = f"{len(ready)} of {expected} pods of {workload} are ready" + (f": {join(ready)}" if ready else "")
    if wanted != captured["replicas"]:
        text += f" (scaled from {captured['replicas']} to {wanted} outside chaosboard)"
    return ReadBack(len(ready) >= expected, text, returning=len(ready) < expected)


def _check_pod_ready(name: str, pod: Object | None, *, untouched: bool = False) -> ReadBack:
    if pod is None:
        return ReadBack(False, f"the pod {name} is not there", returning=True)
    if pods.ready(pod):
        return ReadBack(True, f"the pod {name} is ready", untouched=untouched)
    text = f"the pod {name} is not ready: {pods.why_not_ready(pod)}"
    return ReadBack(False, text, untouched=untouched, returning=True)
