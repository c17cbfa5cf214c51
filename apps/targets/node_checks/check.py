"""Checking nodes before they are registered: can faults be injected, and does the address answer?"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace

from engine import drivers, inspection
from engine.errors import BadInput, EngineError, Problem
from engine.inspection.checks import check_entry
from engine.records.causes import OF_STATUS, Cause, cause_of
from engine.runtime import extras
from engine.target import Node, Target

_OF_A_RUNNING_SERVER = (*OF_STATUS, Cause.OTHER_PROTOCOL, Cause.CLOSED)


@contextmanager
def examine(target: Target, *, known: Mapping[str, Node], force: bool) -> Iterator[None]:
    """Prepares new and changed nodes, and releases them if the body fails.

    Programs that people named are not started yet: the body does that with `start`, at its end.
    Raises BadInput if a driver refuses a node or, without `force`, an address does not answer.
    """
    fresh = _fresh(target, known)
    prepared: list[Node] = []
    try:
        problems: list[Problem] = []
        for i, node in fresh.items():
            if not _starts(node):
                prepared.append(node)
            if not (node.portless and target.selector):  # it may run later, as one that is absent
                problems += _prepare(node, f"nodes.{i}")
        if not problems and not force:
            problems = _silent(target, {i: node for i, node in fresh.items() if not _starts(node)})
        if problems:
            raise BadInput(problems)
        yield
    except BaseException:
        release(prepared, keeping=known.values())
        raise


def examine_entry(target: Target) -> None:
    """Raises BadInput if the entry address does not answer. It can't before nodes that chaosboard is yet to start."""
    if any(map(_starts, target.nodes)) or (look := check_entry(target)) is None or look.reachable:
        return
    why = f"{look.address}: {look.answer.rstrip('.')}. Start the server at that address, or change the entry address."
    raise BadInput([Problem("entry", why)])


def start(target: Target, known: Mapping[str, Node]) -> list[Node]:
    """Starts the programs of new and changed nodes that do not run yet, and returns those nodes. Raises BadInput."""
    started: list[Node] = []
    for i, node in _fresh(target, known).items():
        try:
            if _starts(node) and drivers.control(node).prepare(node):
                started.append(node)
        except EngineError as error:
            release(started)
            raise BadInput([Problem(f"nodes.{i}.driver", str(error))]) from None
    return started


def _fresh(target: Target, known: Mapping[str, Node]) -> dict[int, Node]:
    """The new and changed nodes by their number."""
    return {i: node for i, node in enumerate(target.nodes) if known.get(node.name) != node}


def _starts(node: Node) -> bool:
    """Whether its driver starts a program that people named."""
    try:
        own = drivers.control(node)
        return own is not None and own.starts()
    except BadInput:
        return False


def release(nodes: Iterable[Node], *, keeping: Iterable[Node] = ()) -> None:
    """Closes the links and ends the processes that chaosboard started for `nodes`, except those of `keeping`."""
    kept = [hold for node in keeping for hold in _resources(node)]
    for node in nodes:
        for hold in _resources(node):
            if hold not in kept:
                with suppress(EngineError):
                    hold[0].release(node)


def _resources(node: Node) -> list[tuple[drivers.Driver, str]]:
    """What chaosboard started for a node, as driver and address: the link, and the process."""
    try:
        node_drivers = drivers.drivers_of(node)
    except EngineError:
        return []
    return [(driver, node.address if name == "link" else "") for name, driver in node_drivers]


def _prepare(node: Node, where: str) -> list[Problem]:
    """The problems with the drivers of `node`. One that a selector found, but that does not run, may run later."""
    if node.absent:
        return []
    try:
        node_drivers = drivers.drivers_of(node)
    except BadInput as error:
        return [Problem(f"{where}.{p.where}", p.message) for p in error.problems]
    starting = _starts(node)
    for name, driver in node_drivers:
        if driver.beside:
            continue  # it comes by itself; where it can't act, some faults are unavailable
        place = f"{where}.upstream" if name == "link" else f"{where}.driver"
        try:
            if driver.starts():
                why = driver.why_not_start()
            else:
                driver.prepare(node)
                why = "" if starting and name != "link" else driver.why_not_inject(node)
        except EngineError as error:
            why = str(error)
        if why:
            return [Problem(place, why)]
    return []


def _silent(target: Target, fresh: Mapping[int, Node]) -> list[Problem]:
    """A problem for each new node whose address does not answer."""
    try:
        if fresh:
            extras.need(target.kind)
    except extras.Missing as error:
        return [Problem("kind", str(error))]
    looks = inspection.check(replace(target, nodes=tuple(fresh.values()), entry="")).nodes if fresh else ()
    return [
        _idle(i, look) if fresh[i].portless else _problem(i, look)
        for i, look in zip(fresh, looks, strict=True)
        if not look.reachable
    ]


def _idle(i: int, look: inspection.NodeSeen) -> Problem:
    """Of a node without a port."""
    if look.health is inspection.Health.UNTESTED:
        return Problem(f"nodes.{i}.driver", look.answer)
    why = f"{look.name} is {look.answer.rstrip('.')}. Start it, or select “Allow unreachable nodes”."
    return Problem(f"nodes.{i}.driver", why)


def _problem(i: int, look: inspection.NodeSeen) -> Problem:
    """Placed at the field of the connection that mends it, if one does."""
    answer = look.answer.rstrip(".")
    if look.field == "timeout":
        return Problem(
            "connection.timeout", f"{look.address}: {answer}. Check the node, or enter a longer timeout."
        )
    if look.field:
        return Problem(f"connection.{look.field}", f"{look.address}: {answer}.")
    if not look.address:
        why = f"{look.name} has no address. Start it, or select “Allow unreachable nodes”."
    elif look.advice:
        why = f"{look.address} is not responding. {look.advice}"
    elif cause_of(look.answer) in _OF_A_RUNNING_SERVER:
        why = f"{look.address}: {answer}. Check its address and type."
    else:
        why = f"{look.address} is not responding: {answer}. Start it and try again."
    return Problem(f"nodes.{i}.address", why)
