"""The log of a pod's container, and that of the container before it."""

import base64
from contextlib import suppress
from functools import cache
from itertools import product

from engine.drivers.kubernetes import containers, pods
from engine.drivers.kubernetes.answers import Object, Place, http_status, translate_error
from engine.drivers.kubernetes.api import CONNECT_TIMEOUT, Api
from engine.drivers.logs.stream import CATCH_UP, LogStream, lines_of
from engine.errors import EngineError, Refused

SOURCES = ("configMap", "secret")


def follow_container_log(api: Api, pod: Object, container: str, stream: LogStream) -> None:
    name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
    if pods.why_not_namespace(namespace) or pods.why_protected([pod]):
        raise Refused(f"The pod {name} is protected, so its log is not read.")
    place = Place("pods", namespace, name)
    spec: Object = next((one for one in pod["spec"]["containers"] if one["name"] == container), {})
    stream.root = spec.get("workingDir", "")
    stream.environment = _environment(api, namespace, spec)

    def read(**query: object) -> None:
        query = {
            "container": container,
            "timestamps": "true",
            "tailLines": stream.history or CATCH_UP,
            **query,
        }
        if stream.cursor:
            query["sinceTime"] = stream.cursor
        try:
            answer = api.send(
                "GET", f"{place.path}/log", None, query, (CONNECT_TIMEOUT, None), _preload_content=False
            )
        except Exception as error:
            if http_status(error) == 403:
                why = f"The Kubernetes credentials lack permission to get pods/log in namespace {namespace}."
                raise Refused(why, "Bind the role chaosboard-logs to chaosboard's account.") from None
            raise translate_error(error, api.host, "GET", place, "log") from None
        stream.write_stamped(lines_of(f"pod {name}", stream.body(answer)))

    restarts = containers.status(pod, container).get("restartCount", 0)
    life = f"{pod['metadata']['uid']} {restarts}"
    if stream.cursor is None:
        read(tailLines=1)
    elif restarts and life != stream.life:
        with suppress(EngineError):  # the kubelet may have removed that container
            read(previous="true")
    stream.life = life
    read(follow="true")


def _environment(api: Api, namespace: str, container: Object) -> dict[str, str]:
    """Returns the container's variables, with those of each Secret and ConfigMap that the credentials may get."""

    @cache
    def data(kind: str, name: str) -> dict[str, str]:
        try:
            values = (api.get(Place(f"{kind.lower()}s", namespace, name)) or {}).get("data") or {}
        except Refused:  # without the role, only their names and forms mask them
            return {}
        if kind == "configMap":
            return values
        return {key: base64.b64decode(value).decode(errors="replace") for key, value in values.items()}

    found: dict[str, str] = {}
    for source, kind in product(container.get("envFrom") or [], SOURCES):
        if reference := source.get(f"{kind}Ref"):
            found |= {
                source.get("prefix", "") + key: text for key, text in data(kind, reference["name"]).items()
            }
    for variable in container.get("env") or []:
        found[variable["name"]] = variable.get("value", "")
        for kind in SOURCES:
            if reference := (variable.get("valueFrom") or {}).get(f"{kind}KeyRef"):
                found[variable["name"]] = data(kind, reference["name"]).get(reference["key"], "")
    return found
