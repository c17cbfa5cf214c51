"""The eviction of a pod, and the machine of a pod: closed to new pods, emptied, and opened again.

The mark and the change are one patch of the Node, so that there is never the one without the other.
"""

import time

from engine.drivers.kubernetes import coming_back, marks, pods
from engine.drivers.kubernetes.answers import Conflict, NotThere, Object, Place, TooMany
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import count, join
from engine.runtime.clock import monotonic
from engine.target.capabilities import Captured, Effect, ReadBack

MIRROR = "kubernetes.io/config.mirror"  # annotation of a static pod, which the kubelet starts from a file
EVICT_INTERVAL = 1.0  # seconds between two tries where a disruption budget forbids an eviction
DRAIN_TIMEOUT = 30.0  # seconds
DRAIN_RIGHTS = (  # in all namespaces
    ("get", "pods"),
    ("list", "pods"),
    ("create", "pods/eviction"),
    ("get", "deployments"),
    ("get", "statefulsets"),
    ("get", "replicasets"),
    ("list", "replicasets"),
)


def evict(api: Api, pod: Captured) -> None:
    """Asks for the eviction of {namespace, pod, uid}; raises Refused where a disruption budget forbids it now."""
    meta = {"name": pod["pod"], "namespace": pod["namespace"]}
    body = {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": meta,
        "deleteOptions": {"preconditions": {"uid": pod["uid"]}},
    }
    try:
        api.call("POST", Place("pods", pod["namespace"], pod["pod"]), sub="eviction", body=body, budget=True)
    except (NotThere, Conflict) as error:
        now = api.get(Place("pods", pod["namespace"], pod["pod"]))
        if now and now["metadata"]["uid"] == pod["uid"] and not pods.is_ending(now):
            raise Unreachable(
                f"The pod {pod['pod']} was not evicted: {error.message}", "Try again."
            ) from None
    except TooMany as error:
        if (why := error.reasons.get("DisruptionBudget")) is None:
            raise
        raise Refused(
            f"A PodDisruptionBudget does not allow evicting the pod {pod['pod']} now: {why.rstrip('.')}.",
            "Wait until more of its pods are ready, or use kill.",
        ) from None


def capture(api: Api, pod: Object, drain: bool) -> Captured:
    """Records the pod's Kubernetes node, whether it is cordoned, and with `drain` its pods. Raises Refused."""
    name = pod["spec"].get("nodeName", "")
    host = api.get(Place("nodes", "", name)) if name else None
    if host is None:
        raise Unreachable(f"The pod {pod['metadata']['name']} is not running on any known Kubernetes node.")
    marks.refuse_other({"kind": "Node", **host})
    captured: Captured = {
        "host": name,
        "uid": host["metadata"]["uid"],
        "pods": [],
        "unschedulable": bool(host["spec"].get("unschedulable")),
    }
    return captured | ({"pods": _capture_pods_to_evict(api, name)} if drain else {})


def _capture_pods_to_evict(api: Api, host: str) -> list[Captured]:
    """Records the pods that a drain evicts: all but DaemonSet, static and system pods. Raises Refused."""
    if why := why_not_allowed(api, [(verb, what, "") for verb, what in DRAIN_RIGHTS]):
        raise Refused(f"To drain {host}, {why}.")
    present = api.every(Place("pods"), fields=f"spec.nodeName={host}")
    leaving = [pod for pod in present if not pods.is_ending(pod) and not _is_exempt_from_drain(pod)]
    if why := pods.why_protected(leaving):
        raise Refused(f"{why} It runs on {host}.", "Choose another node, or do not drain it.")
    bare = [
        f"{p['metadata']['namespace']}/{p['metadata']['name']}" for p in leaving if not pods.controller(p)
    ]
    if bare:
        raise Refused(
            f"Draining {host} would permanently delete {join(bare)}, which no workload would re-create.",
            "Cordon the node without draining it.",
        )
    return [coming_back.capture(api, pod) for pod in leaving]


def _is_exempt_from_drain(pod: Object) -> bool:
    meta, owner = pod["metadata"], pods.controller(pod)
    mirrored = MIRROR in (meta.get("annotations") or {})
    return (
        mirrored
        or bool(pods.why_not_namespace(meta["namespace"]))
        or bool(owner and owner["kind"] == "DaemonSet")
    )


