"""The log of a pod's container, and that of the container before it."""

from contextlib import suppress

from engine.drivers._kubernetes import containers, pods
from engine.drivers._kubernetes.answers import Object, Place, in_words, status
from engine.drivers._kubernetes.api import CONNECT_TIMEOUT, Api
from engine.drivers._logs.stream import CATCH_UP, LogStream, lines_of
from engine.errors import EngineError, Refused


def follow(api: Api, pod: Object, container: str, stream: LogStream) -> None:
    name, namespace = pod["metadata"]["name"], pod["metadata"]["namespace"]
    if pods.why_not_namespace(namespace) or pods.why_not_foreign([pod]):
        raise Refused(f"The pod {name} is protected, so its log is not read.")
    place = Place("pods", namespace, name)
    spec: Object = next((one for one in pod["spec"]["containers"] if one["name"] == container), {})
    stream.root = spec.get("workingDir", "")
    stream.environment = {entry["name"]: entry.get("value", "") for entry in spec.get("env") or []}

    def read(**query: object) -> None:
        query = {"container": container, "timestamps": "true", "tailLines": CATCH_UP, **query}
        if stream.cursor:
            query["sinceTime"] = stream.cursor
        try:
            answer = api.send(
                "GET", f"{place.path}/log", None, query, (CONNECT_TIMEOUT, None), _preload_content=False
            )
        except Exception as error:
            if status(error) == 403:
                why = f"The credentials may not get pods/log in namespace {namespace}."
                raise Refused(why, "Bind the role chaosboard-logs.") from None
            raise in_words(error, api.host, "GET", place, "log") from None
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
