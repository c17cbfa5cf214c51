"""Steps, states and events as small numbers: what the search for a linearization works on."""

from bisect import insort
from collections.abc import Sequence
from typing import NamedTuple

from engine.checkers.shared.replay import Step
from engine.history.columns import NEVER
from engine.history.specs import ILLEGAL, OTHER, Call, Spec, State


class Open(NamedTuple):
    """Steps that have begun and not ended, by their end."""

    changes: tuple[int, ...]
    reads: tuple[int, ...]
    optional: tuple[int, ...]


class NumberedSteps:
    """`Step` fields as lists by position, and a cache of `Spec.step` over numbered states.

    `events` leaves optional reads out, since they explain nothing.
    """

    def __init__(self, spec: Spec, steps: Sequence[Step], starts: Sequence[State]) -> None:
        self._spec = spec
        self.optional = [step.optional for step in steps]
        self.ends = [step.end != NEVER for step in steps]
        numbers: dict[Call, int] = {}
        # equal calls share a number
        self.call = [numbers.setdefault(step.call, len(numbers)) for step in steps]
        self._calls = list(numbers)
        only_reads = [spec.only_reads(call) for call in self._calls]
        self.only_reads = [only_reads[call] for call in self.call]
        self._stand_in = spec.stand_in(self._calls)
        self._states: list[State] = []
        self._state_numbers: dict[State, int] = {}
        self.after: list[dict[int, int]] = [{} for _ in self._calls]  # by call: state -> next state
        self.other = self._state_number(OTHER)
        self.starts = list(dict.fromkeys(self._state_number(state) for state in starts))
        self._order_events(steps)

    def step(self, state: int, i: int) -> int:
        """Returns the number of the state after step `i`, or -1 if the step is illegal."""
        call = self.call[i]
        after = self.after[call].get(state)
        if after is None:
            next_state = self._spec.step(self._states[state], self._calls[call])
            after = self.after[call][state] = -1 if next_state is ILLEGAL else self._state_number(next_state)
        return after

    def _state_number(self, state: State) -> int:
        number = self._state_numbers.get(state)
        if number is None:
            state_for_all = self._stand_in(state)
            number = self._state_numbers.setdefault(state_for_all, len(self._states))
            if number == len(self._states):
                self._states.append(state_for_all)
            self._state_numbers[state] = number
        return number

    def _order_events(self, steps: Sequence[Step]) -> None:
        """Sorts the begins (i) and ends (~i) of the steps into `events`. At equal times, begins come first.

        `open` has the open steps at each event. In `bit`, steps share a bit if they are never open together.
        """
        chosen = [i for i in range(len(steps)) if not self.optional[i] or not self.only_reads[i]]
        moments = [(steps[i].start, 0, i) for i in chosen]
        moments += [(steps[i].end, 1, ~i) for i in chosen if self.ends[i]]
        moments.sort()
        self.events = [event for _, _, event in moments]
        self.bit = [0] * len(steps)
        self.open: list[Open] = []
        by_end = [(step.end, -i) for i, step in enumerate(steps)]  # as the ends are sorted in `events`
        groups: tuple[list[int], ...] = ([], [], [])
        free: list[int] = []
        count = 0  # of bits
        now: list[tuple[int, ...]] = [(), (), ()]
        for event in self.events:
            self.open.append(Open(*now))
            i = event if event >= 0 else ~event
            group = 2 if self.optional[i] else int(self.only_reads[i])
            if event < 0:
                groups[group].remove(i)
                free.append(self.bit[i])
            else:
                insort(groups[group], i, key=by_end.__getitem__)
                if not free:
                    free.append(1 << count)
                    count += 1
                self.bit[i] = free.pop()
            now[group] = tuple(groups[group])
