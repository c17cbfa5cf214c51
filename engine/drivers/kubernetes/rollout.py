"""A rollout of a Deployment or StatefulSet with unchanged pods, as `kubectl rollout restart` makes one.

An annotation in the pod template starts it. The rollback removes that annotation, so the workload returns to its
earlier revision. The fault ends after the first few pods, which bounds both directions for a workload of any size.
"""

from datetime import datetime

from engine.drivers.kubernetes import containers, marks, pods
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.errors import Refused, Unreachable
from engine.formats.text import count
from engine.runtime.clock import NS, now_ns
from engine.target.capabilities import Captured, Effect, ReadBack

ROLLOUT = "chaosboard/rollout"  # annotation of the pod template
REPLACED_PODS = 2  # after which the fault ends
STATUS_LAG = 2.0  # seconds for which a kubelet may still report a container that has exited


def capture(api: Api, pod: Object, container: str) -> Captured:
    """Records the pod's workload for a rollout. Raises Refused if it would not replace its pods gradually."""
    workload = pods.workload_of(api, pod)
    if not workload or workload[0].resource not in pods.PLURALS.values():
        raise Refused(
            f"Can't roll out pod {pod['metadata']['name']}: it has no Deployment or StatefulSet.",
            "Use restart.",
        )
    at, owner = workload
    members = pods.list_workload_pods(api, owner, at.resource)
    if why := pods.why_protected(members):
        raise Refused(why)
    if why := why_not_allowed(api, [("patch", at.resource, at.namespace)]):
        raise Refused(
            f"Can't roll out {at.name}: {why.partition(';')[0]}.",
            "Bind the role chaosboard-scale to chaosboard's account.",
        )
    _refuse_strategy(owner)
    marks.refuse_other({"kind": at.resource[:-1], **owner})
    living = [member for member in members if not pods.is_ending(member)]
    if len(set(map(_revision, living))) > 1:
        raise Refused(
            f"A rollout of {at.name} is under way, so chaosboard can't start another.",
            "Try again when it has finished.",
        )
    return {
        "namespace": at.namespace,
        "workload": [at.resource, at.name],
        "uid": owner["metadata"]["uid"],
        "container": container,
        "pods": [member["metadata"]["uid"] for member in living],
        "ready": sum(map(pods.ready, living)),
        "at_once": _max_unavailable(owner),
    }


def _strategy(owner: Object) -> Object:
    return dict(owner["spec"].get("strategy") or owner["spec"].get("updateStrategy") or {})


def _refuse_strategy(owner: Object) -> None:
    name, strategy = owner["metadata"]["name"], _strategy(owner)
    if owner["spec"].get("paused"):
        raise Refused(f"Can't roll out {name}: it is paused.", "Resume it with `kubectl rollout resume`.")
    if (kind := strategy.get("type", "RollingUpdate")) != "RollingUpdate":
        raise Refused(f"Can't roll out {name}: its strategy is {kind}.", "Use RollingUpdate.")
    if (strategy.get("rollingUpdate") or {}).get("partition"):
        raise Refused(f"Can't roll out {name}: its update is partitioned.", "Set the partition to 0.")


def _max_unavailable(owner: Object) -> int:
    """Returns how many pods the strategy lets be unavailable. A StatefulSet has no `strategy`, and stops one."""
    default = "25%" if "strategy" in owner["spec"] else 1
    limit = str((_strategy(owner).get("rollingUpdate") or {}).get("maxUnavailable", default))
    if limit.endswith("%"):
        return int(owner["spec"].get("replicas", 1)) * int(limit[:-1]) // 100
    return int(limit)


def _revision(pod: Object) -> str:
    labels = pod["metadata"].get("labels") or {}
    return str(labels.get("pod-template-hash") or labels.get("controller-revision-hash"))


def _workload_place(captured: Captured) -> Place:
    return Place(captured["workload"][0], captured["namespace"], captured["workload"][1])


def _build_template_patch(metadata: Object, mark: str | None) -> Object:
    return {"metadata": metadata, "spec": {"template": {"metadata": {"annotations": {ROLLOUT: mark}}}}}


def _mark_of(pod_or_template: Object) -> str:
    return str(((pod_or_template.get("metadata") or {}).get("annotations") or {}).get(ROLLOUT, ""))


