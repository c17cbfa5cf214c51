"""All that identifies a pod: its uid, its controller, its containers, and the addresses that lead to it."""

from contextlib import suppress

from engine.drivers.kubernetes import containers, pods, services
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import EngineError
from engine.host.footprints import Footprint, of_address, of_containers, of_ips


def pod_footprint(api: Api, pod: Object, port: int) -> Footprint:
    """Returns the ids and addresses that identify a pod. A workload's pods share one id, as `scale` hits all."""
    owner = pods.controller(pod)
    whole = owner if owner and owner["kind"] != "Node" else pod["metadata"]  # a Node controls its static pods
    parts = [
        Footprint.of([f"kubernetes {whole['uid']}"]),
        of_containers(containers.running_id(pod, one["name"]) for one in pod["spec"]["containers"]),
    ]
    if not (pod["spec"].get("hostNetwork") or pods.is_ending(pod)):
        status = pod.get("status") or {}
        parts.append(of_ips([status.get("podIP", ""), *(one["ip"] for one in status.get("podIPs") or ())]))
    with suppress(EngineError):  # the role may not list Services
        listed = api.every(Place("services", pod["metadata"]["namespace"])) if port else []
        parts += [of_address(address).as_near() for address in services.addresses(listed, pod, port)]
    return Footprint.union(parts)
