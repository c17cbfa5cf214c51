"""The nodes of a MongoDB service: which one takes an operation, and pymongo's client for each.

pymongo connects to each node directly. Left to find the members itself, it would use the names in the replica set,
which may not resolve here and which bypass link proxies.
"""

import asyncio
from collections.abc import Sequence
from typing import Any

from engine.clients import Behind, Failed
from engine.clients.shared.following import Goals
from engine.formats.json_object import Json
from engine.records.calls import Place
from engine.stores.mongodb.login import Login
from engine.stores.mongodb.operations import listener
from engine.stores.mongodb.protocol import Hello, Mongodb
from engine.target import Node, Target, join_address, split_address
from engine.target.connection import Connection
from engine.wire import WireError

ROLE_TIMEOUT = 10.0  # seconds for a node to tell its role
FIND_TIMEOUT = 1.0  # seconds for which an operation waits for that; a later answer serves the next one
ROUND_TIMEOUT = 0.1  # seconds between two questions, and for the other nodes once one takes writes
MAX_AGE = 1.0  # seconds for which the roles are used to spread operations
SELECTION_TIMEOUT = 1.0  # seconds for pymongo to reach a node
CLOSE_TIMEOUT = 1.0  # seconds
SILENT = "no answer in time"
Roles = dict[int, Hello | str]  # by the number of the node; a text says why it did not answer


class Members:
    """Shared by a dataset and its sessions. Its connections end when the last of these leaves."""

    def __init__(self, target: Target) -> None:
        self.nodes = target.nodes
        self.roles: Roles = {}
        self._wires = [Mongodb(node.host, node.port, node.connection) for node in target.nodes]
        self._clients: dict[int, Any] = {}
        self._asking: asyncio.Task[Roles] | None = None
        self._questions: dict[int, asyncio.Task[Hello | str]] = {}
        self._asked_at = 0.0
        self._users = 0
        self._last_heard: dict[int, Hello] = {}
        self._goals = Goals[Any]()

    async def pick(self, preference: str, place: Place, *, looks_out: bool = False) -> tuple[int, Hello]:
        """Returns the number and role of a node for the read preference (`primary` to write). Raises Failed."""
        roles = self.roles or await asyncio.shield(self._start_asking_roles())
        hellos = {i: role for i, role in roles.items() if isinstance(role, Hello)}
        fitting = _nodes_for_preference(hellos, preference)
        if not fitting:
            self.forget()
            raise Failed(self._why_none(roles, preference))
        spreads = preference != "primary" or hellos[fitting[0]].role == "mongos"
        if (spreads or looks_out) and asyncio.get_running_loop().time() - self._asked_at > MAX_AGE:
            self._start_asking_roles()  # finds the nodes that have come back, and a new primary
        at = place.next()
        if spreads and place.placement == "pinned" and isinstance(roles[at], str):
            raise Failed(str(roles[at]))
        number = min(fitting, key=lambda i: (i - at) % len(self.nodes))
        return number, hellos[number]

    async def serving(self, preference: str) -> list[str]:
        """Returns the names of the primary and of the nodes that the read preference selects."""
        await self._primary()
        numbers = {
            *_nodes_for_preference(self._last_heard, "primary"),
            *_nodes_for_preference(self._last_heard, preference),
        }
        return [self.nodes[number].name for number in sorted(numbers)]

    async def holders(self) -> list[str]:
        """Returns the names of the nodes with a copy of the data, or [] for routers and a standalone."""
        _, primary = await self._primary()
        outsiders = {
            number
            for number, hello in self._last_heard.items()
            if hello.role == "arbiter"
            or (hello.role != "unready" and hello.replica_set != primary.replica_set)
        }
        names = [node.name for number, node in enumerate(self.nodes) if number not in outsiders]
        return names if primary.replica_set else []

    async def caught_up(self, name: str) -> tuple[int, Hello]:
        """Returns a member's number and role if it has applied the primary's oplog. Raises Behind or Failed."""
        number = [node.name for node in self.nodes].index(name)
        primary, _ = await self._primary()
        try:  # all versions know isMaster, and it needs no privilege
            source, own = [await self._wires[each].ask({"isMaster": 1}) for each in (primary, number)]
        except WireError as error:
            raise Failed(str(error)) from None
        hello = Hello.of(own)
        if hello.role not in ("primary", "secondary"):
            raise Behind(hello.why_not_writable)
        if not Hello.of(source).writable:
            raise Failed("the primary has stepped down")
        if _oplog_position(own) < self._goals.keep(name, primary, _oplog_position(source)):
            raise Behind("it has not applied the primary's oplog")
        self._goals.reached(name)
        return number, hello

    async def _primary(self) -> tuple[int, Hello]:
        self.forget()
        return await self.pick("primary", Place(len(self.nodes), 0, "failover"))

    def forget(self) -> None:
        """Forgets the nodes' roles, so that the next operation asks for them again."""
        self.roles = {}

    @property
    def login(self) -> Login | None:
        """Returns the database and the mechanism with which a node has accepted the user."""
        return next((wire.login for wire in self._wires if wire.login), None)

    def client(self, number: int) -> Any:
        """Returns the cached pymongo client for the node with this number."""
        if number not in self._clients:
            self._clients[number] = _client(self.nodes[number], self._wires[number])
        return self._clients[number]

    def enter(self) -> None:
        self._users += 1

    async def leave(self) -> None:
        import pymongo

        self._users -= 1
        if self._users:
            return
        clients, self._clients, self.roles = self._clients, {}, {}
        for task in filter(None, [self._asking, *self._questions.values()]):
            task.cancel()
        self._asking, self._questions = None, {}
        for wire in self._wires:
            wire.close()
        with pymongo.timeout(CLOSE_TIMEOUT):  # for its goodbye to a node that does not answer
            await asyncio.gather(*(client.close() for client in clients.values()))

    def _start_asking_roles(self) -> "asyncio.Task[Roles]":
        if self._asking is None or self._asking.done():
            self._asking = asyncio.create_task(self._ask_all())
        return self._asking

    async def _ask_all(self) -> Roles:
        """Asks all nodes for their roles until one takes writes. Only nodes that answered are asked again."""
        loop, questions = asyncio.get_running_loop(), self._questions
        end = loop.time() + FIND_TIMEOUT
        answers: Roles = {}
        while len(answers) < len(self.nodes) and loop.time() < end:
            for number, wire in enumerate(self._wires):
                questions[number] = questions.get(number) or asyncio.create_task(_ask_role(wire))
            answers |= await _collect_answers(questions)
            if any(isinstance(role, Hello) and role.writable for role in answers.values()):
                answers |= await _collect_answers(questions)  # of a rival
                break
        self.roles = {number: answers.get(number, SILENT) for number in range(len(self.nodes))}
        self._last_heard |= {i: role for i, role in self.roles.items() if isinstance(role, Hello)}
        self._asked_at = loop.time()
        return self.roles

    def _why_none(self, roles: Roles, preference: str) -> str:
        hellos = [role for role in roles.values() if isinstance(role, Hello)]
        if not hellos:
            return ", ".join(dict.fromkeys(map(str, roles.values())))
        if preference == "secondary":
            return "no node is a secondary"
        primary = next((hello.primary for hello in hellos if hello.primary), "")
        if len(hellos) == len(roles) and primary not in ("", *(hello.me for hello in hellos)):
            return f"the primary {primary} is not a node of the service"
        reasons = (role.why_not_writable if isinstance(role, Hello) else role for role in roles.values())
        return f"no node says that it is the primary: {', '.join(dict.fromkeys(reasons))}"


