import random
import threading
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from engine.drivers import driver_for
from engine.errors import Refused
from engine.faults import DataWarning, Fault, FaultTrait, NodeFault, Part, Selection, Wording
from engine.faults.shared import failover_proof
from engine.formats.json_object import Json
from engine.formats.text import join, limit
from engine.host.commands import CommandLine, Running, describe_exit, variables_of
from engine.parameters import param
from engine.runtime.clock import now_ns
from engine.secrets import show_command
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, Identify, ReadBack
from engine.target.connected import Connected

MAX_QUOTE = 200  # characters of the output of a command that has failed


class _Attempt:
    """A command that this process has started. It ends with this process, so no undo record needs it."""

    def __init__(self, running: Running, within: float, addresses: Sequence[Node]) -> None:
        self.running, self.addresses = running, addresses
        self.change = failover_proof.Change(False, "")
        self.is_overdue = False
        self._timer = threading.Timer(within, self._end_if_running)
        self._timer.daemon = True
        self._timer.start()

    def _end_if_running(self) -> None:
        """Ends an overdue command. If it has exited, its background work may go on until the fault ends."""
        if self.running.status() is None:
            self.is_overdue = True
            self.running.close()

    def end(self) -> None:
        self._timer.cancel()
        self._timer.join()
        self.running.close()


_attempts: dict[str, _Attempt] = {}  # by the mark of the injection


@dataclass(frozen=True, kw_only=True)
class FailoverCommand(CommandLine, Fault):
    """Run your command that fails a managed store over, and wait until another server takes the writes.

    The command runs on chaosboard's host, and needs no driver and no rollback. It may return before the failover begins.
    The run is inconclusive unless the command succeeds and the server changes before the fault ends.
    """

    title = "Failover command"
    wording = Wording(of_nodes="failed over", is_sudden=True)
    traits = FaultTrait.FAILS_OVER | FaultTrait.MAY_END_NODE
    data_warning = DataWarning("fails over", "All clients must reconnect.", "runs your command")

    nodes: list[str] = param(
        ["leader"], unit="names", help="Enter `leader`, or the name of the node that is the leader now."
    )
    within: float = param(300.0, unit="duration", help="Time limit of the command.", least=0.1, most=3600)

    breaks: ClassVar[Part] = "Cluster"
    needs: ClassVar[type] = Identify
    measures: ClassVar[str] = "whether another server takes the writes"
    sample_interval: ClassVar[float] = 0.25
    private_parameters: ClassVar[tuple[str, ...]] = ("command", "cwd", "env")
    example: ClassVar[Json] = {"command": "aws rds failover-db-cluster --db-cluster-identifier shop"}

    def line(self, nodes: Sequence[str]) -> str:
        return f"fail over {join(nodes)} with {self.program}"

    def at_once(self, nodes: int) -> int:
        return min(nodes, 1)

    def rehearse(self, target: Target) -> None:
        if why := self.why_not_start():
            raise Refused(why)
        failover_proof.capture(driver_for(target.nodes[0], Identify)[1], _addresses(target))  # type: ignore[arg-type]  # it offers that

    def plan_notes(self, target: Target) -> list[str]:
        return [f"Runs “{show_command(self.command)}” on chaosboard's host."]

    def aim(
        self, target: Target, leader: str | None, dice: random.Random, busy: Collection[str] = ()
    ) -> Selection:
        """Selects one node, without its driver, so that no rollback restarts a stopped former leader."""
        selection = super().aim(target, leader, dice, busy)
        node = replace(selection.pieces[0].node, control="", control_params={})
        return replace(selection, pieces=(NodeFault(node, self, _addresses(target)),), down=(node.name,))

    def capture_among(self, driver: Identify, node: Node, peers: Sequence[Node]) -> Captured:
        peers = peers or [node]
        addresses = [{"name": peer.name, "address": peer.own_address} for peer in peers]
        return failover_proof.capture(driver, peers) | {
            "addresses": addresses,
            **Connected(peers[0].connection).captured,
        }

    def inject(self, driver: Identify, node: Node, captured: Captured, mark: str, until: float) -> None:
        connection = Connected.of(captured).connection
        addresses = [Node(**each, kind=node.kind, connection=connection) for each in captured["addresses"]]
        running = self.start(variables_of(addresses[0] if len(addresses) == 1 else node))
        _attempts[mark] = _Attempt(running, self.within, addresses)

    def effect(self, driver: Identify, node: Node, captured: Captured, mark: str) -> Effect:
        if not (attempt := _attempts.get(mark)):
            return Effect(False)
        if not attempt.change.has_happened:
            attempt.change = failover_proof.change_since(driver, attempt.addresses, captured)
            if attempt.change.has_happened:
                captured["observed"] = {"changed_ns": now_ns(), "proof": attempt.change.text}
        status = attempt.running.status()
        if attempt.is_overdue:
            why = f"{self.program} did not return within {limit(self.within, 'duration')}"
        elif status:
            last = next(filter(None, reversed(attempt.running.lines())), "").strip()[:MAX_QUOTE]
            why = f"{self.program} ended with {describe_exit(status)}{last and f': `{last}`'}"
        elif status is None:
            return Effect(True, f"{self.program} had not returned yet", enough=False)
        else:
            return Effect(True, f"{self.program} {attempt.change.text}", attempt.change.has_happened)
        return Effect(True, why, enough=False, ended=True)

    def is_tested(self, lasted: float, planned: float) -> bool:
        """Accepts any duration, since the change of the server is the test."""
        return lasted > 0

    def heal(self, driver: Identify, node: Node, captured: Captured, mark: str) -> None:
        if attempt := _attempts.pop(mark, None):
            attempt.end()

    def read_back(self, driver: Identify, node: Node, captured: Captured, mark: str) -> ReadBack:
        return ReadBack(True, "a failover needs no rollback")


def _addresses(service: Target) -> tuple[Node, ...]:
    """Returns the entry address, or else all nodes that have an address."""
    return tuple(node for node in service.for_clients().nodes if not node.absent)
