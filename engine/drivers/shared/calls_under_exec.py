"""Calls of a node that `exec` has started. They all pass its relay, so nothing is put in place for a fault."""

import socket
from collections.abc import Callable, Sequence
from contextlib import suppress

from engine import proxy
from engine.drivers.local.node_pids import pids_of
from engine.drivers.shared.calls_on_links import check_proxy_supports
from engine.errors import EngineError, Refused
from engine.host import processes, under_exec
from engine.host.network import networks
from engine.proxy import exec as relays
from engine.target import Node, split_address
from engine.target.capabilities import Captured
from engine.target.destination import Destination
from engine.target.disturbances import LinkDisturbance


class UnderExec:
    def capture(
        self, node: Node, pids: list[int], to: Destination, hows: Sequence[LinkDisturbance]
    ) -> Captured | None:
        if not (place := find_relay(pids)):
            return None
        check_proxy_supports(to, hows)
        if not any(map(_is_resolvable, to.addresses)):
            raise Refused(
                f"Can't inject faults into calls to {to.name}: its host is not known.", "Check its name."
            )
        relays.call(place["relay"]["pid"], {"do": "read"})
        return {**place, "addresses": list(to.addresses)}

    def begin(self, captured: Captured, mark: str) -> str:
        return ""

    def act(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        raise TypeError("The relay of `exec` does not use a helper process.")

    def order(self, node: Node, captured: Captured, mark: str, order: proxy.Order) -> list[proxy.Answer]:
        place = captured
        if "gone" in map(processes.status, (captured["relay"], captured["process"])):
            with suppress(EngineError):  # a node that is down makes no calls
                place = find_relay(pids_of(node)) or captured
        relay, pid = place["relay"]["pid"], place["process"]["pid"]
        if processes.status(place["relay"]) == "gone":
            raise proxy.Gone(f"{node.name} no longer runs under exec.", "Start it again.")
        return [relays.call(relay, {**order, "to": captured["addresses"], "pid": 0 if pid == relay else pid})]

    def end(self, captured: Captured, mark: str) -> None:
        return

    def left(self, captured: Captured, mark: str) -> str:
        return ""


def find_relay(pids: list[int]) -> Captured | None:
    """Returns the `exec` relay of these processes and the process whose calls to match, or None."""
    if networks.is_in_other_network(pids[0]) or not (relay := under_exec.relay_of(pids[0])):
        return None
    return {
        "relay": processes.identity(relay),
        "process": processes.identity(relay if relay in pids else pids[0]),
    }


def _is_resolvable(address: str) -> bool:
    try:
        return bool(socket.getaddrinfo(*split_address(address), type=socket.SOCK_STREAM))
    except (OSError, UnicodeError):
        return False