async def _collect_answers(questions: "dict[int, asyncio.Task[Hello | str]]") -> Roles:
    """Waits briefly for the nodes' role queries, and returns and removes those that have finished."""
    if questions:
        await asyncio.wait(questions.values(), timeout=ROUND_TIMEOUT)
    return {number: questions.pop(number).result() for number in list(questions) if questions[number].done()}


async def _ask_role(wire: Mongodb) -> Hello | str:
    try:
        async with asyncio.timeout(ROLE_TIMEOUT):
            return await wire.hello()
    except (WireError, TimeoutError) as error:
        return str(error) or SILENT


def _oplog_position(hello: Json) -> tuple[int, Any]:
    """Returns (term, timestamp) of the last applied write. A stale member may have a later timestamp."""
    optime = hello["lastWrite"]["opTime"]
    return optime["t"], optime["ts"]


def _nodes_for_preference(hellos: dict[int, Hello], preference: str) -> list[int]:
    """Returns the nodes that a driver would use: only the newest primary, and no hidden members."""
    if routers := [i for i, hello in hellos.items() if hello.role == "mongos"]:
        return routers
    writable = [i for i, hello in hellos.items() if hello.writable]
    primary = sorted(writable, key=lambda i: -(hellos[i].term or 0))[:1]
    secondaries = [i for i, hello in hellos.items() if hello.role == "secondary" and not hello.hidden]
    return {
        "primary": primary,
        "primaryPreferred": primary or secondaries,
        "secondary": secondaries,
        "secondaryPreferred": secondaries or primary,
        "nearest": primary + secondaries,
    }[preference]


def _client(node: Node, wire: Mongodb) -> Any:
    return new_client(
        [node.address],
        node.connection,
        wire.login,
        directConnection=True,
        retryWrites=False,
        retryReads=False,
        maxAdaptiveRetries=0,
        serverSelectionTimeoutMS=SELECTION_TIMEOUT * 1000,
        serverMonitoringMode="poll",
        maxPoolSize=None,
        event_listeners=[listener()],
    )


def new_client(seeds: Sequence[str], connection: Connection, login: Login | None, **options: Any) -> Any:
    """Returns a client of pymongo with the connection's user and TLS, and with further `options`."""
    import pymongo

    if login:
        user, password = connection.login()
        options |= {"authSource": login.source, "authMechanism": login.mechanism}
        options |= {"username": user or None, "password": password or None}
    hosts = [join_address(*split_address(seed)) for seed in seeds]
    context = connection.context()
    client: Any = pymongo.AsyncMongoClient(hosts, appname="chaosboard", tls=bool(context), **options)
    # pymongo has no option for a key in its own file, nor for the name in the server's certificate.
    client.options.pool_options._PoolOptions__ssl_context = context
    return client
