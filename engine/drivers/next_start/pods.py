"""The next start of a pod. A restart deletes the pod, so only a volume from outside of it keeps data."""

import posixpath
from contextlib import suppress
from functools import cache, partial
from pathlib import PurePosixPath

from engine.drivers.kubernetes import pods
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.drivers.kubernetes.driver import Kubernetes
from engine.drivers.next_start import evidence
from engine.drivers.server_settings import start_settings
from engine.errors import EngineError, Unreachable
from engine.target import Node

CONFIGURATION = {"configMap", "secret", "projected", "downwardAPI"}  # volumes that hold no data


def why_empty(driver: Kubernetes, node: Node) -> str:
    """Returns why the pod may restart without its data, or "". Raises EngineError if unknown."""
    captured = driver.capture(node)
    api, namespace = Api(**captured["cluster"], quick=True), captured["namespace"]
    if (pod := api.get(Place("pods", namespace, captured["pod"]))) is None:
        raise Unreachable(f"The pod {captured['pod']} has just been deleted.")
    _, workload = pods.workload_of(api, pod) or (None, {"spec": {}})
    template = workload["spec"].get("template", {}).get("spec") or {}
    # The next pod is made from the template, which may have changed since this one started.
    next_spec = template if _container(template, captured["container"]) else pod["spec"]
    for spec in (pod["spec"], next_spec):
        container = _container(spec, captured["container"])
        volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()} | _claims(workload)
        mounted = [(mount, volumes.get(mount["name"], {})) for mount in container.get("volumeMounts") or ()]
        words, cwd = _command_words(container), container.get("workingDir", "")
        read = cache(partial(_read_config_map_file, api, namespace, mounted, cwd))
        mounts = {evidence.ROOT: "the files of its container, which end with the pod"} | {
            posixpath.normpath(mount["mountPath"]): _why_lost(volume, pod, workload)
            for mount, volume in mounted
            if not (mount.get("readOnly") or CONFIGURATION & volume.keys())
        }
        if why := evidence.why_not_stored(node, evidence.named_directories(node, words, read, cwd), mounts):
            return why
    return evidence.why_not_persistent(node, words, read)


def _claims(workload: Object) -> dict[str, Object]:
    """Returns the volumes that a StatefulSet adds to its template, by their names."""
    claims = workload["spec"].get("volumeClaimTemplates") or ()
    return {claim["metadata"]["name"]: {"persistentVolumeClaim": {}} for claim in claims}


def _container(spec: Object, name: str) -> Object:
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    return next((container for container in containers if container["name"] == name), {})


def _command_words(container: Object) -> list[str]:
    """Returns the container's variables and command as words. A referenced value becomes a placeholder."""
    variables = [f"{each['name']}={each.get('value', '$(reference)')}" for each in container.get("env") or ()]
    config = {"Env": variables, "Entrypoint": container.get("command"), "Cmd": container.get("args")}
    return start_settings.words_of_container(config)


def _why_lost(volume: Object, pod: Object, workload: Object) -> str:
    """Describes a volume whose data may be lost with the pod, or returns "" if the data lasts."""
    if "persistentVolumeClaim" in volume:
        policy = workload["spec"].get("persistentVolumeClaimRetentionPolicy") or {}
        is_deleted = policy.get("whenScaled") == "Delete"
        return "a claim that its StatefulSet deletes when it is scaled down" if is_deleted else ""
    if "hostPath" in volume:
        is_pinned = (pods.controller(pod) or {}).get("kind") == "DaemonSet"
        return "" if is_pinned else "a hostPath, and the next pod can run on another Kubernetes node"
    if "nfs" in volume:
        return ""
    if "emptyDir" in volume:
        return "an emptyDir, which ends with the pod"
    return "a volume that is not known to outlast the pod"


def _read_config_map_file(
    api: Api, namespace: str, mounted: list[tuple[Object, Object]], cwd: str, file: str
) -> str | None:
    """Reads a file of a ConfigMap. The files of the image, of Secrets and of init containers stay unread."""
    path = PurePosixPath(cwd, file)
    around = [(mount, volume) for mount, volume in mounted if path.is_relative_to(mount["mountPath"])]
    mount, volume = max(around, key=lambda pair: len(pair[0]["mountPath"]), default=({}, {}))
    if source := volume.get("configMap"):
        inner = str(PurePosixPath(mount.get("subPath", ""), path.relative_to(mount["mountPath"])))
        key = next((item["key"] for item in source.get("items") or () if item["path"] == inner), inner)
        with suppress(EngineError):  # the credentials may lack this right
            found = api.get(Place("configmaps", namespace, source["name"])) or {}
            text: str | None = (found.get("data") or {}).get(key)
            return text
    return None
