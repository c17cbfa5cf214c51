"""The clients of the load process. Each makes one call at a time, and records it in ops.bin."""

import asyncio
from collections import deque
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple, Protocol

from engine.clients import Dataset, Session
from engine.history.arrow_writer import Writer as History
from engine.records.calls import LOCK_REFUSALS, Answer, Call
from engine.records.samples import KEPT, WRITE, Outcome, Writer
from engine.run.child_processes.test_clients import ApplicationClients, WithoutTimeout
from engine.runtime.clock import NS, now_ns
from engine.target import Target
from engine.workloads import Workload


class Done(NamedTuple):
    """An operation that ended, at a time in monotonic ns."""

    outcome: Outcome
    error: str
    ended: int
    answer: Any
    timed_out: bool


class Load(Protocol):
    """What the clients of a run share: see `LoadGenerator`."""

    workload: Workload
    dataset: Dataset
    service: Target
    history: History
    application: ApplicationClients | None
    calls: Iterator[Call]
    nodes: dict[str, int]
    ops: Writer
    moves: int
    last_moves: dict[str, int]
    stopping: bool

    @property
    def clients(self) -> Sequence["LoadClient"]: ...

    async def operate(
        self, session: Session, process: int, call: Call, timeout: float | None, scheduled: int
    ) -> Done: ...


class LoadClient:
    """One client. Calls that are due while it is busy wait, and their latencies count from when they were due."""

    mark = 0  # added to its number in ops.bin
    stays_while_answered = False  # it keeps a session that works, although other nodes have moved

    def __init__(self, load: Load, number: int) -> None:
        self.load = load
        self.number = number
        self.process = number  # in the history
        self.due: deque[tuple[int, Call | None]] = deque()  # without a call, it takes the workload's next
        self.wake = asyncio.Event()

    def open(self) -> Session:
        return self.load.dataset.session(self.number)

    def stop(self) -> None:
        self.wake.set()

    async def work(self) -> None:
        """Makes each call that is due and records it, until the load stops. It reconnects when nodes have moved."""
        load = self.load
        session, moves = self.open(), load.moves
        script, answer = load.workload.script(self.number), None
        while not load.stopping:
            if not self.due:
                self.wake.clear()
                await self.wake.wait()
                continue
            # Containers can swap addresses, so a connection to a node that has moved may end at another one.
            may_stay = self.stays_while_answered and answer and load.last_moves.get(session.asked, 0) <= moves
            if moves != load.moves and not may_stay:
                await session.close()
                moves, session = load.moves, self.open()
            scheduled, call = self.due.popleft()
            if (call := call or (script.send(answer) if script else next(load.calls))) is None:
                continue
            done = await self.call_in_time(session, call, scheduled)
            answer = Answer(done.answer) if done.outcome is Outcome.OK else None
            if done.error in LOCK_REFUSALS:  # for availability, a busy lock is a good answer
                done = done._replace(outcome=Outcome.OK, error="")
            client = self.number | self.mark | (WRITE if load.workload.is_write(call) else 0)
            shown = Outcome.FAIL if done.outcome is Outcome.INFO and not done.timed_out else done.outcome
            node = load.nodes.get(session.asked, 0)
            load.ops.add(scheduled, done.ended - scheduled, node, client, shown, done.error)
        await session.close()

    async def call_in_time(self, session: Session, call: Call, scheduled: int) -> Done:
        return await self.call(session, call, self.load.workload.timeout, scheduled)

    async def call(self, session: Session, call: Call, timeout: float | None, scheduled: int) -> Done:
        done = await self.load.operate(session, self.process, call, timeout, scheduled)
        if done.outcome is Outcome.INFO:  # the operation may still happen: this process never acts again
            self.process += len(self.load.clients)
        return done


class ReconnectingClient(LoadClient):
    """A test client that connects anew about once a second, and gives up after the workload's timeout."""

    stays_while_answered = True

    def open(self) -> Session:
        assert self.load.application
        return self.connect(self.load.application)

    def connect(self, application: ApplicationClients) -> Session:
        return application.reconnecting_session(self.load.workload.timeout)


class PatientClient(ReconnectingClient):
    """This client waits for a connection as long as its library, which may pass over a silent node only after a while."""

    _session: WithoutTimeout | None = None
    acknowledged_at = 0  # monotonic ns

    def open(self) -> Session:
        self._session = WithoutTimeout(super().open())
        return self._session

    def stop(self) -> None:
        """Stops the client. Its open call times out one workload timeout after the last acknowledgment."""
        super().stop()
        if self._session:
            self._session.give_up_after(self.load.workload.timeout - (now_ns() - self.acknowledged_at) / NS)

    async def call_in_time(self, session: Session, call: Call, scheduled: int) -> Done:
        done = await self.call(session, call, None, scheduled)
        if done.outcome is Outcome.OK:
            self.acknowledged_at = done.ended
        return done


class KeptClient(PatientClient):
    """A test client that keeps its connection, as a pool does."""

    mark = KEPT

    def __init__(self, load: Load, number: int) -> None:
        super().__init__(load, number)
        self.due = deque(maxlen=1)  # like a thread of an application, it collects no calls while it waits

    def connect(self, application: ApplicationClients) -> Session:
        return application.kept()
