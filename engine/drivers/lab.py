"""Nodes of a lab: their processes as those of this host, and each packet between them at the lab's switch."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine import state
from engine.drivers.local import followed_node, node_managers
from engine.drivers.local.node_pids import pids_of
from engine.drivers.process import Process
from engine.drivers.shared import restarts
from engine.errors import EngineError, Refused, Unreachable
from engine.host import processes
from engine.host.network import shaping
from engine.host.processes import Identity
from engine.host.restarting import respawn
from engine.lab import records, switch
from engine.lab.records import Record
from engine.lab.segment import CLIENTS
from engine.lab.spaces import space
from engine.parameters import param
from engine.runtime.installation import ENGINE
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Effect, ReadBack
from engine.target.disturbances import PacketDisturbance


@dataclass(frozen=True)
class Lab(Process):
    """A node of a local test cluster started by `lab up`. Set one way to find its process."""

    example: ClassVar = {"lab": "etcd", "port": 2379}
    finder: ClassVar = None

    lab: str = param("", help="Name of the test cluster.")
    at: str = param("", help="For a node without a port: its IP address in the cluster.")

    def __post_init__(self) -> None:
        if not self.lab:
            raise ValueError(f"set lab to the name of the node's lab, as shown by `{ENGINE} lab list`")
        super().__post_init__()

    def _record(self) -> Record:
        return records.named(state.root(), self.lab)

    def _why_not_node(self, node: Node, pid: int) -> str:
        """Returns why the address is no node of the lab or the process does not serve it, or ""."""
        record = self._record()
        seat = record.seat_at(node.host or self.at)
        if not seat or seat == CLIENTS:
            return f"{node.address or node.name} is not a node of the lab {self.lab}."
        return super()._why_not_node(node, pid)

    def _start(self, captured: Captured, how: respawn.Launch) -> Identity:
        """Starts the process in the namespaces of the node, not in those of the process that rolls back."""
        place = space(self._record(), captured["seat"])
        first = respawn.executable(how) or how["argv"][0]
        argv = place.command([*restarts.switch_user_prefix(how), first, *how["argv"][1:]])
        return super()._start(captured, {**how, "argv": list(argv), "program": "", "uid": None})

    def capture(self, node: Node) -> Captured:
        """Records the process and its place in the lab, which keeps the node's network when it exits."""
        return {**super().capture(node), "seat": self._seat(node), "network": 0}

    def _seat(self, node: Node) -> str:
        """Returns the name of the node's place in the lab's network. Raises Refused if it has none."""
        record = self._record()
        host = node.host or self.at
        if seat := record.seat_at(host):
            return seat
        raise Refused(f"{node.name} is not in the lab {self.lab}: {host} is not on {record.network}.")

    # Capabilities: packets, shaping

    def capture_packets(self, node: Node, peers: Sequence[Node]) -> Captured:
        """Records the switch and the places of the node and its peers. Raises Refused if one is outside the lab,
        Unreachable if the lab is down.
        """
        record, seat = self._record(), self._seat(node)
        if seat == CLIENTS:
            raise Refused(
                f"{node.name} is not a node of the lab: its address is reserved for clients that connect to the lab."
            )
        others = sorted({self._seat(peer) for peer in peers} - {seat})
        return {
            "switch": str(record.switch),
            "keeper": record.keeper,
            "node": seat,
            "peers": others,
            "seats": [name for name in record.seats if name != seat],
        }

    def with_coordinators(self, node: Node, captured: Captured) -> Captured:
        """Adds the lab's nodes that run this node's coordinator, such as etcd, to the peers to cut off."""
        record, pids = self._record(), pids_of(node)
        of_manager = node_managers.capture(pids)
        seats = {record.seat_at(split_address(address)[0]) for address in of_manager["coordinators"]}
        peers = sorted({*captured["peers"], *(seats & set(captured["seats"]))})
        return {
            **captured,
            **of_manager,
            "peers": peers,
            "followed": {node.name: followed_node.capture(node, pids)},
        }

    def disturb_packets(self, captured: Captured, mark: str, how: PacketDisturbance, until: float) -> None:
        what = how.copy()
        between, direction = what.pop("between", "peers"), what.pop("direction", "both")
        if (
            what.get("behind") == shaping.REORDER_DELAY
        ):  # the switch of an older release does not know the key
            del what["behind"]
        self._call_switch(
            captured,
            {
                "do": "disturb",
                "mark": mark,
                "node": captured["node"],
                "until": until,
                "how": what,
                "others": _affected_seats(captured, between),
                "direction": direction,
            },
        )

    def mechanism_for(self, how: PacketDisturbance) -> str:
        return "lab switch"

    def packet_effect(self, captured: Captured, mark: str, how: PacketDisturbance) -> Effect:
        answer = self._call_switch(captured, {"do": "read"})
        if mark not in answer["marks"]:
            return Effect(False)
        return Effect.counted(True, answer["hits"][mark], "packet") if "hits" in answer else Effect(None)

    def undisturb_packets(self, captured: Captured, mark: str) -> None:
        try:
            self._call_switch(captured, {"do": "clear", "mark": mark})
        except Unreachable:
            return  # the disturbance lives in the switch and died with it

    def undisturbed(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the lab's switch no longer applies the fault."""
        if processes.status(captured["keeper"]) == "gone":
            return ReadBack(True, f"the lab {self.lab} is gone, and its network with it")
        try:
            lanes = self._call_switch(captured, {"do": "read"})["marks"].get(mark, [])
        except Unreachable as error:
            return ReadBack(None, str(error))
        if lanes:
            return ReadBack(False, f"{len(lanes)} links between nodes of the lab still have the fault")
        return ReadBack(True, f"the fault is gone from the switch of the lab {self.lab}")

    def _call_switch(self, captured: Captured, message: switch.Order) -> switch.Answer:
        from pathlib import Path

        return switch.call(Path(captured["switch"]), message)


def _affected_seats(captured: Captured, between: str) -> list[str]:
    """Returns the lab members whose traffic with the node gets the fault: peers, clients or both."""
    if between == "peers":
        return list(captured["peers"])
    if between == "clients":
        return [name for name in captured["seats"] if name not in captured["peers"]]
    if between == "all":
        return list(captured["seats"])
    raise EngineError(f"Unknown value for `between`: {between!r}.")
