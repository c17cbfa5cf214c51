"""Pods: how they are found, their workloads, their readiness, and which ones are protected."""

import os
import time
from collections.abc import Iterable, Iterator
from datetime import datetime
from pathlib import Path

from engine.drivers import Life
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Unreachable
from engine.host.exits import exit_status
from engine.runtime.clock import now_ns

PLURALS = {"deployment": "deployments", "statefulset": "statefulsets"}
PROTECTED = ("kube-system", "kube-public", "kube-node-lease")  # without their pods, the cluster itself fails
PART_OF = ("app.kubernetes.io/part-of", "chaosboard")  # the label of our own pods
ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


class NoPod(Unreachable):
    """The cluster answered, and has no such pod."""


def place(pod: Object) -> Place:
    return Place("pods", pod["metadata"]["namespace"], pod["metadata"]["name"])


def find(api: Api, namespace: str, pod: str, selector: str, workload: str, index: int) -> Object:
    """Returns the pod named `pod`, or else number `index` of the workload or selector. Raises NoPod."""
    if pod:
        named = api.get(Place("pods", namespace, pod))
        if named is None:
            raise NoPod(f"There is no pod {pod} in namespace {namespace}.", "Check the name and namespace.")
        return named
    if workload:
        pods, whose = find_workload_and_pods(api, namespace, workload)[1], workload
    else:
        pods, whose = api.every(Place("pods", namespace), labels=selector), f"the selector {selector}"
    candidates = sorted((member for member in pods if not is_ending(member)), key=sort_key)
    if index >= len(candidates):
        raise NoPod(
            f"{whose} has {len(candidates)} pods in namespace {namespace}, so there is no pod number {index}.",
            "Pods are numbered from 0.",
        )
    return candidates[index]


def why_not_workload(workload: str) -> str:
    """Returns why `workload` is not of the form `deployment/web` or `statefulset/db`, or ""."""
    kind, _, name = workload.partition("/")
    right = kind in PLURALS and name
    return "" if right else f"{workload!r} is not a workload; write deployment/web or statefulset/db"


def find_workload_and_pods(api: Api, namespace: str, workload: str) -> tuple[Object, list[Object]]:
    """Returns a workload such as `deployment/web`, and its pods. Raises NoPod if it doesn't exist."""
    kind, _, name = workload.partition("/")
    owner = api.get(Place(PLURALS[kind], namespace, name))
    if owner is None:
        raise NoPod(f"There is no {kind} {name} in namespace {namespace}.", "Check the name and namespace.")
    return owner, list_workload_pods(api, owner, PLURALS[kind])


def sort_key(pod: Object) -> tuple[str, int, str]:
    """A sort key: pods of a StatefulSet by number, others by age and then by name."""
    name, meta = pod["metadata"]["name"], pod["metadata"]
    number = name.rpartition("-")[2]
    if (owner := controller(pod)) and owner["kind"] == "StatefulSet" and number.isdecimal():
        return "", int(number), name
    return str(meta.get("creationTimestamp", "")), 0, name


def controller(item: Object) -> Object | None:
    owners = item["metadata"].get("ownerReferences") or []
    return next((owner for owner in owners if owner.get("controller")), None)


def keeps_name(pod: Object) -> bool:
    """Returns whether a controller gives the pod's name to its successor, as StatefulSets and most operators do."""
    kind = (controller(pod) or {}).get("kind")
    is_random = kind in (None, "ReplicaSet") or "generateName" in pod["metadata"]
    return kind == "StatefulSet" or not is_random