def cordon(api: Api, captured: Captured, mark: str, until: float) -> None:
    """Cordons the Kubernetes node, then evicts the captured pods, for up to DRAIN_TIMEOUT seconds."""

    def edit(host: Object) -> Object | None:
        marks.refuse_other({"kind": "Node", **host}, mark)
        if host["metadata"]["uid"] != captured["uid"]:
            return None
        return {"metadata": marks.build_mark_patch(mark, until), "spec": {"unschedulable": True}}

    now = api.change(Place("nodes", "", captured["host"]), edit)
    if now is None or marks.read_mark(now) != mark:
        raise Unreachable(f"The node {captured['host']} is gone, so it was not cordoned.")
    end = min(monotonic(until), time.monotonic() + DRAIN_TIMEOUT)
    for pod in captured["pods"]:
        _evict_with_retries(api, pod, end)


def _evict_with_retries(api: Api, pod: Captured, end: float) -> None:
    while True:
        try:
            return evict(api, pod)
        except Refused as error:
            if time.monotonic() + EVICT_INTERVAL > end:
                raise EngineError(
                    f"The node could not be drained in time. {error.message}", error.remedy
                ) from None
        time.sleep(EVICT_INTERVAL)


def measure_cordon(api: Api, captured: Captured) -> Effect:
    """Checks that the Kubernetes node is cordoned, and counts the pods that have left it."""
    name, leaving = captured["host"], {pod["uid"] for pod in captured["pods"]}
    host = api.get(Place("nodes", "", name))
    if host is None or not host["spec"].get("unschedulable"):
        return Effect(False, f"{name} was not cordoned")
    if not leaving:
        closed = captured["unschedulable"]
        return Effect(not closed, f"{name} was cordoned already" if closed else f"cordoned {name}")
    present = api.every(Place("pods"), fields=f"spec.nodeName={name}")
    left = leaving - {pod["metadata"]["uid"] for pod in present if not pods.is_ending(pod)}
    text = f"evicted {len(left)} of {count(len(leaving), 'pod')} from {name}"
    return Effect(bool(left), text, enough=left == leaving)


def uncordon(api: Api, captured: Captured, mark: str) -> None:
    """Removes the fault's mark, and uncordons the Kubernetes node unless it was cordoned before."""

    def edit(host: Object) -> Object | None:
        if marks.read_mark(host) != mark:
            return None
        opened = {} if captured["unschedulable"] else {"spec": {"unschedulable": None}}
        return {"metadata": marks.build_unmark_patch(), **opened}

    api.change(Place("nodes", "", captured["host"]), edit)


def verify_uncordoned(api: Api, captured: Captured, mark: str) -> ReadBack:
    host = api.get(Place("nodes", "", captured["host"]))
    if host is None:
        return ReadBack(True, f"the node {captured['host']} is no longer in the cluster")
    closed = bool(host["spec"].get("unschedulable"))
    text = f"the node {captured['host']} is {'closed to new pods' if closed else 'open to new pods'}"
    if marks.read_mark(host) == mark:
        return ReadBack(False, f"{text} and still has chaosboard's label")
    if closed and not captured["unschedulable"]:
        text += ", outside chaosboard"
    return _check_evicted_pods_ready(api, captured, text)


def _check_evicted_pods_ready(api: Api, captured: Captured, text: str) -> ReadBack:
    """Verifies that the evicted pods are ready again on any node. Asks each Deployment only once."""
    evicted = [pod for pod in captured["pods"] if "workload" in pod]
    workloads = {
        (pod["namespace"], *pod["workload"], pod["pod"] if pod["workload"][0] == "statefulsets" else ""): pod
        for pod in evicted
    }
    answers = [
        ReadBack(True, text),
        *(coming_back.check_workload_ready(api, pod) for pod in workloads.values()),
    ]
    missing = [answer for answer in answers if not answer.gone]
    if not missing:
        return answers[0]
    gone = False if any(answer.gone is False for answer in missing) else None
    returning = all(answer.returning for answer in missing)
    return ReadBack(gone, f"{text}, but {join([answer.text for answer in missing])}", returning=returning)
