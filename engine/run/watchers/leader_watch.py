"""Asks every node who leads, and writes down each change of a node's view.

Where nodes tell their position in the replicated log, it also writes how far each is behind its leader.
"""

import asyncio
from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

import orjson

from engine.errors import EngineError
from engine.probes import ODD_ANSWER, Leads, Probe, View
from engine.run.watchers.catch_up_watch import CatchUpWatch
from engine.runtime.clock import now_ns
from engine.target import Target
from engine.wire import WireError
from engine.wire.silence import Brake

TIMEOUT = 1.0  # seconds
LAG_INTERVAL_NS = 50_000_000  # between two written lags of a node


class LeaderWatch:
    """Polled by `tick`; a node that has not answered yet is not asked again."""

    def __init__(self, probe: Probe, target: Target, path: Path) -> None:
        self._names = [node.name for node in target.nodes]
        self._probe = probe
        self._options: Mapping[str, str] = {}
        self._is_paused = False
        self._sessions = [_require_leads(probe, session) for session in map(probe.session, target.nodes)]
        self._brakes = [Brake(TIMEOUT) for _ in self._names]
        self._tasks: list[asyncio.Task[None] | None] = [None] * len(self._names)
        self._late: dict[int, asyncio.Task[View | None]] = {}  # by node: see `_view_in_time`
        # (monotonic ns, view)
        self._answers: list[tuple[int, View | None] | None] = [None] * len(self._names)
        # the last written (leader, reachable, term) of each node
        self._written: list[tuple[str | None, bool, int | None] | None] = [None] * len(self._names)
        self._confirmed = [0] * len(self._names)  # when each node was last asked and gave the written view
        self._node_of = _node_names_by_address(target)
        self._file = path.open("ab", buffering=0)
        self._lag_file = path.with_name("lags.jsonl").open("ab", buffering=0)
        self._lag_written_at = [0] * len(self._names)  # monotonic ns
        self._log_ends: dict[str, int] = {}  # the last position of a leader in each file of the log, in order
        self._catch_up = CatchUpWatch(path.parent)

    def pause(self) -> None:
        """Asks and writes nothing until `begin`."""
        self._is_paused = True

    def ease(self) -> None:
        """Asks silent nodes at the full rate again, and sets followers new goals. Call it when a fault changes."""
        self._catch_up.renew_goals()
        for brake in self._brakes:
            brake.ease()

    def begin(self, target: Target, options: Mapping[str, str]) -> None:
        """Watches the leader of the data that these options of the connection name."""
        self._options, self._is_paused = options, False
        self.follow(target, range(len(self._names)))

    def follow(self, target: Target, moved: Iterable[int]) -> None:
        """Asks the nodes with the numbers `moved` at their new addresses; what the old ones answer says nothing of them."""
        target = with_options(target, self._options)
        for i in moved:
            for task in filter(None, [self._tasks[i], self._late.pop(i, None)]):
                task.cancel()
            self._brakes[i].close()
            self._brakes[i] = Brake(TIMEOUT)
            self._sessions[i] = _require_leads(self._probe, self._probe.session(target.nodes[i]))
        self._node_of = _node_names_by_address(target)

    def tick(self, scheduled: int) -> None:
        if self._is_paused:
            return
        for i, task in enumerate(self._tasks):
            if task is None or task.done():
                self._tasks[i] = asyncio.get_running_loop().create_task(self._ask(i))

    async def _view(self, i: int) -> View | None:
        turn = await self._brakes[i].turn()
        try:
            return await self._brakes[i].send(turn, self._sessions[i].view())
        except (WireError, TimeoutError, *ODD_ANSWER):
            return None

    async def _view_in_time(self, i: int) -> View | None:
        """Returns the node's view of the leader, or None if it does not answer in time.

        The first question that times out stays open, and so does its connection: a node that was paused answers there at
        once, while new connections queue for seconds. That answer may be old, so it only ends the wait for a newer one.
        """
        question = asyncio.create_task(self._view(i))
        late = self._late.get(i)
        try:
            await asyncio.wait(
                filter(None, [question, late]), timeout=TIMEOUT, return_when=asyncio.FIRST_COMPLETED
            )
            if late and (late.done() or (question.done() and question.result())):
                self._late.pop(i).cancel()
            if question.done():
                return question.result()
            if late is None:
                self._late[i] = question
            return None
        finally:
            if self._late.get(i) is not question:
                question.cancel()

    async def _ask(self, i: int) -> None:
        asked = now_ns()
        view = await self._view_in_time(i)
        if self._is_paused:
            return
        at = now_ns()
        if view and self._node_of.get(view.me) != self._names[i]:
            self._node_of[view.me] = self._names[i]
            self._answers[i] = (at, view)
            self._write_all()  # others may have named this node as their leader before it was known
        self._answers[i] = (at, view)
        self._write(i)
        self._confirmed[i] = asked
        if view and view.position is not None:
            self._write_lag(i, at, view, view.position)
        self._catch_up.record(self._names[i], at, view, view and self._view_of_leader(view))

    def _view_of_leader(self, view: View) -> View | None:
        leader = self._leader_in(view)
        answer = self._answers[self._names.index(leader)] if leader in self._names else None
        return answer[1] if answer else None

    def _write_lag(self, i: int, at: int, view: View, position: int) -> None:
        """Writes how far a follower is behind its leader's last known position. The leader may have written more."""
        if view.leader == view.me:
            self._log_ends[view.log] = position
        elif self._log_ends.get(view.log) and at - self._lag_written_at[i] >= LAG_INTERVAL_NS:
            self._lag_written_at[i] = at
            ends = list(self._log_ends.values())[list(self._log_ends).index(view.log) :]
            lag = max(ends[0] - position, 0) + sum(ends[1:])
            self._lag_file.write(orjson.dumps({"time": at, "node": self._names[i], "lag": lag}) + b"\n")

    def _write_all(self) -> None:
        for i in range(len(self._names)):
            self._write(i)

    def _write(self, i: int) -> None:
        """Writes the view of node `i` where it has changed."""
        if None in self._answers:
            return  # the first round: the leader may not have said its name yet
        answer = self._answers[i]
        assert answer is not None
        at, view = answer
        leader = self._leader_in(view) if view else None
        reachable, term = view is not None, view.term if view else None
        if (leader, reachable, term) != self._written[i]:
            self._written[i] = (leader, reachable, term)
            line = {
                "time": at,
                "node": self._names[i],
                "sees": leader,
                "reachable": reachable,
                "term": term,
                "confirmed": self._confirmed[i] or None,
            }
            self._file.write(orjson.dumps(line) + b"\n")
            if None in self._written:
                self._write_all()

    def _leader_in(self, view: View) -> str | None:
        """Returns the leader that a view names. A replica that names none is assumed to follow the newest leader."""
        named = self._node_of.get(view.leader) if view.leader else None
        if named or not view.follows:
            return named
        views = [answer[1] for answer in self._answers if answer]
        terms = {other.me: other.term or 0 for other in views if other and other.leader == other.me}
        leading = [node for node, term in terms.items() if term == max(terms.values())]
        return self._node_of.get(leading[0]) if len(leading) == 1 else None

    def close(self) -> None:
        self._file.close()
        self._lag_file.close()
        self._catch_up.close()


def with_options(service: Target, options: Mapping[str, str]) -> Target:
    """Returns the service with these options added to its connection."""
    if not options:
        return service
    connection = replace(service.connection, options={**service.connection.options, **options})
    return replace(service, connection=connection)


def _node_names_by_address(target: Target) -> dict[str, str]:
    """Maps each address by which a view may call a node to that node's name."""
    from engine.drivers import addresses  # most probers watch no leader, and start without the drivers

    return {address: node.name for node in target.nodes for address in addresses(node)}


def _require_leads(probe: Probe, session: object) -> Leads:
    """Returns the session if it can ask for the leader. Raises EngineError if not."""
    if not isinstance(session, Leads):
        raise EngineError(
            f"{type(probe).__name__} can't find the leader. Choose a type that can, such as etcd."
        )
    return session
