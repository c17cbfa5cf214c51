"""Events -> operations: each invocation is paired with its completion."""

from dataclasses import dataclass, replace
from typing import NoReturn

import numpy as np

from engine.errors import BadInput, Problem
from engine.history.columns import NEVER, NONE, Bools, Columns, Ints, Table
from engine.records.samples import Outcome

INVOKE = -1
TYPES = {"invoke": INVOKE, "ok": int(Outcome.OK), "fail": int(Outcome.FAIL), "info": int(Outcome.INFO)}


@dataclass(frozen=True)
class Events:
    """The events of the clients as columns; `type` is one of TYPES, `line` counts from 1."""

    line: Ints
    index: Ints
    time: Ints
    process: Ints
    type: Ints
    f: Ints
    key: Ints
    value: Ints
    error: Ints
    version: Ints  # -1 where there is none
    node: Ints
    fs: Table
    keys: Table
    values: Table
    errors: Table
    nodes: Table
    skipped_line: int = 0  # the last line of the file, if it is incomplete


def refuse_line(line: int, message: str) -> NoReturn:
    raise BadInput([Problem("history", message, int(line))])


def is_constant(column: Ints) -> bool:
    """Returns whether the column is one number, stored once for all rows."""
    return len(column) > 0 and column.strides == (0,)


def pair(events: Events) -> Columns:
    """Pairs each invocation with its completion. Raises BadInput at the first impossible event."""
    order = np.argsort(events.process, kind="stable")
    events = _renumber_after_info(events, order)
    first = np.ones(len(order), bool)  # the first event of its process
    first[1:] = np.diff(events.process[order]) != 0
    _refuse_impossible(events, order, first)
    invoked = events.type[order] == INVOKE
    answered = np.zeros(len(order), bool)  # an invocation whose completion is the next event
    answered[:-1] = invoked[:-1] & ~first[1:]
    invocation = order[invoked]
    completion = np.full(len(invocation), -1, np.int64)
    completion[answered[invoked]] = order[1:][answered[:-1]]
    by_call = np.argsort(invocation, kind="stable")
    return _columns(events, invocation[by_call], completion[by_call])


def _renumber_after_info(events: Events, order: Ints) -> Events:
    """Gives a new number to a process that calls again after an info, since that operation stays open."""
    process, kind = events.process[order], events.type[order]
    again = np.zeros(len(order), bool)
    again[1:] = (kind[1:] == INVOKE) & (kind[:-1] == Outcome.INFO) & (process[1:] == process[:-1])
    if not again.any():
        return events
    is_first = np.ones(len(order), bool)
    is_first[1:] = process[1:] != process[:-1]
    restarts = np.cumsum(again)
    before = np.maximum.accumulate(np.where(is_first, restarts, 0))  # those of the processes in front
    number = events.process.copy()
    number[order] = np.where(restarts > before, int(process.max()) + restarts, process)
    return replace(events, process=number)


def _refuse_impossible(events: Events, order: Ints, first: Bools) -> None:
    """Raises BadInput unless each process invokes and completes in turn, in time order, and stops at an info."""
    process, kind, time = events.process[order], events.type[order], events.time[order]
    invoked = kind == INVOKE
    after_invoke = np.zeros(len(order), bool)
    after_invoke[1:] = invoked[:-1] & ~first[1:]
    invoked_twice = invoked & after_invoke
    never_invoked = ~invoked & ~after_invoke
    after_info, backwards, other_f = np.zeros((3, len(order)), bool)
    after_info[1:] = (kind[:-1] == Outcome.INFO) & ~first[1:]
    backwards[1:] = (time[1:] < time[:-1]) & ~first[1:]
    other_f[1:] = (events.f[order][1:] != events.f[order][:-1]) & ~invoked[1:] & after_invoke[1:]
    wrong = invoked_twice | never_invoked | after_info | backwards | other_f
    if not wrong.any():
        return
    places = np.flatnonzero(wrong)
    at = places[np.argmin(order[places])]
    line = int(events.line[order[at]])
    name = int(process[at])
    if after_info[at]:
        refuse_line(line, f"process {name} ends an operation after its info; one operation has one end")
    if invoked_twice[at]:
        refuse_line(line, f"process {name} has an operation open already; end it with ok, fail or info first")
    if never_invoked[at]:
        refuse_line(line, f"process {name} ends an operation that it never began; its invoke is missing")
    if other_f[at]:
        names = [events.fs.values[events.f[order[i]]] for i in (at - 1, at)]
        refuse_line(
            line, f"process {name} began {names[0]!r} and ends {names[1]!r}; both must have the same f"
        )
    refuse_line(line, f"the time of process {name} runs backwards; times must be of one monotonic clock")


def _columns(events: Events, invocation: Ints, completion: Ints) -> Columns:
    """Builds the operations' columns from the positions of their events. `completion` is -1 without one."""
    completed = completion >= 0

    def at_end(column: Ints, default: int) -> Ints:
        if is_constant(column) and column[0] == default == NONE:
            return np.zeros(len(invocation), np.int64)
        values = np.full(len(invocation), default, np.int64)
        values[completed] = column[completion[completed]]
        return values

    outcome = at_end(events.type, int(Outcome.INFO))
    result = at_end(events.value, NONE)
    result[outcome != Outcome.OK] = NONE
    version = None
    if not is_constant(events.version):
        version = at_end(events.version, -1)
        version[outcome != Outcome.OK] = -1
    node = None
    if not is_constant(events.node):
        asked = events.node[invocation]
        node = np.where(asked == NONE, at_end(events.node, NONE), asked)
    return Columns(
        index=events.index[invocation],
        process=events.process[invocation],
        f=events.f[invocation],
        key=events.key[invocation],
        value=events.value[invocation],
        result=result,
        invoked=events.time[invocation],
        completed=at_end(events.time, NEVER),
        completed_index=at_end(events.index, -1),
        outcome=outcome.astype(np.int8),
        error=at_end(events.error, NONE),
        version=version if version is not None and (version >= 0).any() else None,
        node=node if node is not None and node.any() else None,
        fs=events.fs,
        keys=events.keys,
        values=events.values,
        errors=events.errors,
        nodes=events.nodes,
    )
