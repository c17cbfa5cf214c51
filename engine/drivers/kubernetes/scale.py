"""A Deployment or StatefulSet at another number of replicas, and back.

Before the workload is scaled, it gets the captured number as an annotation: whoever finds our mark there can
scale it back without our records.
"""

from engine.drivers.kubernetes import marks, pods
from engine.drivers.kubernetes.answers import NotThere, Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Refused, Unreachable
from engine.formats.text import count
from engine.target.capabilities import Captured, Effect, ReadBack

REPLICAS = "chaosboard/replicas"  # annotation: the number of replicas before the fault


def capture(api: Api, pod: Object) -> Captured:
    """Records the pod's workload and its replica counts. Raises Refused if it must not be scaled."""
    name = pod["metadata"]["name"]
    workload = pods.workload_of(api, pod)
    if not workload or workload[0].resource not in pods.PLURALS.values():
        raise Refused(f"The pod {name} belongs to no Deployment or StatefulSet that could be scaled.")
    at, owner = workload
    members = pods.list_workload_pods(api, owner, at.resource)
    if why := pods.why_protected([*members, _template_as_pod(owner)]):
        raise Refused(why)
    marks.refuse_other({"kind": at.resource[:-1], **owner})
    if scaler := _find_autoscaler(api, at):
        raise Refused(
            f"The autoscaler {scaler} scales {at.name} and would scale it back.", "Use kill or evict instead."
        )
    return {
        "namespace": at.namespace,
        "workload": [at.resource, at.name],
        "uid": owner["metadata"]["uid"],
        "replicas": owner["spec"].get("replicas", 1),
        "ready": sum(map(pods.ready, members)),
    }


def _template_as_pod(owner: Object) -> Object:
    """Returns a stand-in pod with the namespace and labels that the workload gives its pods."""
    labels = (owner["spec"].get("template", {}).get("metadata") or {}).get("labels") or {}
    meta = owner["metadata"]
    return {"metadata": {"name": f"of {meta['name']}", "namespace": meta["namespace"], "labels": labels}}


def _find_autoscaler(api: Api, at: Place) -> str:
    try:
        scalers = api.every(Place("horizontalpodautoscalers", at.namespace))
    except (NotThere, Refused):  # a cluster without them, or one that does not show them
        return ""
    for scaler in scalers:
        target = scaler["spec"]["scaleTargetRef"]
        if f"{target['kind'].lower()}s" == at.resource and target["name"] == at.name:
            return str(scaler["metadata"]["name"])
    return ""


def _workload_place(captured: Captured) -> Place:
    return Place(captured["workload"][0], captured["namespace"], captured["workload"][1])


def scale(api: Api, captured: Captured, mark: str, replicas: int, until: float) -> None:
    """Marks the workload, then scales it; raises Refused where another fault has marked it meanwhile."""
    at = _workload_place(captured)

    def edit(owner: Object) -> Object | None:
        if owner["metadata"]["uid"] != captured["uid"]:
            return None
        marks.refuse_other(owner, mark)
        return {"metadata": marks.build_mark_patch(mark, until, {REPLICAS: str(captured["replicas"])})}

    now = api.change(at, edit)
    if now is None or marks.read_mark(now) != mark:
        raise Unreachable(f"{at} was deleted or re-created, so it was not scaled.")
    api.call("PATCH", at, sub="scale", body={"spec": {"replicas": replicas}})


def measure_scaling(api: Api, captured: Captured, replicas: int) -> Effect:
    """Checks that the workload is set to `replicas`, and that its number of pods has begun to follow."""
    at, before = _workload_place(captured), captured["replicas"]
    if (owner := api.get(at)) is None:
        return Effect(False, f"{at.name} was deleted")
    wanted = owner["spec"].get("replicas", 1)
    if wanted != replicas or wanted == before:
        return Effect(False, f"{at.name} wanted {count(wanted, 'replica')}")
    living = sum(not pods.is_ending(pod) for pod in pods.list_workload_pods(api, owner, at.resource))
    text = f"scaled {at.name} from {before} to {count(living, 'pod')}"
    return Effect(True, text, enough=living < before if wanted < before else living > before)


def scale_back(api: Api, captured: Captured, mark: str) -> None:
    """Restores the replica count if the workload has this fault's mark, then removes the mark.

    A number other than `scaled_to` stays: an autoscaler or a person has set it since.
    """
    at, now = _workload_place(captured), api.get(_workload_place(captured))
    if now is None or marks.read_mark(now) != mark or now["metadata"]["uid"] != captured["uid"]:
        return

    def restore_replicas(owner: Object) -> Object | None:
        wanted = owner["spec"].get("replicas", 1)
        ours = wanted == captured.get("scaled_to", wanted)
        return {"spec": {"replicas": captured["replicas"]}} if ours else None

    api.change(at, restore_replicas, sub="scale")
    api.change(at, lambda item: _build_unmark_patch(item, mark))


def _build_unmark_patch(owner: Object, mark: str) -> Object | None:
    return {"metadata": marks.build_unmark_patch(REPLICAS)} if marks.read_mark(owner) == mark else None


def verify_scaled_back(api: Api, captured: Captured, mark: str) -> ReadBack:
    """Verifies that the fault's mark is off the workload, and as many pods are ready as before.

    Pods that an autoscaler or a person no longer wants are not waited for, nor is a workload that was made anew.
    """
    at = _workload_place(captured)
    kind = at.resource[:-1]
    owner = api.get(at)
    if owner is None:
        return ReadBack(None, f"{kind} {at.name} is gone")
    settled = pods.is_reconciled(api, owner, at.resource)  # asked before the pods are counted
    ready = sum(map(pods.ready, pods.list_workload_pods(api, owner, at.resource)))
    wanted = owner["spec"].get("replicas", 1)
    text = f"{kind} {at.name} wants {wanted} replicas and has {ready} ready"
    if marks.read_mark(owner) == mark:
        return ReadBack(False, f"{text}; it still has chaosboard's label")
    if owner["metadata"]["uid"] != captured["uid"]:
        return ReadBack(True, text)
    if wanted != captured["replicas"]:
        text += "; that number was set outside chaosboard"
    elif not settled:
        return ReadBack(False, f"{text}; the cluster has not yet acted on that number", returning=True)
    back = ready >= min(captured["ready"], wanted)
    return ReadBack(back, text, returning=not back)
