"""One connection to a Kubernetes API server: calls that end in time, are tried again, and fail in words.

An object is a plain mapping, as the API shows it. No call waits for ever: see CONNECT_TIMEOUT and
READ_TIMEOUT. A call that broke, or was answered with 429 or 5xx, is tried MAX_TRIES times, after Retry-After.
"""

import contextlib
import json
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from engine.drivers.kubernetes import chart
from engine.drivers.kubernetes.answers import (
    CHAOS_MESH,
    GROUPS,
    Conflict,
    Gone,
    NotThere,
    Object,
    Place,
    TooMany,
    http_status,
    retry_delay,
    translate_error,
)
from engine.drivers.kubernetes.client import connect
from engine.drivers.kubernetes.contexts import Cluster
from engine.errors import Unreachable
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.runtime import in_run

CONNECT_TIMEOUT, READ_TIMEOUT = 3.0, 10.0  # seconds to connect, and for an answer
QUICK_TIMEOUTS = (1.0, 3.0)  # the same for a page that somebody waits for
MAX_TRIES = 4  # of one request, the first one included
RETRY_WINDOW = 15.0  # seconds after the first try in which others may begin
MAX_CONFLICTS = 6  # times that an object is read again because it changed meanwhile
WATCH_PAUSE = 0.02  # seconds before a watch that the server ended is opened again
PAGE_SIZE = 500  # objects in one page of a list


