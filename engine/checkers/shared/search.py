"""The search for a linearization: one pass over the events, that goes back where an answer cannot be explained.

Just-in-time linearization (Lowe, Testing for linearizability, 2017), depth-first: the events are gone through in
the order of time, and a change is ordered only when a step has to end that is not in the order yet. A read is
ordered as soon as it is legal, since it changes nothing. No configuration is visited twice.
"""

import time
from collections.abc import Generator, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from engine.checkers.shared.numbered_steps import NumberedSteps
from engine.checkers.shared.replay import Step
from engine.history.specs import Spec, State

TURN = 256  # configurations that are visited before the caller decides whether to go on
MAX_CONFIGURATIONS = 4_000_000  # that are remembered
Order = tuple[int, Any] | None  # a linked list of ordered steps, the latest first
_Configuration = tuple[int, int, int, int, Order]  # place, state, sure steps, optional steps, order


class SearchResult(NamedTuple):
    """Whether there is a linearization; `possible` is None where the search gave up."""

    possible: bool | None
    order: list[int] | None = None  # a linearization, as positions in the steps
    failed: int | None = None  # the step at whose end no linearization was left


Search = Generator[None, None, SearchResult]


def search(
    spec: Spec, steps: Sequence[Step], deadline: float, starts: Sequence[State] | None = None
) -> SearchResult:
    """Searches for a linearization until `deadline`, which is in time.monotonic().

    `starts` are the possible first states. The default is the spec's initial state.
    """
    running = start_search(spec, steps, starts)
    while True:
        try:
            next(running)
        except StopIteration as ended:
            result: SearchResult = ended.value
            return result
        if time.monotonic() > deadline:
            return SearchResult(None)


def start_search(spec: Spec, steps: Sequence[Step], starts: Sequence[State] | None = None) -> Search:
    """Returns the search for a linearization as a generator that pauses after each TURN."""
    return _Search(NumberedSteps(spec, steps, [spec.initial] if starts is None else starts)).run()


class _Search:
    """A configuration is a place in the events, the state, and as bit sets the open steps that are in the order."""

    def __init__(self, steps: NumberedSteps) -> None:
        self._steps = steps
        self._visited: dict[tuple[int, int, int], list[int]] = {}
        self._furthest = -1  # the last event at which a step had to be ordered

    def run(self) -> Search:
        steps = self._steps
        stack: list[_Configuration] = [(0, state, 0, 0, None) for state in reversed(steps.starts)]
        count = 0
        while stack:
            place, state, done, used, order = self._advance(stack.pop())
            if place == len(steps.events):
                return SearchResult(True, _as_list(order))
            count += 1
            if not count % TURN:
                yield
            if count > MAX_CONFIGURATIONS:
                return SearchResult(None)
            if self._is_new(place, state, done, used):
                if steps.optional[~steps.events[place]]:  # the step that ends may have had no effect
                    stack.append((place + 1, state, done, used, order))
                stack += self._next_configurations(place, state, done, used, order)
        return SearchResult(False, failed=~steps.events[self._furthest] if self._furthest >= 0 else None)

    def _advance(self, configuration: "_Configuration") -> "_Configuration":
        """Advances a configuration to the next end of a step that is not yet in the order."""
        place, state, done, used, order = configuration
        steps = self._steps
        events, bit, only_reads, optional = steps.events, steps.bit, steps.only_reads, steps.optional
        for position in range(place, len(events)):
            event = events[position]
            if event >= 0:
                if only_reads[event] and steps.step(state, event) >= 0:
                    done |= bit[event]
                    order = (event, order)
            elif done & bit[~event] and not optional[~event]:
                done ^= bit[~event]
            elif used & bit[~event] and optional[~event]:
                used ^= bit[~event]
            else:
                return position, state, done, used, order
        return len(events), state, done, used, order

    def _is_new(self, place: int, state: int, done: int, used: int) -> bool:
        """Records a search state. Returns False if it was reached before with no more optional steps used."""
        self._furthest = max(self._furthest, place)
        visited = self._visited.setdefault((place, state, done), [])
        if any(other & used == other for other in visited):
            return False
        visited.append(used)
        return True

    def _next_configurations(
        self, place: int, state: int, done: int, used: int, order: Order
    ) -> Iterator["_Configuration"]:
        """Yields the configurations with one more change in the order, the most promising last."""
        steps = self._steps
        optional, bit = steps.optional, steps.bit
        ending = ~steps.events[place]
        choices = []
        changes_state = False
        for i in self._choices(place, done, used):
            after = steps.step(state, i)
            if after < 0 or (optional[i] and after in (state, steps.other)):
                continue  # illegal, or of no use
            changes_state |= after != state
            # An answer can hardly follow a state that no answer knows.
            promise = (after != steps.other, i == ending, not optional[i])
            choices.append((promise, i, after))
        if not changes_state:  # a change without effect only makes room for one with an effect
            choices = [choice for choice in choices if choice[1] == ending]
        choices.sort()
        for _, i, after in choices:
            next_done, next_used = (done, used | bit[i]) if optional[i] else (done | bit[i], used)
            next_order = (i, order)
            for read in steps.open[place].reads if after != state else ():
                if not next_done & bit[read] and steps.step(after, read) >= 0:
                    next_done |= bit[read]
                    next_order = (read, next_order)
            yield place, after, next_done, next_used, next_order

    def _choices(self, place: int, done: int, used: int) -> Iterable[int]:
        """Returns the open changes not yet in the order. Of equal ones, the first to end stands for all."""
        steps = self._steps
        call, bit = steps.call, steps.bit
        first: dict[int, int] = {}
        for i in steps.open[place].changes:
            if not done & bit[i]:
                first.setdefault(call[i], i)
        for i in steps.open[place].optional:
            if not used & bit[i]:  # one that ends may have to be taken before a sure one
                first.setdefault(~call[i] if steps.ends[i] else call[i], i)
        return first.values()


def _as_list(order: Order) -> list[int]:
    steps = []
    while order is not None:
        step, order = order
        steps.append(step)
    return steps[::-1]
