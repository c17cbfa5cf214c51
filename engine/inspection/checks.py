"""The current state of a target: which nodes answer, who leads, which faults are possible."""

import asyncio
import contextlib
import time
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NotRequired, TypedDict

from engine import drivers, probes
from engine.errors import EngineError
from engine.faults import REGISTRY as FAULTS
from engine.faults import Fault, ends_node
from engine.formats.json_object import Json
from engine.formats.text import seconds
from engine.parameters import dump
from engine.probes import ODD_ANSWER, Leads, Probe, Reading, View, too_late
from engine.probes.checks import node_checks
from engine.records.samples import Status
from engine.target import WORKER, Node, Target
from engine.wire import WireError, diagnosis

ODD = node_checks.ODD
TIMEOUT = 2.0  # seconds for a node to answer, unless its service has a timeout
MAX_MOVES = 5  # times that nodes may move while they are asked who leads
_BEYOND_THE_PORT = {
    "the login": {"user", "password", "token"},
    "the database": {"database"},
    "the HTTP check": {"path", "status", "contains", "json", "host", "headers"},
}
_NEVER_CHECKED = {
    "the failover manager's API": {"manager", "manager_login"},
    "the statistics page": {"statistics", "statistics_login"},
    "the data requests": {"requests"},
    "the options in the application's URL": {"url_options"},
}


class Health(StrEnum):
    """How a node took a check."""

    UP = "up"
    FAILING = "failing"  # it answered, but not well
    DOWN = "down"  # no answer
    UNTESTED = "untested"  # chaosboard could not find out


@dataclass(frozen=True)
class NodeSeen:
    """What was found out about a node; `can` and `cannot` are names of faults, `cannot` with the reasons."""

    name: str
    address: str
    health: Health
    answer: str
    leads: bool | None
    can: tuple[str, ...]
    cannot: dict[str, str]
    process: str
    problem: str
    field: str = ""  # of the service's connection, which fixes a bad answer
    advice: str = ""  # of its driver, where the node is out of reach
    timed_out: bool = False
    role: str = ""  # leader or follower, as the node sees itself

    @property
    def reachable(self) -> bool:
        """Returns whether the node passed its check."""
        return self.health is Health.UP

    def to_dict(self) -> Json:
        shown = {name: value for name, value in vars(self).items() if name not in ("field", "timed_out")}
        return {**shown, "can": list(self.can), "reachable": self.reachable}


class NodeCheck(TypedDict):
    """What a node answered."""

    name: str
    health: Health
    answer: str
    leads: bool | None  # None where no node tells who leads
    took: float | None  # seconds until a good answer; None without one
    timed_out: NotRequired[bool]
    # Only the monitor adds the following, and only in a cluster.
    role: NotRequired[str]  # as in the timeline of a report; "" if the node is up and does not tell
    source: NotRequired[str]  # the node that it follows; "" if that is none of the service's nodes
    lag: NotRequired[int]  # bytes behind its leader
    delay: NotRequired[float]  # seconds for which it has lacked a write of its leader


class Check(TypedDict):
    """One check of a service."""

    nodes: list[NodeCheck]
    entry: NotRequired[NodeCheck]  # of the entry address, if it has one


@dataclass(frozen=True)
class Inspection:
    nodes: tuple[NodeSeen, ...]
    leader: str | None
    entry: NodeSeen | None = None

    def to_dict(self) -> Json:
        entry = {"entry": self.entry.to_dict()} if self.entry else {}
        return {"nodes": [node.to_dict() for node in self.nodes], "leader": self.leader, **entry}


HEALTH = {
    Status.OK: Health.UP,
    Status.STANDBY: Health.UP,
    Status.BAD: Health.FAILING,
    Status.UNTESTED: Health.UNTESTED,
}


@dataclass(frozen=True)
class Answer:
    health: Health
    text: str
    view: View | None
    field: str = ""  # of the service's connection, which fixes a bad answer
    timed_out: bool = False
    why_no_view: str = ""  # of a node that is up


def health_of(status: Status) -> Health:
    return HEALTH.get(status, Health.DOWN)