def start_rollout(api: Api, captured: Captured, mark: str, until: float) -> None:
    def edit(owner: Object) -> Object | None:
        if owner["metadata"]["uid"] != captured["uid"]:
            return None
        marks.refuse_other(owner, mark)
        return _build_template_patch(marks.build_mark_patch(mark, until), mark)

    now = api.change(_workload_place(captured), edit)
    if now is None or marks.read_mark(now) != mark:
        raise Unreachable(
            f"Can't roll out {_workload_place(captured).name}: it was deleted or replaced.", "Try again."
        )


def measure_progress(api: Api, captured: Captured, lingered: dict[str, float]) -> Effect:
    """Counts the replaced pods. Notes in `lingered` the seconds that each outlived its deletion, at least."""
    at = _workload_place(captured)
    if (owner := api.get(at)) is None:
        return Effect(False, f"{at.name} was deleted")
    old = {p["metadata"]["uid"]: p for p in pods.list_workload_pods(api, owner, at.resource)}
    deleted_at = captured.setdefault("deleted_at", {})
    ended = []
    for uid in captured["pods"]:
        pod = old.get(uid)
        if pod and not pods.is_ending(pod):
            continue
        since = (now_ns() - deleted_at.setdefault(uid, now_ns())) / NS
        if pod and containers.running_id(pod, captured["container"]):
            lingered[uid] = max(0.0, since - STATUS_LAG)
        else:
            lingered[uid] = max(lingered.get(uid, 0.0), _shutdown_time(pod, captured["container"]))
            ended.append(uid)
    text = f"replaced {len(ended)} of {count(len(captured['pods']), 'pod')} of {at.name}"
    is_done = len(ended) >= min(REPLACED_PODS, len(captured["pods"]))
    return Effect(True, text, enough=bool(ended), ended=is_done)


def _shutdown_time(pod: Object | None, container: str) -> float:
    """Returns at least how many seconds the container took to exit. The cluster rounds times down."""
    end = containers.status(pod, container).get("state", {}).get("terminated", {}) if pod else {}
    if not (pod and end.get("finishedAt") and pod["metadata"].get("deletionTimestamp")):
        return 0.0
    deadline = datetime.fromisoformat(pod["metadata"]["deletionTimestamp"])
    to_deadline = (deadline - datetime.fromisoformat(end["finishedAt"])).total_seconds()
    return max(0.0, float(pod["metadata"].get("deletionGracePeriodSeconds", 0)) - to_deadline - 1)


def revert(api: Api, captured: Captured, mark: str) -> None:
    """Removes the rollout's annotation and mark, but keeps other changes to the template. Idempotent."""

    def edit(owner: Object) -> Object | None:
        is_ours = mark in (marks.read_mark(owner), _mark_of(owner["spec"]["template"]))
        return (
            _build_template_patch(marks.build_unmark_patch() if marks.read_mark(owner) == mark else {}, None)
            if is_ours
            else None
        )

    api.change(_workload_place(captured), edit)
    owner = api.get(_workload_place(captured))
    # A StatefulSet waits forever for a pod that never gets ready, also when its revision is no longer wanted.
    if owner and _workload_place(captured).resource == "statefulsets":
        for pod in pods.list_workload_pods(api, owner, "statefulsets"):
            if _mark_of(pod) == mark and not pods.ready(pod) and not pods.is_ending(pod):
                api.delete(pods.place(pod), pod["metadata"]["uid"])


def verify_reverted(api: Api, captured: Captured, mark: str) -> ReadBack:
    """Verifies that the rollout's annotation is gone everywhere, and as many pods are ready as before."""
    at = _workload_place(captured)
    if (owner := api.get(at)) is None:
        return ReadBack(True, f"{at.name} was deleted, and the rollout with it")
    if mark in (marks.read_mark(owner), _mark_of(owner["spec"]["template"])):
        return ReadBack(False, f"{at.name} still has the annotation {ROLLOUT}")
    is_settled = pods.is_reconciled(api, owner, at.resource)  # asked before the pods are counted
    members = pods.list_workload_pods(api, owner, at.resource)
    left = sum(_mark_of(pod) == mark for pod in members)
    ready, wanted = sum(map(pods.ready, members)), min(captured["ready"], owner["spec"].get("replicas", 1))
    text = f"{min(ready, wanted)} of {count(wanted, 'pod')} of {at.name} ready"
    if left or not is_settled:
        return ReadBack(False, f"{text}, and {left} of the rollout still there", returning=True)
    return ReadBack(ready >= wanted, f"{text}, with the earlier template", returning=ready < wanted)
