"""Containers that are tasks of a Swarm service. Swarm replaces one that ends, so chaosboard never starts it.

A task and its replacements share a slot: `web.1`, or `web.NODE` for a global service. Their names add the task's id.
"""

import re
from collections.abc import Mapping
from typing import Any, TypedDict

from engine.drivers.docker import engine as containers
from engine.drivers.docker.engine import Attrs
from engine.formats.json_object import Json
from engine.target.capabilities import ReadBack

LABEL = "com.docker.swarm."
WANTED = ("ready", "running")  # the desired states of a task that has not been given up


class Task(TypedDict):
    id: str
    service: str  # its id
    slot: str


def slot_of(labels: Mapping[str, str] | None) -> str:
    """Returns the Swarm slot, such as `web.1`, from a container's labels, or "" if it is no task."""
    return (labels or {}).get(f"{LABEL}task.name", "").rpartition(".")[0]


def task_of(attrs: Attrs | None) -> Task | None:
    labels = (attrs["Config"].get("Labels") if attrs else None) or {}
    if not (slot := slot_of(labels)):
        return None
    return {"id": labels[f"{LABEL}task.id"], "service": labels[f"{LABEL}service.id"], "slot": slot}


def drop_replaced_tasks(listed: list[Json]) -> list[Json]:
    """Keeps the ordinary containers, and for each Swarm slot its running or else newest task."""
    by_slot = {
        slot_of(container["Labels"]) or container["Id"]: container
        for container in sorted(listed, key=lambda c: (c["State"] in ("running", "paused"), c["Created"]))
    }
    return list(by_slot.values())


def find(api: Any, name: str) -> Attrs | None:
    """Inspects a container. The name of a Swarm slot or of a replaced task means the current task."""
    attrs = containers.inspect(api, name)
    task = task_of(attrs)
    if attrs and (attrs["State"]["Running"] or not task):
        return attrs
    return _inspect_slot(api, task["slot"] if task else re.sub(r"\.[a-z0-9]{25}$", "", name)) or attrs


def _inspect_slot(api: Any, slot: str) -> Attrs | None:
    listed = drop_replaced_tasks(
        containers.list_containers(api, all=True, filters={"label": f"{LABEL}task.id"})
    )
    return next((containers.inspect(api, c["Id"]) for c in listed if slot_of(c["Labels"]) == slot), None)


def _list_slot_tasks(api: Any, task: Task) -> list[Json] | None:
    """Returns all tasks of the slot that Swarm remembers, or None on a worker, which can't list them."""
    import docker

    try:
        listed = api.tasks(filters={"service": task["service"]})
    except docker.errors.NotFound:
        return []
    except docker.errors.APIError:
        return None
    place = task["slot"].rpartition(".")[2]
    return [other for other in listed if str(other.get("Slot") or other.get("NodeID")) == place]


def why_not_replaced(api: Any, task: Task, *, graceful: bool = False) -> str:
    """Why Swarm would not replace the task after a crash, or after exit code 0; "" where it would or can't be asked."""
    tasks = _list_slot_tasks(api, task) or []
    spec: Json = next((other["Spec"] for other in tasks if other["ID"] == task["id"]), {})
    policy = spec.get("RestartPolicy") or {}
    condition, most = policy.get("Condition"), policy.get("MaxAttempts")
    ended = [
        t for t in tasks if t["Spec"] == spec and t["Status"]["State"] in ("failed", "complete", "rejected")
    ]
    if condition == "none" or (graceful and condition == "on-failure"):
        return f"Swarm would not replace {task['slot']}: its restart condition is {condition}. Set the condition to `any`."
    if most and not policy.get("Window") and len(ended) >= most:
        return f"Swarm would not replace {task['slot']}: it has used its restart attempts. Allow more."
    return ""


def check_running(api: Any, captured: Mapping[str, Any], task: Task, attrs: Attrs | None) -> ReadBack:
    """Verifies that the captured task or its replacement runs. `attrs` is the captured container."""
    slot, tasks = task["slot"], _list_slot_tasks(api, task)
    wanted = [other for other in tasks or [] if other["DesiredState"] in WANTED]
    if attrs and attrs["State"]["Running"] and (tasks is None or task["id"] in {t["ID"] for t in wanted}):
        return containers.check_running(captured, attrs)
    if tasks is None:
        return _check_local_replacement(api, task)
    if not tasks:
        return ReadBack(True, f"{slot} was removed from its Swarm service meanwhile")
    if not wanted:
        service = slot.rpartition(".")[0]
        return ReadBack(False, f"Swarm did not replace {slot}. Run: docker service update --force {service}")
    status: Json = next((t["Status"] for t in wanted if t["ID"] != task["id"]), {"State": "not created yet"})
    if status["State"] == "running":
        return ReadBack(True, f"Swarm replaced the task of {slot}, and the new one runs")
    why = f": {status['Err']}" if status.get("Err") else ""
    return ReadBack(False, f"the replacement of {slot} is {status['State']}{why}", returning=True)


def _check_local_replacement(api: Any, task: Task) -> ReadBack:
    """Checks whether the task's replacement runs on this host, which is all that a Swarm worker sees."""
    slot = task["slot"]
    if (now := _inspect_slot(api, slot)) and containers.is_up(now):
        return ReadBack(True, f"Swarm replaced the task of {slot}, and the new one runs")
    coming = bool(now and now["State"]["Status"] == "created")
    advice = f"On a manager, check: docker service ps {slot.rpartition('.')[0]}"
    return ReadBack(None, f"no replacement of {slot} runs on this Swarm worker. {advice}", returning=coming)
