"""Commands of MongoDB itself, to the members of a replica set."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import ClassVar, TypeVar

from engine.drivers import Driver
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.stores.mongodb.protocol import UNAUTHORIZED, Hello, ServerError
from engine.stores.mongodb.protocol import Mongodb as Client
from engine.target import Node, split_address
from engine.target.capabilities import Captured, ReadBack, Server
from engine.target.connected import Connected
from engine.wire import WireError

T = TypeVar("T")
TIMEOUT = 5.0  # seconds for a member to answer
CATCH_UP = 10  # seconds that a primary waits for a secondary to catch up, as by default
FROZEN = 60  # seconds for which a former primary can't be elected, unless the rollback comes earlier
ELECTION_TIMEOUT = 30.0  # seconds for another member to become the primary
POLL_INTERVAL = 0.1  # seconds
UNFREEZE = {"replSetFreeze": 0}


class _Rejected(EngineError):
    def __init__(self, address: str, error: ServerError) -> None:
        super().__init__(f"{address} says: {str(error).rstrip('.')}.")
        self.code = error.code


@dataclass(frozen=True)
class _Members(Connected):
    """Its methods raise Unreachable, or EngineError with the server's own words."""

    def hello(self, address: str) -> Hello:
        return self._run_with_client(address, Client.hello, TIMEOUT)

    def ask(self, address: str, command: Json, timeout: float = TIMEOUT) -> Json:
        return self._run_with_client(address, lambda client: client.ask(command), timeout)

    def _run_with_client(self, address: str, act: Callable[[Client], Awaitable[T]], timeout: float) -> T:
        async def once() -> T:
            with Client(*split_address(address), self.connection) as client:
                return await asyncio.wait_for(act(client), timeout)

        try:
            return asyncio.run(once())
        except ServerError as error:
            raise _Rejected(address, error) from None
        except (WireError, TimeoutError) as error:
            why = str(error) or "no answer in time"
            raise Unreachable(f"{address} is not responding: {why}.", "Start it and try again.") from None

    def step_up(self, address: str) -> None:
        """Makes the member call elections until it wins one. It loses while it is behind the others."""
        end, why = time.monotonic() + ELECTION_TIMEOUT, ""
        while self.hello(address).role != "primary":
            if time.monotonic() > end:
                raise EngineError(
                    f"{address} did not become the primary within {ELECTION_TIMEOUT:.0f} s.", why
                )
            try:
                self.ask(address, {"replSetStepUp": 1}, ELECTION_TIMEOUT)
            except _Rejected as error:
                why = str(error)
            time.sleep(POLL_INTERVAL)  # a winner first catches up, and tells nobody when it is done


@dataclass(frozen=True)
class Mongodb(Driver):
    """Step-down of the primary of a MongoDB replica set. Included with services of type mongodb."""

    chosen: ClassVar[bool] = False
    kinds: ClassVar[tuple[str, ...]] = ("mongodb",)

    def identify(self, node: Node) -> Server:
        """Identifies the member by its name in the replica set. Raises Refused outside of one."""
        hello = _Members(node.connection).hello(node.own_address)
        if not hello.replica_set:
            raise Refused(f"{node.name} is a {hello.role}, which names no primary.", "Choose a replica set.")
        return Server(hello.me, hello.me, math.inf, hello.writable)

    def capture_lead(self, node: Node, to: str, back: bool) -> Captured:
        """Records the primary and the candidates. Raises Refused if a step-down is impossible or not allowed."""
        members, address = _Members(node.connection), node.own_address
        hello = members.hello(address)
        if hello.role in ("standalone", "mongos"):
            raise Refused(f"{node.name} is a {hello.role}.", "Choose the primary of a replica set.")
        if hello.role != "primary":
            raise Refused(f"{node.name} is not the leader: {hello.why_not_writable}.", "Choose the leader.")
        others = [member for member in hello.electable if member != hello.me]
        if not others:
            raise Refused(
                f"{node.name} has no other member that can become the primary.",
                "Give another member a priority above 0.",
            )
        if to and to not in others:
            raise Refused(
                f"{to} is not a member that can become the primary.", f"Choose from: {join(others)}."
            )
        if to and not _is_reachable_as(members, to):
            raise Refused(f"{to} can't be reached by that name from this host.", "Leave out `to`.")
        try:
            members.ask(address, UNFREEZE)  # changes nothing on a primary, and needs the right of a step-down
        except _Rejected as error:
            if error.code == UNAUTHORIZED:
                raise Refused(
                    f"The MongoDB user lacks the privilege to make {node.name} step down.",
                    "Grant it the role clusterManager.",
                ) from None
        return {"address": address, "me": hello.me, "to": to, "others": others, **members.captured}

    def hand_over(self, captured: Captured) -> str:
        """Makes the primary step down, or has `to` call an election, and returns the new primary's name."""
        members, end = _Members.of(captured), time.monotonic() + ELECTION_TIMEOUT
        if captured["to"]:
            members.step_up(captured["to"])
            return str(captured["to"])
        step_down = {"replSetStepDown": FROZEN, "secondaryCatchUpPeriodSecs": CATCH_UP}
        members.ask(captured["address"], step_down, CATCH_UP + TIMEOUT)
        while not (successor := self.successor(captured)):
            if time.monotonic() > end:
                raise EngineError(f"No member became the primary within {ELECTION_TIMEOUT:.0f} s.")
            time.sleep(POLL_INTERVAL)  # it learns of its successor by heartbeats
        return successor

    def successor(self, captured: Captured) -> str:
        primary = _primary(captured)
        return "" if primary == captured["me"] else primary

    def settle(self, captured: Captured) -> None:
        """Unfreezes the former primary, so that it can be elected again. A restart does that too."""
        members = _Members.of(captured)
        with suppress(Unreachable):
            if members.hello(captured["address"]).role == "secondary":
                members.ask(captured["address"], UNFREEZE)

    def hand_back(self, captured: Captured) -> None:
        _Members.of(captured).step_up(captured["address"])

    def led(self, captured: Captured) -> ReadBack:
        """Verifies that the replica set has a primary."""
        primary = _primary(captured)
        return ReadBack(bool(primary), f"{primary} is the primary" if primary else "there is no primary")


def _is_reachable_as(members: _Members, name: str) -> bool:
    try:
        return members.hello(name).me == name
    except EngineError:
        return False


def _primary(captured: Captured) -> str:
    """Returns the primary's name, or "". Asks the former primary, or another member if that is down."""
    members = _Members.of(captured)
    try:
        return members.hello(captured["address"]).primary
    except Unreachable:
        for name in captured["others"]:
            if _is_reachable_as(members, name):
                return members.hello(name).primary
        raise