def has_finished(pod: Object) -> bool:
    return (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")


def is_ending(pod: Object) -> bool:
    return has_finished(pod) or bool(pod["metadata"].get("deletionTimestamp"))


def ready(pod: Object) -> bool:
    conditions = (pod.get("status") or {}).get("conditions") or []
    return not is_ending(pod) and any(c["type"] == "Ready" and c["status"] == "True" for c in conditions)


def workload_of(api: Api, pod: Object) -> tuple[Place, Object] | None:
    """Returns the pod's Deployment, StatefulSet or ReplicaSet with its place, or None if it has none."""
    namespace, owner = pod["metadata"]["namespace"], controller(pod)
    workload: tuple[Place, Object] | None = None
    while owner and (resource := f"{owner['kind'].lower()}s") in ("replicasets", *PLURALS.values()):
        at = Place(resource, namespace, owner["name"])
        item = api.get(at)
        if item is None:
            break
        workload, owner = (at, item), controller(item)
    return workload


def list_workload_pods(api: Api, owner: Object, resource: str) -> list[Object]:
    """The pods of a workload: its selector matches them, and it or one of its ReplicaSets controls them."""
    keepers = [owner, *_replica_sets(api, owner, resource)]
    return _list_controlled(api, "pods", owner, {keeper["metadata"]["uid"] for keeper in keepers})


def is_reconciled(api: Api, owner: Object, resource: str) -> bool:
    """Returns whether the cluster's controllers have acted on the workload's latest change.

    Until then, pods that are ready may still be deleted for a number of replicas that was wanted before.
    """
    return all(
        (keeper.get("status") or {}).get("observedGeneration", 0) >= keeper["metadata"].get("generation", 0)
        for keeper in [owner, *_replica_sets(api, owner, resource)]
    )


def _replica_sets(api: Api, owner: Object, resource: str) -> list[Object]:
    uid = owner["metadata"]["uid"]
    return _list_controlled(api, "replicasets", owner, {uid}) if resource == "deployments" else []


def _list_controlled(api: Api, resource: str, owner: Object, uids: set[str]) -> list[Object]:
    """Lists the objects that match the selector of `owner` and are controlled by one of `uids`."""
    at, labels = Place(resource, owner["metadata"]["namespace"]), as_query(owner["spec"]["selector"])
    return [item for item in api.every(at, labels=labels) if (controller(item) or {}).get("uid") in uids]


def as_query(selector: Object) -> str:
    """Converts a label selector to the API's query syntax, such as `app=web,tier in (a,b)`."""
    parts = [f"{key}={value}" for key, value in (selector.get("matchLabels") or {}).items()]
    for expression in selector.get("matchExpressions") or []:
        key, values = expression["key"], ",".join(expression.get("values") or [])
        words = {"In": f"{key} in ({values})", "NotIn": f"{key} notin ({values})", "Exists": key}
        parts.append(words.get(expression["operator"], f"!{key}"))
    return ",".join(parts)


def matches_labels(selector: Object, labels: dict[str, str]) -> bool:
    same = all(labels.get(key) == value for key, value in (selector.get("matchLabels") or {}).items())
    return same and all(
        _matches_expression(expression, labels) for expression in selector.get("matchExpressions") or []
    )


def _matches_expression(expression: Object, labels: dict[str, str]) -> bool:
    key, values = expression["key"], expression.get("values") or []
    return {
        "In": labels.get(key) in values,
        "NotIn": labels.get(key) not in values,
        "Exists": key in labels,
        "DoesNotExist": key not in labels,
    }.get(str(expression["operator"]), False)


def why_protected(pods: Iterable[Object]) -> str:
    """Returns a message if one of the pods is part of chaosboard itself, or else ""."""
    for pod in pods:
        meta = pod["metadata"]
        labelled = (meta.get("labels") or {}).get(PART_OF[0]) == PART_OF[1]
        if labelled or (own_namespace() == meta["namespace"] and meta["name"] == os.environ.get("HOSTNAME")):
            return f"The pod {meta['name']} is part of chaosboard."
    return ""


def own_namespace() -> str:
    """The namespace of the pod in which this code runs; "" outside of a cluster."""
    if "KUBERNETES_SERVICE_HOST" not in os.environ:
        return ""
    try:
        return os.environ.get("POD_NAMESPACE") or ACCOUNT.read_text().strip()
    except OSError:
        return ""


def why_not_namespace(namespace: str) -> str:
    keeps = f"The namespace {namespace} is essential to the cluster."
    return keeps if namespace in PROTECTED else ""


def why_not_inject(pod: Object) -> str:
    name = pod["metadata"]["name"]
    if why := why_not_namespace(pod["metadata"]["namespace"]) or why_protected([pod]):
        return why
    if (controller(pod) or {}).get("kind") == "Node":
        return f"The pod {name} is a static pod, which only its kubelet controls."
    if pod["metadata"].get("deletionTimestamp"):
        return f"The pod {name} is already being deleted."
    if not ready(pod):
        return f"The pod {name} is not ready: {why_not_ready(pod)}."
    return ""


def read_life(pod: Object, before: str) -> Life:
    """Identifies the pod's current life by its uid and restart count, and says how the life `before` ended."""
    uid, name = pod["metadata"]["uid"], pod["metadata"]["name"]
    containers = (pod.get("status") or {}).get("containerStatuses") or []
    now = f"{uid} {sum(c.get('restartCount', 0) for c in containers)}"
    exits = tuple(_read_exits(containers, before, now))
    if before in ("", now):
        return Life(now, exits=exits)
    if not before.startswith(f"{uid} "):
        return Life(now, f"new pod {name}")
    ends = [end for c in containers if (end := (c.get("lastState") or {}).get("terminated"))]
    last: Object = max(ends, key=lambda end: str(end.get("finishedAt", "")), default={})
    out_of_memory = "out of memory, " if last.get("reason") == "OOMKilled" else ""
    return Life(
        now, f"{out_of_memory}exit code {last['exitCode']}" if "exitCode" in last else "", exits=exits
    )


def _read_exits(containers: list[Object], before: str, now: str) -> Iterator[exit_status.Exit]:
    """Yields the exits of the container that ended last, each with the id of the life that it ended."""

    def terminations(container: Object) -> list[Object]:
        states = (container.get(key) or {} for key in ("state", "lastState"))
        return [end for state in states if (end := state.get("terminated")) and end.get("finishedAt")]

    last: Object = max(
        containers, key=lambda one: [end["finishedAt"] for end in terminations(one)], default={}
    )
    is_down = bool({"terminated", "waiting"} & set(last.get("state") or {}))
    lives = [now] if is_down else []
    if before not in ("", now):
        lives.append(before)
    for id, end in zip(lives, terminations(last), strict=False):
        # Kubernetes cuts the time to seconds. The end of that second never precedes the cause of the exit.
        ago = time.time() - datetime.fromisoformat(end["finishedAt"]).timestamp() - 1
        signal = exit_status.signal_name(end["signal"]) if end.get("signal") else None
        out_of_memory = end.get("reason") == "OOMKilled"
        yield exit_status.Exit(
            id, now_ns() - int(ago * 1e9), None, end.get("exitCode"), signal, out_of_memory
        )


def why_not_ready(pod: Object) -> str:
    status = pod.get("status") or {}
    for container in status.get("containerStatuses") or []:
        if not container.get("ready") and (waiting := (container.get("state") or {}).get("waiting")):
            return f"its container {container['name']} waits, {waiting.get('reason', 'for something')}"
    conditions = status.get("conditions") or []
    messages = [str(c.get("message")) for c in conditions if c["status"] != "True" and c.get("message")]
    return messages[0].rstrip(".") if messages else f"it is {status.get('phase', 'unknown')}"
