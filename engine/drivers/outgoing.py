"""The calls that a node makes to one destination, and the way by which faults reach them."""

import os
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar, Protocol

from engine import proxy
from engine.drivers import Driver, control, driver_for
from engine.drivers.local.calls_in_kernel import InKernel, why_no_kernel
from engine.drivers.local.node_pids import callers_of, pids_of
from engine.drivers.shared.calls_on_links import OnLinks
from engine.drivers.shared.calls_under_exec import UnderExec, find_relay
from engine.errors import EngineError, Fix, Refused, Unreachable
from engine.formats.json_object import Json
from engine.host.network import networks, nft, packet_queue, seccomp
from engine.host.process_tracking import host_snapshot
from engine.proxy import exec as relays
from engine.proxy import trust
from engine.runtime.installation import ENGINE, exec_prefix
from engine.target import Node
from engine.target.capabilities import Calls, Captured, Effect, ReadBack
from engine.target.destination import Destination
from engine.target.disturbances import LINK_PROXY, PACKET_QUEUE, LinkDisturbance


class Way(Protocol):
    """Brings orders of `engine.proxy` to where the calls pass. `mark` is the id of the undo record."""

    def capture(
        self, node: Node, pids: list[int], to: Destination, hows: Sequence[LinkDisturbance]
    ) -> Captured | None:
        """Records how to reach the calls, or returns None if they don't pass this way. May raise Refused."""

    def begin(self, captured: Captured, mark: str) -> str:
        """Sets up the interception of the calls. Returns a note on side effects for the node, or ""."""

    def act(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Intercepts the calls while `alive()`. It runs in the actor, if `begin` starts one."""

    def order(self, node: Node, captured: Captured, mark: str, order: proxy.Order) -> list[proxy.Answer]:
        """Sends an order to each place where the calls pass, and returns the answers. Raises as `proxy.call`."""

    def end(self, captured: Captured, mark: str) -> None:
        """Removes what `begin` has put in place. Idempotent."""

    def left(self, captured: Captured, mark: str) -> str:
        """Describes what `end` has failed to remove, or returns ""."""


# In the order in which they are tried
WAYS: dict[str, Way] = {"exec": UnderExec(), "link": OnLinks(), "kernel": InKernel()}


@dataclass(frozen=True)
class Outgoing(Driver):
    """Faults on the calls that a node makes. Included with nodes whose process runs on this host."""

    chosen: ClassVar[bool] = False
    shows_effect: ClassVar[bool] = True
    beside: ClassVar[tuple[str, ...]] = ("process", "systemd", "docker", "lab", "linked", "pod")

    def why_not_inject(self, node: Node) -> str:
        own = control(node)
        return own.why_not_inject(node) if own else "The node has no driver."

    def victim(self, node: Node) -> str:
        own = control(node)
        return f"the calls of {what}" if own and (what := own.victim(node)) else ""

    def capture_calls(self, node: Node, to: Destination, hows: Sequence[LinkDisturbance]) -> Captured:
        """Records the first way that reaches the calls. Raises Refused without one, Unreachable if the node is down."""
        pids = callers_of(node, to.addresses)
        for name, way in WAYS.items():
            if (captured := way.capture(node, pids, to, hows)) is not None:
                return {**captured, "way": name, "name": node.name, "to": to.name}
        problem = f"Can't reach the calls from {node.name} to {to.name}"
        takes_exec = node.control in ("process", "systemd", "linked") and not networks.is_in_other_network(
            pids[0]
        )
        needs_kernel = any(how.keys() & {"answer", "fail_lookups", "duplicate", "reorder"} for how in hows)
        lacks_only_package = (
            not networks.why_not_change() and nft.why_not_available()
        )  # that needs no restart
        if takes_exec and not (needs_kernel or lacks_only_package) and not seccomp.why_not_available():
            raise Refused(
                f"{problem}{' without root' if os.geteuid() else ''}.",
                f"Restart {node.name} with `{ENGINE} exec --` in front of its command.",
                fix=Fix("exec", exec_prefix(), to=to.name),
            )
        of_host = packet_queue.refusal() or Refused("")
        raise Refused(f"{problem}. {of_host.message}", of_host.remedy, fix=of_host.fix)

    def ways_here(self) -> dict[str, str]:
        """Maps each class of nodes to why this host can't reach their calls, or to "" if it can."""
        return {
            "Any process, unit, container or pod, unchanged": why_no_kernel(),
            f"Processes that `{ENGINE} exec -- COMMAND` has started": seccomp.why_not_available(),
            "Processes that call a node with an upstream address": "",
        }

    def begin_calls(self, captured: Captured, mark: str) -> str:
        return WAYS[captured["way"]].begin(captured, mark)

    def carry_calls(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        WAYS[captured["way"]].act(node, captured, alive)

    def disturb_calls(
        self, node: Node, captured: Captured, mark: str, how: LinkDisturbance, until: float
    ) -> None:
        _send_order(node, captured, mark, {"do": "disturb", "how": how, "until": until})

    def calls_effect(self, node: Node, captured: Captured, mark: str) -> Effect:
        try:
            answers = _send_order(node, captured, mark, {"do": "read", "count": True})
        except proxy.Gone:  # the kernel's actor ends with its rules, but a relay ends with its node
            return Effect(False, interrupted=captured["way"] == "kernel")
        except EngineError as error:
            return Effect(None if isinstance(error, Unreachable) else False)
        figures: Counter[str] = Counter()
        for answer in answers:
            figures.update(answer.get("figures", {}).get(mark, {}))
        captured["figures"] = dict(figures)
        effects = [proxy.effect(answer, mark) for answer in answers]
        total, unread = Effect.total(effects), next((each for each in effects if each.unread), None)
        if unread and not (total and total.hits):
            return unread
        return total or next((each for each in effects if each.text), Effect(False))

    def calls_mechanism(self, captured: Captured, how: LinkDisturbance) -> str:
        if captured["way"] != "kernel":
            return "chaosboard exec" if captured["way"] == "exec" else LINK_PROXY
        from engine.proxy.outgoing.packets import needs_proxy  # only Linux can import it

        return LINK_PROXY if needs_proxy(how) else PACKET_QUEUE

    def why_not_decrypted(self, node: Node, to: Destination) -> str:
        """Returns how to let faults read the node's HTTPS calls, or "" if they can. Raises Unreachable."""
        host = next((a for a in to.addresses if not a[0].isdecimal()), to.addresses[0]).removesuffix(":443")
        if place := find_relay(callers_of(node, to.addresses)):
            trusted = relays.call(place["relay"]["pid"], {"do": "read", "trust": True}).get("trusted", [])
        else:
            trusted = grant.current if (grant := trust.stored_grant()) else []
        if trust.covers(trusted, to.addresses):
            return ""
        if place or node.control in ("process", "systemd", "linked"):
            return f"Restart {node.name} with `{ENGINE} exec --trust {host} --` in front of its command."
        return f"Run `{ENGINE} trust {host}`, and restart {node.name} with the variables that it prints."

    def measure_calls(self, node: Node, captured: Captured, mark: str) -> list[Json]:
        answers = _send_order(node, captured, mark, {"do": "read", "calls": True})
        return [dict(calls) for answer in answers if isinstance(calls := answer.get("calls"), dict)]

    def trace_calls(self, node: Node, captured: Captured, mark: str, order: Json) -> list[Json]:
        """Passes a `TraceOrder` to the fault `mark`. Returns the exchanges that it asks for."""
        answers = _send_order(node, captured, mark, {"do": "read", "trace": order})
        return [dict(exchange) for answer in answers for exchange in answer.get("exchanges", ())]

    def end_calls(self, node: Node, captured: Captured, mark: str) -> None:
        with suppress(EngineError):  # `calls_ended` tells what is left
            _send_order(node, captured, mark, {"do": "clear"})
        WAYS[captured["way"]].end(captured, mark)

    def calls_ended(self, node: Node, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the fault no longer affects the node's calls."""
        calls = f"calls from {captured['name']} to {captured['to']}"
        if left := WAYS[captured["way"]].left(captured, mark):
            return ReadBack(False, f"{calls} still pass {left}")
        try:
            answers = _send_order(node, captured, mark, {"do": "read"})
        except proxy.Gone:
            answers = []
        except Unreachable as error:
            return ReadBack(None, str(error))
        if any(mark in answer["marks"] for answer in answers):
            return ReadBack(False, f"{calls} still have the fault")
        return ReadBack(True, f"{calls} are undisturbed")


@host_snapshot.once
def way_of(node: Node) -> str:
    """Returns how faults would intercept the node's outgoing calls: "exec", "kernel" or "link".

    It is "remote" for a node on another host, "down" if it isn't running, and "" if no driver can.
    """
    try:
        if not isinstance(driver_for(node, Calls)[1], Outgoing):
            return "remote"
    except EngineError:
        return ""
    try:
        if find_relay(pids_of(node)):
            return "exec"
    except EngineError:
        return "down"
    return "link" if why_no_kernel() else "kernel"


def _send_order(node: Node, captured: Captured, mark: str, order: proxy.Order) -> list[proxy.Answer]:
    return WAYS[captured["way"]].order(node, captured, mark, {**order, "mark": mark})
