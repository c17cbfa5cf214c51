"""What a Kubernetes API server says of itself: its groups and resources, by which kubectl finds its way."""

import json
from typing import Any

from tests.support.kubernetes.cluster import KINDS

SHORT = {
    "pods": ["po"],
    "nodes": ["no"],
    "deployments": ["deploy"],
    "statefulsets": ["sts"],
    "replicasets": ["rs"],
}
VERBS = ["create", "delete", "get", "list", "patch", "watch"]
REVIEWS = "/apis/authorization.k8s.io/v1"


def answer(path: str) -> dict[str, Any] | None:
    """The answer at `path`; None where that is no path of discovery."""
    versions = {group for group, _ in KINDS.values()} | {REVIEWS}
    if path == "/api":
        return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []}
    if path == "/apis":
        groups = [group.removeprefix("/apis/").split("/") for group in sorted(versions) if "/apis/" in group]
        return {"kind": "APIGroupList", "apiVersion": "v1", "groups": [_group(*group) for group in groups]}
    if path == REVIEWS:
        reviews = {"name": "selfsubjectaccessreviews", "kind": "SelfSubjectAccessReview", "namespaced": False}
        return _resources(path, [{**reviews, "singularName": "", "verbs": ["create"]}])
    if path not in versions:
        return None
    return _resources(path, [_resource(name, kind) for name, (group, kind) in KINDS.items() if group == path])


def read(body: bytes) -> Any:
    """The document in a request. kubectl sends access reviews in protocol buffers, everything else as JSON."""
    if not body.startswith(b"k8s\0"):
        return json.loads(body) if body else {}
    review = _fields(_fields(body[4:])[2])
    names = ("namespace", "verb", "group", "version", "resource", "subresource", "name")
    asked = _fields(_fields(review[2])[1])
    wanted = {name: asked.get(number, b"").decode() for number, name in enumerate(names, 1)}
    return {
        "kind": "SelfSubjectAccessReview",
        "apiVersion": "authorization.k8s.io/v1",
        "spec": {"resourceAttributes": wanted},
    }


def _fields(message: bytes) -> dict[int, bytes]:
    """The fields of a message whose fields are all strings or messages of less than 128 bytes."""
    fields, at = {}, 0
    while at < len(message):
        begin, size = at + 2, message[at + 1]
        fields[message[at] >> 3] = message[begin : begin + size]
        at = begin + size
    return fields


def _group(name: str, version: str) -> dict[str, Any]:
    version_of = {"groupVersion": f"{name}/{version}", "version": version}
    return {"name": name, "versions": [version_of], "preferredVersion": version_of}


def _resources(path: str, resources: list[dict[str, Any]]) -> dict[str, Any]:
    version = path.removeprefix("/apis/").removeprefix("/api/")
    return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version, "resources": resources}


def _resource(name: str, kind: str) -> dict[str, Any]:
    return {
        "name": name,
        "kind": kind,
        "singularName": kind.lower(),
        "namespaced": name != "nodes",
        "verbs": VERBS,
        "shortNames": SHORT.get(name, []),
    }
