"""Waits for each replica to catch up, and reads it. These reads are not part of the history."""

import asyncio
import time
from collections import Counter
from collections.abc import Awaitable, Callable
from functools import partial

from engine.clients import Behind, Dataset, Failed, Gone, Session, Unknown, Unsupported, first_line
from engine.run.watchers.replicas.comparison import Contents, Difference, Ledger, ReplicaState, contents_of
from engine.runtime.clock import now_ns

CATCH_UP_TIMEOUT = 30.0  # seconds for a replica that reports that it is behind
REACH_TIMEOUT = 3.0  # seconds for an answer about roles or progress, and as many for further attempts
TOTAL_TIMEOUT = 60.0  # seconds, including the reads
HURRIED_TIMEOUT = 1.0  # seconds that remain after an abort
CONFIRM_DELAY = 0.5  # seconds before the second read of a replica that differs
DELAY_SUSPECTED = 3  # attempts after which a replica is asked whether it is late on purpose
USUAL_LAG = 2.0  # seconds in which a healthy replica applies the last writes
FIRST_RETRY, LAST_RETRY = 0.05, 0.5  # seconds between two attempts


class _StillChanging(Behind):
    """The leader's own data has changed during the comparison, which says nothing about the replica."""


class ReplicaCheck:
    """One comparison of all replicas. `hurry` is set when the run is aborted or halted."""

    def __init__(self, dataset: Dataset, ledger: Ledger, hurry: asyncio.Event, nodes: list[str]) -> None:
        self.dataset = dataset
        self.ledger = ledger
        self.hurry = hurry
        self._reads = ledger.reads()
        self._final: Contents = {}
        self._expected: dict[
            str, Contents
        ] = {}  # by node: the leader's data from before that node's catch-up
        self._holders = nodes  # until the client has named them
        self._states: dict[str, ReplicaState] = {}
        self._early_copies: dict[str, Contents] | None = None
        self._times_behind = Counter[str]()
        self._last_behind: dict[str, int] = {}  # monotonic ns
        self._is_over = False

    async def read_before_drain(self) -> None:
        """Reads the replicas of a queue now, because its final read empties them too."""
        copies = self._early_copies = {}

        async def keep_copy(node: str) -> None:
            async with await self._open_replica(node) as session:
                copies[node] = await self._read_replica(session)

        await self._visit_in_time(keep_copy)

    async def compare(self, leader: Contents) -> list[ReplicaState]:
        """Returns the state of each replica. `leader` has the answers to the workload's final calls, if any."""
        self._final = leader
        if self._early_copies is None:
            await self._visit_in_time(self._compare)
        else:
            for node, copy in self._early_copies.items():
                self._record_difference(node, self.ledger.difference(leader, copy))
        why = "the run was stopped first" if self.hurry.is_set() else f"not read within {TOTAL_TIMEOUT:g} s"
        for node in set(self._holders) - self._states.keys():
            self._set_state(node, "unread", why)
        return [self._states[node] for node in self._holders]

    async def _visit_in_time(self, visit: Callable[[str], Awaitable[None]]) -> None:
        work = asyncio.create_task(self._visit_holders(visit))
        hurried = asyncio.create_task(self.hurry.wait())
        await asyncio.wait([work, hurried], timeout=TOTAL_TIMEOUT, return_when=asyncio.FIRST_COMPLETED)
        await asyncio.wait([work], timeout=HURRIED_TIMEOUT)
        self._is_over = True  # a session may turn the cancellation into an ordinary failure
        work.cancel()
        hurried.cancel()

    async def _visit_holders(self, visit: Callable[[str], Awaitable[None]]) -> None:
        if await self._retry(self._find_holders, self._holders):
            self._states.clear()
            await asyncio.gather(*(self._retry(partial(visit, node), [node]) for node in self._holders))

    async def _find_holders(self) -> None:
        async with asyncio.timeout(REACH_TIMEOUT):
            holders = await self.dataset.holders()
        self._holders = holders if len(holders) > 1 and self._reads else []

    async def _retry(self, attempt: Callable[[], Awaitable[None]], nodes: list[str]) -> bool:
        """Repeats `attempt` while that may help, and returns whether it succeeded. A failure sets the state of `nodes`."""
        began, delay = time.monotonic(), FIRST_RETRY
        failing_since = None
        while True:
            try:
                await attempt()
                return True
            except Unsupported as error:
                state, why, end = "unsupported", str(error), began
            except Behind as error:
                failing_since = None
                state = "unread" if isinstance(error, _StillChanging) else "behind"
                why, end = str(error), began + CATCH_UP_TIMEOUT
                if state == "behind" and time.monotonic() > began + USUAL_LAG:
                    self._last_behind |= dict.fromkeys(nodes, now_ns())
            except (Failed, Unknown, TimeoutError) as error:
                failing_since = failing_since or time.monotonic()
                state, why, end = "unread", str(error) or "no answer in time", failing_since + REACH_TIMEOUT
            except (
                Exception
            ) as error:  # a damaged copy may hold anything, and the test data must still be removed
                state, why, end = "unread", f"unexpected answer: {first_line(error)}", began
            if self._is_over:
                return False
            for node in nodes:
                self._set_state(node, state, why)
            if self.hurry.is_set() or time.monotonic() >= end:
                return False
            await asyncio.sleep(delay)
            delay = min(2 * delay, LAST_RETRY)

    async def _compare(self, node: str) -> None:
        """Compares one replica with the leader. A difference counts only if the leader's data stayed the same."""
        if node not in self._expected:
            self._expected[node] = self._final or await self._read_leader()
        leader = self._expected[node]
        async with await self._open_replica(node) as session:
            difference = self.ledger.difference(leader, await self._read_replica(session))
            if difference:
                await asyncio.sleep(CONFIRM_DELAY)
                difference = self.ledger.difference(leader, await self._read_replica(session))
        if difference:
            self._expected[node] = await self._read_leader()
            if self.ledger.difference(leader, self._expected[node]):
                raise _StillChanging("the leader's data was still changing")
        self._record_difference(node, difference)

    async def _open_replica(self, node: str) -> Session:
        try:
            async with asyncio.timeout(REACH_TIMEOUT):
                return await self.dataset.replica(node)
        except Behind:
            self._times_behind[node] += 1
            if self._times_behind[node] == DELAY_SUSPECTED:
                await self._refuse_delayed(node)
            raise

    async def _refuse_delayed(self, node: str) -> None:
        """Raises Unsupported for a replica that is late on purpose, so that it is not waited for."""
        from engine.inspection import follower_kinds  # not above: most runs have no replica that is behind

        if (follower := await follower_kinds.ask(self.dataset.target.node(node))).delay:
            raise Unsupported(f"it {follower.lateness}")

    async def _read_leader(self) -> Contents:
        async with self.dataset.session(next(self.dataset.attempts), last=True) as session:
            return await self._read_contents(session)

    async def _read_replica(self, session: Session) -> Contents:
        try:
            return await self._read_contents(session)
        except Gone:
            return {}

    async def _read_contents(self, session: Session) -> Contents:
        contents: Contents = {}
        for call in self._reads:
            contents |= contents_of(call, (await session.call(call)).value)
        return contents

    def _record_difference(self, node: str, difference: Difference | None) -> None:
        if difference:
            self._set_state(node, "differs", difference.why, difference.missing)
        else:
            self._set_state(node, "same", "")
        if node in self._last_behind:
            self._states[node]["caught_up_ns"] = self._last_behind[node]

    def _set_state(self, node: str, state: str, why: str, missing: int = 0) -> None:
        self._states[node] = {"node": node, "state": state, "missing": missing, "why": why}
