"""The addresses that running pods call, as the agents of their Kubernetes nodes or this host see them."""

import sys
from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor

from engine.drivers import Message, answer_timeout
from engine.drivers.kubernetes import answers as kubernetes_answers
from engine.drivers.kubernetes import containers
from engine.errors import EngineError
from engine.host.sockets import container_calls
from engine.wire import agent

MAX_PARALLEL = 32  # agents that are asked at once


def calls_by_pod(
    running: Sequence[kubernetes_answers.Object], agents: Collection[str]
) -> dict[str, list[str]]:
    """Returns the addresses that each pod calls, by its uid. Only the application's container counts, since a mesh's
    proxy calls its control plane.
    """
    ids: dict[str, dict[str, str]] = {}  # by agent, or "" for this host: the uid of the pod of each container
    for pod in running:
        if id := containers.running_id(pod, containers.target_container(pod)):
            machine = pod["spec"].get("nodeName", "")
            ids.setdefault(machine if machine in agents else "", {})[id] = pod["metadata"]["uid"]
    with ThreadPoolExecutor(MAX_PARALLEL) as pool:
        answers = list(pool.map(_calls_on_machine, ids, map(list, ids.values())))
    return {
        uids[id]: calls
        for uids, answer in zip(ids.values(), answers, strict=True)
        for id, calls in answer.items()
        if id in uids
    }


def _calls_on_machine(machine: str, ids: list[str]) -> dict[str, list[str]]:
    if not machine:
        return container_calls.calls(ids) if sys.platform == "linux" else {}
    message: Message = {"do": "calls", "containers": ids}
    try:
        return dict(agent.post(machine, message, answer_timeout(message)).get("calls", {}))
    except EngineError:  # the variables still tell
        return {}
