"""Isolation of one pod: a NetworkPolicy that allows it nothing, and a label by which it picks the pod.

Nothing in Kubernetes takes a policy back by itself: see the driver. It acts only where the cluster's
network plug-in enforces policies, which no API tells, and some plug-ins leave open connections be.
"""

from engine.drivers.kubernetes import marks, pods
from engine.drivers.kubernetes.answers import Conflict, Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Refused, Unreachable
from engine.formats.text import join
from engine.target.capabilities import Captured, ReadBack

ISOLATED = "chaosboard/isolated"  # the label that we put on the pod: its value is our mark


def capture(api: Api, pod: Object) -> Captured:
    """Records the pod. Raises Refused if another policy allows it traffic, which no policy can deny."""
    meta = pod["metadata"]
    pod_labels = meta.get("labels") or {}
    if other := pod_labels.get(ISOLATED):
        raise Refused(
            f"The pod {meta['name']} is already isolated by {other}.", "Roll back that fault first."
        )
    allowing = [
        policy["metadata"]["name"]
        for policy in api.every(Place("networkpolicies", meta["namespace"]))
        if pods.matches_labels(policy["spec"].get("podSelector") or {}, pod_labels)
        and _allows_traffic(policy["spec"])
    ]
    if allowing:
        raise Refused(
            f"The network policy {join(allowing)} allows traffic of the pod {meta['name']}. "
            "Policies are additive, so a deny policy would block nothing.",
            "Isolate the pod with a Chaos Mesh NetworkChaos instead.",
        )
    return {"namespace": meta["namespace"], "pod": meta["name"], "uid": meta["uid"]}


def _allows_traffic(spec: Object) -> bool:
    return bool(spec.get("ingress") or spec.get("egress"))


def isolate(api: Api, captured: Captured, mark: str) -> None:
    """Creates a deny-all NetworkPolicy, and then labels the pod so that the policy selects it."""
    try:
        api.call(
            "POST", Place("networkpolicies", captured["namespace"]), body=_build_deny_policy(captured, mark)
        )
    except Conflict:
        if not _list_marked_policies(api, captured, mark):
            name = _policy_name(mark)
            raise Refused(
                f"The network policy {name} already exists, and chaosboard did not create it.",
                "Remove it first.",
            ) from None

    def edit(pod: Object) -> Object | None:
        same = pod["metadata"]["uid"] == captured["uid"]
        return {"metadata": {"labels": {ISOLATED: mark}}} if same else None

    now = api.change(Place("pods", captured["namespace"], captured["pod"]), edit)
    if now is None or (now["metadata"].get("labels") or {}).get(ISOLATED) != mark:
        raise Unreachable(f"The pod {captured['pod']} is gone, so it was not isolated.")


def _policy_name(mark: str) -> str:
    return f"chaosboard-{mark}"


def _build_deny_policy(captured: Captured, mark: str) -> Object:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {
            "name": _policy_name(mark),
            "namespace": captured["namespace"],
            "labels": marks.labels(mark),
            "annotations": marks.annotations(mark, marks.fault_end_time(mark)),
        },
        "spec": {
            "podSelector": {"matchLabels": {ISOLATED: mark}},
            "policyTypes": ["Ingress", "Egress"],
            "ingress": [],
            "egress": [],
        },
    }


def rejoin(api: Api, captured: Captured, mark: str) -> None:
    """Ends the isolation by removing this fault's network policies and pod labels."""
    for policy in _list_marked_policies(api, captured, mark):
        at = Place("networkpolicies", captured["namespace"], policy["metadata"]["name"])
        api.delete(at, policy["metadata"]["uid"])
    for pod in _list_isolated_pods(api, captured, mark):
        api.change(pods.place(pod), lambda now: _build_unlabel_patch(now, mark))


def _build_unlabel_patch(pod: Object, mark: str) -> Object | None:
    isolated = (pod["metadata"].get("labels") or {}).get(ISOLATED) == mark
    return {"metadata": {"labels": {ISOLATED: None}}} if isolated else None


def verify_rejoined(api: Api, captured: Captured, mark: str) -> ReadBack:
    left = [
        f"the network policy {item['metadata']['name']}"
        for item in _list_marked_policies(api, captured, mark)
    ]
    labelled = _list_isolated_pods(api, captured, mark)
    left += [f"the label on the pod {item['metadata']['name']}" for item in labelled]
    if left:
        return ReadBack(False, f"still there: {join(left)}", replaced=not labelled)
    return ReadBack(True, f"chaosboard's network policy and label are gone from the pod {captured['pod']}")


def _list_marked_policies(api: Api, captured: Captured, mark: str) -> list[Object]:
    wanted = ",".join(f"{key}={value}" for key, value in marks.labels(mark).items())
    return api.every(Place("networkpolicies", captured["namespace"]), labels=wanted)


def _list_isolated_pods(api: Api, captured: Captured, mark: str) -> list[Object]:
    return api.every(Place("pods", captured["namespace"]), labels=f"{ISOLATED}={mark}")