def check(target: Target, timeout: float | None = None) -> Inspection:
    """Asks every node at once with the usual probe for the kind of service.

    Each has `timeout` seconds to answer, by default those of the service's connection.
    """
    answers = ask_nodes(target, timeout)
    leader = leader_of(target, [answer.view for answer in answers])
    known = any(answer.view for answer in answers)
    if leader is None and target.connection.leader:
        answers = [_with_unknown_leader(answer) for answer in answers]
    seen = [
        _describe_node(node, answer, (node.name == leader) if known else None, FAULTS)
        for node, answer in zip(target.nodes, answers, strict=True)
    ]
    return Inspection(tuple(seen), leader, check_entry(target, timeout))


def untested_settings(target: Target) -> list[str]:
    """Names the stored settings of the connection that `check` does not use."""
    unused = _NEVER_CHECKED
    if target.checked_as in ("tcp", WORKER):
        unused = _BEYOND_THE_PORT | unused
    stored = dump(target.connection)
    return [name for name, keys in unused.items() if stored.keys() & keys]


def check_entry(target: Target, timeout: float | None = None) -> NodeSeen | None:
    """Checks the service's entry address, or returns None if it has none."""
    if (entry := target.entry_node) is None:
        return None
    (answer,) = asyncio.run(_ask_all(target.for_clients(), timeout, views=False))
    return NodeSeen(entry.name, entry.address, answer.health, answer.text, None, (), {}, "", "", answer.field)


def unreachable(
    target: Target, timeout: float | None = None, probe: Probe | None = None, *, with_faults: bool = True
) -> list[NodeSeen]:
    """Checks all nodes, and returns those that fail. `with_faults` loads and tries every fault, to fill `can`."""
    answers = zip(target.nodes, asyncio.run(_ask_all(target, timeout, probe)), strict=True)
    faults = FAULTS if with_faults else ()
    return [
        _describe_node(node, answer, None, faults)
        for node, answer in answers
        if answer.health is not Health.UP
    ]


def leader(target: Target, timeout: float | None = None) -> str | None:
    """The name of the node that most nodes consider the leader now; see `leader_of`."""
    return leader_of(target, [answer.view for answer in ask_nodes(target, timeout)])


def ask_nodes(target: Target, timeout: float | None = None) -> list[Answer]:
    """Checks all nodes at once, and returns each one's health and its view of the leader."""
    return asyncio.run(_ask_all(target, timeout))


def locate(target: Target, *, ask_leader: bool) -> tuple[Target, str | None]:
    """Returns the service with its nodes' current addresses, and with `ask_leader` also the name of its leader.

    A node that moved while it was asked may have left its address to another one: then all are asked again.
    Raises EngineError where the nodes can't be found.
    """
    for _ in range(MAX_MOVES):
        target = drivers.follow(target)
        if not ask_leader:
            return target, None
        leading = leader(target)
        if drivers.follow(target).nodes == target.nodes:
            return target, leading
    raise EngineError(f"The nodes of {target.name} keep changing their addresses.", "Try again later.")


def faults_for(target: Target) -> dict[str, str]:
    """Returns for each fault why it can't be injected into every node of the service, or "" if it can."""
    possible = {}
    for name, fault in FAULTS:
        reasons = [why for node in target.nodes if (why := fault.why_not_available(node))]
        possible[name] = reasons[0] if reasons else ""
    return possible


def probe_for(kind: str) -> Probe:
    """The probe that checks whether a system of this kind answers, without changing anything."""
    return probes.REGISTRY.get(probes.usual_for(kind))().reach()


async def _ask_all(
    target: Target, timeout: float | None, probe: Probe | None = None, *, views: bool = True
) -> list[Answer]:
    timeout = timeout or target.connection.timeout or TIMEOUT
    reaching = probe.reach() if probe and probe.is_kind else probe_for(target.checked_as)
    return list(await asyncio.gather(*(ask(reaching, node, timeout, views=views) for node in target.nodes)))


