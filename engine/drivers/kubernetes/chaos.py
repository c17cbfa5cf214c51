"""Resources of Chaos Mesh, each on exactly one pod and with an end of its own.

Its `duration` is set to what is left of the lease, so Chaos Mesh takes the harm back even where nobody
of ours lives any more; deleting the resource takes it back at once, behind a finalizer.
"""

import time
from collections.abc import Mapping
from typing import Any

from engine.drivers.kubernetes import marks, peers
from engine.drivers.kubernetes.answers import CHAOS_MESH, Conflict, NotThere, Object, Place
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.errors import EngineError, Refused
from engine.formats.text import join
from engine.target.capabilities import Captured, Effect, ReadBack

INJECT_TIMEOUT = 15.0  # seconds for Chaos Mesh to inject
# Kinds and actions that name no container.
WHOLE_POD = ("NetworkChaos", "HTTPChaos", "pod-kill", "pod-failure")


def why_not_available(api: Api, kind: str = "") -> str:
    """Returns why the cluster lacks Chaos Mesh or its resource `kind`, or ""."""
    try:
        group = api.call("GET", _Group("", ""))
    except NotThere:
        return "Chaos Mesh is not installed in this cluster (it has no chaos-mesh.org/v1alpha1)"
    kinds = {str(resource.get("kind")) for resource in group.get("resources") or []}
    return f"the Chaos Mesh of this cluster has no {kind}" if kind and kind not in kinds else ""


class _Group(Place):
    """The place of the API group, whose answer lists the kinds that are installed."""

    @property
    def path(self) -> str:
        return CHAOS_MESH

    def __str__(self) -> str:
        return "chaos-mesh.org/v1alpha1"


def capture(api: Api, pod: Object, resource: Mapping[str, Any], container: str) -> Captured:
    """Returns the Chaos Mesh `resource` ({kind, spec, metadata}) narrowed to one pod. Raises Refused."""
    kind, meta = str(resource["kind"]), pod["metadata"]
    if why := why_not_available(api, kind):
        raise Refused(f"{why[0].upper()}{why[1:]}.", "Install Chaos Mesh, or choose another fault.")
    verbs = ("create", "get", "list", "watch", "delete")
    if why := why_not_allowed(api, [(verb, kind.lower(), meta["namespace"]) for verb in verbs]):
        raise Refused(f"{why[0].upper()}{why[1:]}.")
    spec = dict(resource.get("spec", {}))
    if kind == "NetworkChaos":
        spec = peers.replace_target_with_addresses(api, spec, pod)
    if kind not in WHOLE_POD and spec.get("action") not in WHOLE_POD and not spec.get("containerNames"):
        spec["containerNames"] = [container]  # Chaos Mesh would take the first, which may be a sidecar
    spec |= {"mode": "one", "selector": {"pods": {meta["namespace"]: [meta["name"]]}}}
    metadata = resource.get("metadata") or {}
    own = {key: dict(metadata[key]) for key in ("labels", "annotations") if metadata.get(key)}
    victim = {"namespace": meta["namespace"], "pod": meta["name"], "uid": meta["uid"]}
    return victim | {"kind": kind, "spec": spec, "metadata": own}


def _place(captured: Captured, mark: str = "") -> Place:
    """Returns the resource's API location. Its name contains the mark, so a retry creates no duplicate."""
    return Place(captured["kind"].lower(), captured["namespace"], f"chaosboard-{mark}" if mark else "")


def apply(api: Api, captured: Captured, mark: str, until: float) -> None:
    """Creates the resource and waits until Chaos Mesh has injected it; raises EngineError where that fails."""
    left = until - time.time()
    if left < 1:
        raise Refused("The fault has less than a second left, which is too short for Chaos Mesh.")
    given = captured["metadata"]
    body = {
        "apiVersion": "chaos-mesh.org/v1alpha1",
        "kind": captured["kind"],
        "metadata": {
            "name": _place(captured, mark).name,
            "namespace": captured["namespace"],
            "labels": {**given.get("labels", {}), **marks.labels(mark)},
            "annotations": {**given.get("annotations", {}), **marks.annotations(mark, until)},
        },
        "spec": {**captured["spec"], "duration": f"{int(left)}s"},
    }
    try:
        api.call("POST", _place(captured), body=body)
    except Conflict:
        present = api.get(_place(captured, mark))
        if present and not _has_mark(present, mark):
            raise Refused(
                f"A {captured['kind']} with this name already exists, and chaosboard did not create it."
            ) from None
    if not api.wait(
        _place(captured, mark), lambda now: any(map(_is_injected, now)), min(INJECT_TIMEOUT, left)
    ):
        why = _last_failure(api.get(_place(captured, mark)) or {})
        raise EngineError(f"Chaos Mesh did not inject the {captured['kind']} in time{why}.")


def measure_injection(api: Api, captured: Captured, mark: str) -> Effect:
    """Checks that Chaos Mesh reports the fault as injected, and that the pod was not replaced."""
    what, name = captured["kind"], captured["pod"]
    resource = api.get(_place(captured, mark))
    if resource is None or not _has_mark(resource, mark) or not _is_injected(resource):
        return Effect(False, f"Chaos Mesh had not injected the {what}")
    pod = api.get(Place("pods", captured["namespace"], name))
    if captured["spec"].get("action") != "pod-kill" and (
        not pod or pod["metadata"]["uid"] != captured["uid"]
    ):
        return Effect(False, f"the pod {name} was replaced")
    return Effect(True, f"Chaos Mesh injected the {what} into {name}")


def _has_mark(resource: Object, mark: str) -> bool:
    labels = resource["metadata"].get("labels") or {}
    return all(labels.get(key) == value for key, value in marks.labels(mark).items())


def _is_injected(resource: Object) -> bool:
    return _has_condition(resource, "AllInjected")


def _has_condition(resource: Object, name: str) -> bool:
    conditions = (resource.get("status") or {}).get("conditions") or []
    return any(c["type"] == name and c["status"] == "True" for c in conditions)


def _last_failure(resource: Object) -> str:
    """Returns the resource's last failure as ": message", to append to a sentence, or ""."""
    records = ((resource.get("status") or {}).get("experiment") or {}).get("containerRecords") or []
    messages = [
        str(event["message"])
        for record in records
        for event in record.get("events") or []
        if event.get("type") == "Failed" and event.get("message")
    ]
    return f": {messages[-1].rstrip('.')}" if messages else ""


def withdraw(api: Api, captured: Captured, mark: str) -> None:
    """Deletes the Chaos Mesh resource if this fault created it. Chaos Mesh then recovers the pod."""
    at = _place(captured, mark)
    resource = api.get(at)
    if resource and _has_mark(resource, mark) and not resource["metadata"].get("deletionTimestamp"):
        api.delete(at, resource["metadata"]["uid"])


def verify_withdrawn(api: Api, captured: Captured, mark: str) -> ReadBack:
    at = _place(captured, mark)
    resource = api.get(at)
    what = f"{captured['kind']} {at.name}"
    if resource is None or not _has_mark(resource, mark):
        return ReadBack(True, f"{what} is no longer in the cluster")
    recovered = (
        "Chaos Mesh says that all is recovered"
        if _has_condition(resource, "AllRecovered")
        else "not all is recovered"
    )
    finalizers = resource["metadata"].get("finalizers") or []
    if finalizers and resource["metadata"].get("deletionTimestamp"):
        return ReadBack(
            False,
            f"{what} is stuck on its finalizer {join(finalizers)}: {recovered}{_last_failure(resource)}",
        )
    return ReadBack(False, f"{what} is still there: {recovered}{_last_failure(resource)}")