class Api:
    """Calls one cluster's API server. Without arguments, it uses the surrounding cluster or ~/.kube/config.

    `quick` is for where somebody waits for a page: a cluster that does not answer is soon given up. A run ignores it.
    """

    def __init__(
        self,
        kubeconfig: str = "",
        context: str = "",
        server: str = "",
        ca_fingerprint: str = "",
        *,
        quick: bool = False,
    ) -> None:
        self._client = connect(Cluster(kubeconfig, context, server, ca_fingerprint))
        quick = quick and not in_run.is_patient()
        self._timeouts, self._tries = (
            (QUICK_TIMEOUTS, 2) if quick else ((CONNECT_TIMEOUT, READ_TIMEOUT), MAX_TRIES)
        )
        self.host = str(self._client.configuration.host).rstrip("/")

    def call(
        self,
        method: str,
        place: Place,
        *,
        sub: str = "",
        body: Any = None,
        query: dict[str, object] | None = None,
        budget: bool = False,
        once: bool = False,
    ) -> Object:
        """Sends a request with retries, and returns the JSON answer.

        `once` disables all retries, and `budget` only those of a disruption budget's 429. Raises NotThere, Conflict,
        Gone, TooMany, Refused (400, 403, 422) or Unreachable.
        """
        path = place.path + (f"/{sub}" if sub else "")
        began = time.monotonic()
        for left in reversed(range(1 if once else self._tries)):
            try:
                answer = self.send(method, path, body, query or {}, self._timeouts)
                return dict(json.loads(answer.data))
            except Exception as error:
                failure = translate_error(error, self.host, method, place, sub)
                final = budget and isinstance(failure, TooMany) and "DisruptionBudget" in failure.reasons
                late = time.monotonic() - began > RETRY_WINDOW
                if (
                    not left
                    or late
                    or final
                    or not isinstance(failure, Unreachable)
                    or http_status(error) == 401
                ):
                    raise failure from None
                time.sleep(retry_delay(error, self._tries - 1 - left))
        raise AssertionError

    def send(
        self, method: str, path: str, body: Any, query: dict[str, object], timeout: Any, **how: Any
    ) -> Any:
        """Sends one request, and returns the unread response. The library's errors pass through."""
        kind = "merge-patch+json" if method == "PATCH" else "json"
        return self._client.request(
            method,
            self.host + path,
            query_params=list(query.items()),
            body=body,
            _request_timeout=timeout,
            headers={
                "Accept": "application/json",
                "Content-Type": f"application/{kind}",
                **self.credentials(),
            },
            **how,
        )

    def credentials(self) -> dict[str, str]:
        headers: dict[str, str] = {}
        self._client.update_params_for_auth(headers, [], ["BearerToken"])
        return headers

    @property
    def configuration(self) -> Any:
        return self._client.configuration

    def get(self, place: Place) -> Object | None:
        try:
            return self.call("GET", place)
        except NotThere:
            return None

    def every(self, place: Place, labels: str = "", fields: str = "") -> list[Object]:
        """Lists all objects at `place` that match the label and field selectors."""
        return self.every_at(place, labels, fields)[0]

    def every_at(self, place: Place, labels: str = "", fields: str = "") -> tuple[list[Object], str]:
        """Returns all objects at `place`, and the resource version from which a watch can start."""
        query = {"labelSelector": labels, "fieldSelector": fields, "limit": PAGE_SIZE}
        query = {key: value for key, value in query.items() if value}
        for _ in range(MAX_CONFLICTS):
            with contextlib.suppress(Gone):  # the list expired while its pages were read: read it once more
                return self._read_pages(place, query)
        raise Unreachable(f"Can't list {place}: the list kept expiring while it was being read.")

    def _read_pages(self, place: Place, query: dict[str, object]) -> tuple[list[Object], str]:
        objects: list[Object] = []
        token = ""
        while True:
            answer = self.call("GET", place, query={**query, **({"continue": token} if token else {})})
            objects += answer.get("items") or []
            token = answer["metadata"].get("continue") or ""
            if not token:
                return objects, str(answer["metadata"].get("resourceVersion", ""))

    def change(
        self, place: Place, edit: Callable[[Object], Object | None], *, sub: str = ""
    ) -> Object | None:
        """Applies the merge patch that `edit` builds from the current object, and retries after a conflict.

        `edit` returns None for no change, and `sub` names a subresource. Returns the object, or None if it doesn't exist.
        """
        for _ in range(MAX_CONFLICTS):
            now = self.get(place)
            patch = edit(now) if now else None
            if now is None or patch is None:
                return now
            version = now["metadata"]["resourceVersion"]
            patch = {**patch, "metadata": {**patch.get("metadata", {}), "resourceVersion": version}}
            with contextlib.suppress(Conflict, NotThere):
                return self.call("PATCH", place, sub=sub, body=patch)
        raise Unreachable(f"Can't patch {place}: it kept changing during the update.", "Try again.")

    def delete(self, place: Place, uid: str, grace: int | None = None) -> None:
        """Deletes the object with this uid; a new one of the same name stays. Idempotent."""
        body: Object = {"preconditions": {"uid": uid}, "propagationPolicy": "Background"}
        if grace is not None:
            body["gracePeriodSeconds"] = grace
        with contextlib.suppress(NotThere, Conflict):
            self.call("DELETE", place, body=body)

    def wait(
        self, place: Place, done: Callable[[list[Object]], bool], seconds: float, labels: str = ""
    ) -> bool:
        """Watches the objects at `place` until `done(objects)` holds; False where that takes over `seconds`."""
        end = time.monotonic() + seconds
        all_of = Place(place.resource, place.namespace)
        fields = f"metadata.name={place.name}" if place.name else ""
        while True:
            objects, version = self.every_at(all_of, labels, fields)
            now = {item["metadata"]["uid"]: item for item in objects}
            if done(list(now.values())):
                return True
            for event in self._events(all_of, labels, fields, version, end):
                item = event["object"]
                now[item["metadata"]["uid"]] = item
                if event["type"] == "DELETED":
                    del now[item["metadata"]["uid"]]
                if done(list(now.values())):
                    return True
            if time.monotonic() > end:
                return False

    def _events(self, place: Place, labels: str, fields: str, version: str, end: float) -> Iterator[Json]:
        """Yields the watch events after `version`, until `end` or until the list must be read again."""
        from kubernetes import watch  # type: ignore[import-untyped]  # it has no types

        def stream(**query: Any) -> Any:
            query.pop("_preload_content")
            timeout = (CONNECT_TIMEOUT, max(0.1, end - time.monotonic()) + 1.0)
            query = {
                **{key: value for key, value in query.items() if value not in (None, "")},
                "watch": "true",
            }
            return self.send("GET", place.path, None, query, timeout, _preload_content=False)

        while (left := end - time.monotonic()) > 0:
            try:
                for event in watch.Watch().stream(
                    stream,
                    labelSelector=labels,
                    fieldSelector=fields,
                    resourceVersion=version,
                    allowWatchBookmarks="true",
                    timeout_seconds=None,
                    timeoutSeconds=max(1, round(left)),
                ):
                    version = event["object"]["metadata"]["resourceVersion"]
                    if event["type"] != "BOOKMARK":
                        yield event
                    if time.monotonic() > end:
                        return
            except Exception as error:
                failure = translate_error(error, self.host, "WATCH", place, "")
                if not isinstance(failure, Gone | Unreachable):
                    raise failure from None
                time.sleep(min(retry_delay(error, 0), max(0.0, end - time.monotonic())))
                return  # the caller reads the list again
            time.sleep(WATCH_PAUSE)

    def may(self, verb: str, resource: str, namespace: str) -> bool:
        """Returns whether the credentials allow the verb on a resource, such as `pods/eviction`."""
        name, _, sub = resource.partition("/")
        group = GROUPS.get(name, CHAOS_MESH).removeprefix("/apis/").rpartition("/")[0]
        what = {
            "verb": verb,
            "resource": name,
            "subresource": sub,
            "namespace": namespace,
            "group": "" if group == "/api" else group,
        }
        body = {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": what},
        }
        answer = self.call("POST", Place("selfsubjectaccessreviews"), body=body)
        return bool(answer.get("status", {}).get("allowed"))


def why_not_allowed(api: Api, wanted: Iterable[tuple[str, str, str]]) -> str:
    """Returns a text that names the missing rights, or "". Each is (verb, resource, namespace or "")."""
    wanted = list(wanted)
    missing = [right for right in wanted if not api.may(*right)]
    if not missing:
        return ""
    words = join([f"{verb} {what}{_describe_scope(what, namespace)}" for verb, what, namespace in missing])
    return f"the credentials may not {words}. {chart.how_to_grant(missing, wanted)}."


def _describe_scope(what: str, namespace: str) -> str:
    if namespace:
        return f" in namespace {namespace}"
    return "" if what == "nodes" else " in all namespaces"
