"""Closes the links of a demo that was killed. The link proxy outlives the supervisor, and would keep them open."""

from contextlib import suppress
from pathlib import Path

from apps.dashboard.demo import progress
from engine import proxy
from engine.errors import EngineError


def close_demo_links(state: Path) -> None:
    of_demo = set()
    for service in progress.last_services(state):
        for node in service["nodes"]:
            of_demo.add(f"{node['address']} -> {node.get('upstream')}")
            of_demo.update(node.get("driver", {}).get("linked", {}).get("doors", ()))
    if not of_demo:
        return
    with suppress(EngineError):  # no proxy is running
        for listen, upstream in proxy.call(state, {"do": "hello"})["links"].items():
            if f"{listen} -> {upstream}" in of_demo:
                proxy.call(state, {"do": "close", "listen": listen})