async def ask(probe: Probe, node: Node, timeout: float, *, views: bool = True) -> Answer:
    """Checks one node, and never raises. Without `views` it doesn't ask for the leader, which may need a login."""
    session = node_checks.CheckedSession(probe, node, timeout)
    try:
        reading, took = await _check_once(session, timeout)
        if not reading.ok:
            found = diagnosis(reading.error)
            return Answer(
                health_of(reading.why), found.summary, None, found.field, reading.why is Status.TIMEOUT
            )
        if not views or not isinstance(session.session, Leads):
            return Answer(Health.UP, seconds(took), None)
        try:
            return Answer(Health.UP, seconds(took), await asyncio.wait_for(session.session.view(), timeout))
        except (WireError, OSError) as error:  # some tell it only on another port, or to other users
            why = str(error) or "no answer"
        except ODD_ANSWER:
            why = "an odd answer"
        return Answer(Health.UP, f"{seconds(took)}, leader unknown: {why}", None, why_no_view=why)
    finally:
        await session.close()


async def _check_once(session: node_checks.CheckedSession, timeout: float) -> tuple[Reading, float]:
    """Checks the node once within `timeout`, and returns the reading with the seconds that it took."""
    with contextlib.suppress(EngineError):  # the check will say so
        session.open()
    start = time.monotonic()
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(timeout) as deadline:
            reading = await session.look()
        if not deadline.expired():  # a session may turn its cancellation into a reading
            return reading, time.monotonic() - start
    return session.explain(too_late(timeout)), timeout


def leader_of(target: Target, views: Sequence[View | None]) -> str | None:
    """Returns the name of the node that most nodes consider the leader. The newest term breaks a tie.

    `views` are those of the target's nodes, in their order. None where there is no leader.
    """
    names = {view.me: node.name for node, view in zip(target.nodes, views, strict=True) if view}
    for node in target.nodes:  # members may know each other by the addresses of link proxies
        names |= {address: node.name for address in drivers.addresses(node) if address not in names}
    votes: dict[str, list[int]] = {}  # node -> the term of each node that considers it the leader
    for view in views:
        if view and view.leader in names:
            votes.setdefault(names[view.leader], []).append(view.term or 0)
    return max(votes, key=lambda name: (len(votes[name]), max(votes[name])), default=None)


def _role(view: View | None) -> str:
    if view is None or not (view.leader or view.follows):
        return ""
    return "leader" if view.leader == view.me else "follower"


def _with_unknown_leader(answer: Answer) -> Answer:
    """Adds a hint to the answer of an HTTP node that names a leader outside the service's nodes."""
    if answer.view is None or answer.view.leader is None:
        return answer
    why = "the leader that it names is not among the nodes. Add that node, or set own_id"
    return replace(answer, text=f"{answer.text}, leader unknown: {why}", view=None, why_no_view=why)


def _describe_node(
    node: Node, answer: Answer, leads: bool | None, faults: Iterable[tuple[str, type[Fault]]]
) -> NodeSeen:
    """Combines a node's answer with what its driver tells: its process, and which faults are possible."""
    cannot = {name: why for name, fault in faults if (why := fault.why_not_available(node))}
    problem, process, advice = "", "", ""
    has_address = not (node.absent or node.portless)
    try:
        if own := drivers.control(node):
            problem, process = own.why_not_inject(node), own.victim(node)
            advice = own.why_unreachable(node) if answer.health is Health.DOWN and has_address else ""
            if not problem and (why := own.why_not_restart(node)):
                cannot |= {name: why for name, fault in faults if ends_node(fault.needs, own)}
    except EngineError as error:
        problem = str(error)
    return NodeSeen(
        name=node.name,
        address="" if node.absent else node.address,
        health=answer.health,
        answer=answer.text,
        leads=leads,
        can=() if problem else tuple(name for name, _ in faults if name not in cannot),
        cannot={**cannot, **({name: problem for name, _ in faults} if problem else {})},
        process=process,
        problem=problem,
        field=answer.field,
        advice=advice,
        timed_out=answer.timed_out,
        role=_role(answer.view),
    )
