"""What a port speaks: it is asked as a client would ask it, and nothing is changed there."""

import asyncio
import contextvars
import re
import threading
import time
from collections import Counter
from collections.abc import AsyncIterator, Coroutine, Sequence
from concurrent.futures import Future
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Any, TypeVar

from engine import kinds
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.inspection.checks import Answer, Health, ask, probe_for
from engine.inspection.configuration.programs import kind_at
from engine.inspection.endpoint import Endpoint
from engine.inspection.ports import admin_pages
from engine.inspection.ports.admin_pages import Auxiliary
from engine.parameters import build
from engine.probes import ODD_ANSWER
from engine.probes.membership import Membership
from engine.runtime import venv
from engine.target import WORKER, Node, split_address, urls
from engine.target.connection import Connection
from engine.wire import WireError, reach
from engine.wire.dial import open_connection

T = TypeVar("T")
ANSWER_TIMEOUT = 3.0  # seconds for one answer, as long as others come
TLS_FACTOR = 2  # on that for a store with TLS, whose handshake and login take many round trips
TURN = 0.1  # seconds; on a busy machine a turn of the loop takes longer, as do the answers
SILENT_TURNS = 15  # without any answer, after which the silent ports are given up
DEADLINE = 10.0  # seconds for all ports
GREETING_TIMEOUT = 0.1  # seconds in which a server that speaks first does so
HEALTH_PATHS = ("/health", "/healthz", "/-/healthy", "/ready", "/status", "/ping", "/actuator/health")
IS_UP = {"json": "status == 'UP'"}
MISSING = {  # fields that people are asked for, by the one that an answer names
    "user": ("user", "password"),
    "password": ("password",),
    "path": ("path",),
    "sentinel": ("sentinel",),
    "certificate": ("certificate",),
}
KNOCK_TIMEOUT = 0.5  # seconds for the answer to a knock, or for a greeting that is expected


@dataclass(frozen=True)
class Spoken:
    """What a port speaks. `connection` is how it is reached; `missing` are fields of it that only people know.

    `heard` tells whether it takes connections, and `auxiliary` what its pages show of its purpose. `cluster` is
    what the node calls its cluster, if it tells. `health_paths` are those of its settings that answered well.
    """

    kind: str
    connection: Json = field(default_factory=dict)
    missing: tuple[str, ...] = ()
    well: bool = False
    heard: bool = False
    auxiliary: Auxiliary = Auxiliary.NO
    cluster: str = ""
    health_paths: tuple[str, ...] = ()
    follows: str = ""  # the address of its primary, if it says that it is a replica
    membership: Membership | None = None
    problem: str = ""  # why it failed its check, or did not report its membership
    is_untrusted: bool = False  # the problem is its certificate

    @property
    def rank(self) -> int:
        """Returns how likely this is the node's port for clients, from 0 to 3 for one that passed its check."""
        if self.well:
            return 3
        if self.missing:
            return 2
        return 0 if self.kind == "tcp" else 1


def run_in_thread(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine in a thread of its own and returns its result, so that a silent name server can't delay it."""
    result: Future[T] = Future()

    async def answer() -> None:
        try:
            result.set_result(await work)
        except Exception as error:
            result.set_exception(error)

    context = contextvars.copy_context()  # it says whether the host's logins may be used
    threading.Thread(target=context.run, args=(asyncio.run, answer()), name="discovery", daemon=True).start()
    return result.result()


async def recognize(endpoints: Sequence[Endpoint]) -> list[tuple[Endpoint, Spoken]]:
    """Finds out what each port speaks, all at once. Forbidden addresses and SSH ports are left out.

    A silent port is judged by its program. A busy machine gets more time, as long as answers come.
    """
    began = time.monotonic()
    answers = await _ask_all(endpoints)
    # The first use of a client installs it, and the other ports' answers time out meanwhile.
    return await _ask_all(endpoints) if venv.waited_since(began) else answers


async def _ask_all(endpoints: Sequence[Endpoint]) -> list[tuple[Endpoint, Spoken]]:
    known: list[Spoken | None] = [spoken_without_answer(endpoint) for endpoint in endpoints]
    ports = Counter((endpoint.group, endpoint.member) for endpoint in endpoints)
    silent = 0

    async def follow(i: int, endpoint: Endpoint) -> None:
        nonlocal silent
        async for spoken in _recognize(endpoint, alone=ports[endpoint.group, endpoint.member] == 1):
            known[i], silent = spoken, 0
        if (last := known[i]) and last.heard:
            known[i] = last = replace(last, cluster=await _ask_cluster_name(endpoint.address, last))
            if last.well and kinds.facts_of(last.kind).replicator:
                known[i] = replace(last, follows=await _ask_primary_address(endpoint.address, last))

    waiting = {asyncio.create_task(follow(i, endpoint)) for i, endpoint in enumerate(endpoints)}
    end = time.monotonic() + DEADLINE
    is_patient = any(_is_store_with_tls(endpoint.kind, endpoint.connection) for endpoint in endpoints)
    while waiting and (is_patient or silent < SILENT_TURNS) and time.monotonic() < end:
        done, waiting = await asyncio.wait(waiting, timeout=TURN, return_when=asyncio.FIRST_COMPLETED)
        silent = 0 if done else silent + 1
        for task in done:
            task.result()
    answers = [(endpoint, spoken) for endpoint, spoken in zip(endpoints, known, strict=True) if spoken]
    for task in waiting:
        task.cancel()
    await asyncio.gather(*waiting, return_exceptions=True)
    return answers


def _is_store_with_tls(kind: str, connection: Json) -> bool:
    return urls.is_store(kind) and bool(connection.get("tls") or demands_verification(connection))


def spoken_without_answer(endpoint: Endpoint) -> Spoken:
    if not endpoint.address:
        return Spoken(WORKER, well=True)
    if endpoint.health_pages:
        return Spoken("http", {**endpoint.connection, **endpoint.health_pages[0]})
    kind = endpoint.kind or "tcp"
    return Spoken(kind, _connection(kind, endpoint), () if endpoint.port else ("port",))


def _connection(kind: str, endpoint: Endpoint) -> Json:
    return {**endpoint.logins.get(kind, {}), **endpoint.connection}


async def _recognize(endpoint: Endpoint, *, alone: bool) -> AsyncIterator[Spoken | None]:
    """Yields what is known of a port after each answer, since the next may never come. `alone` means that its node has no
    other port.
    """
    if not endpoint.port:
        return
    host, port = split_address(endpoint.address)
    try:
        await reach.resolve(host, port)
    except reach.Forbidden:
        yield None
        return
    except OSError:
        return
    if endpoint.kind in ("", "http"):
        async for spoken in _explore(endpoint, alone=alone):
            yield spoken
        return
    kind = endpoint.kind
    if kinds.facts_of(kind).greeting and _has_rival(kind):
        kind = _kind_of_greeting(await _first_reply(endpoint.address, b"", KNOCK_TIMEOUT) or b"") or kind
    yield (expected := await _check_as_kind(kind, endpoint))
    if not (alone or expected.heard or kind_at(endpoint.own_port) == endpoint.kind):
        async for spoken in _explore(replace(endpoint, kind=""), alone=False):
            if spoken and spoken.well:
                yield spoken


def _has_rival(kind: str) -> bool:
    """Returns whether another kind has the same usual port. A fork may then share the program and image too."""
    ports = set(kinds.facts_of(kind).ports)
    return any(name != kind and ports.intersection(other.ports) for name, other in kinds.every())


async def _explore(endpoint: Endpoint, *, alone: bool) -> AsyncIterator[Spoken | None]:
    """Tries protocols on a port of unknown kind, and yields what is known after each answer. None means that it is not
    offered.
    """
    greeting = await _first_reply(endpoint.address, b"", GREETING_TIMEOUT)
    if greeting is None:
        return
    if greeting.startswith(b"SSH-"):
        yield None
        return
    yield replace(spoken_without_answer(endpoint), heard=True)
    spoken = (
        Spoken("tcp", endpoint.connection, heard=True) if greeting else await _check_as_web_server(endpoint)
    )
    yield spoken
    if spoken.kind == "tcp":
        if kind := _kind_of_greeting(greeting) if greeting else await _knock(endpoint.address):
            yield replace(await _check_as_kind(kind, endpoint), heard=True)
    elif spoken.kind == "http" and (shown := await _ask_by_front_page(endpoint, spoken)):
        yield shown
    elif spoken.kind == "http" and not alone:
        purpose = await admin_pages.auxiliary(endpoint.address, build(Connection, spoken.connection))
        yield (spoken := replace(spoken, auxiliary=purpose))
        if endpoint.balances and (url := await admin_pages.find_statistics_url(endpoint.address)):
            only = purpose or url == f"http://{endpoint.address}/"
            connection = {**spoken.connection, "statistics": url}
            yield replace(spoken, connection=connection, auxiliary=Auxiliary.YES if only else purpose)


async def _ask_by_front_page(endpoint: Endpoint, web: Spoken) -> Spoken | None:
    """Checks a port as the kind whose front page it shows, with the web server's TLS. Returns None if it shows none."""
    tls: Json = {name: web.connection[name] for name in ("tls", "verify") if name in web.connection}
    reached = replace(endpoint, connection={**endpoint.connection, **tls})
    kind = await admin_pages.kind_shown(endpoint.address, build(Connection, reached.connection))
    return replace(await _check_as_kind(kind, reached), heard=True) if kind else None


def _kind_of_greeting(greeting: bytes) -> str:
    """The kind of a server that speaks first; "" for an unknown one."""
    greeting_kinds = ((name, kind.greeting) for name, kind in kinds.every() if kind.greeting)
    return next((name for name, pattern in greeting_kinds if re.match(pattern, greeting)), "")


async def _knock(address: str) -> str:
    """Sends each kind's test message to a server that speaks no HTTP, and returns the kind that it answers as, or "".
    Behind a balancer, a greeting may come late.

    The knocks go side by side, so that a silent port takes no longer with each new kind.
    """
    knocks = {name: kind.knock for name, kind in kinds.every() if kind.knock}
    replies = await asyncio.gather(
        *(_first_reply(address, knock.message, KNOCK_TIMEOUT) for knock in knocks.values())
    )
    for (kind, knock), reply in zip(knocks.items(), replies, strict=True):
        if reply and (found := kind if re.match(knock.answer, reply) else _kind_of_greeting(reply)):
            return found
    return ""


async def _ask_cluster_name(address: str, spoken: Spoken) -> str:
    node = Node("", address, kind=spoken.kind, connection=build(Connection, spoken.connection))
    with suppress(EngineError, WireError, OSError, *ODD_ANSWER):
        session = probe_for(spoken.kind).session(node)
        try:
            return await asyncio.wait_for(session.cluster(), ANSWER_TIMEOUT)
        finally:
            await session.close()
    return ""


async def _ask_primary_address(address: str, spoken: Spoken) -> str:
    node = Node("", address, kind=spoken.kind, connection=build(Connection, spoken.connection))
    view = (await ask(probe_for(spoken.kind), node, ANSWER_TIMEOUT)).view
    return view.leader if view and view.follows and view.leader else ""


async def _first_reply(address: str, message: bytes, timeout: float) -> bytes | None:
    """Connects, sends `message`, and returns the server's first bytes: b"" if it is silent, None without a connection."""
    try:
        reader, writer = await open_connection(*split_address(address))
    except OSError:
        return None
    reply = b""
    try:
        with suppress(OSError, EOFError):
            writer.write(message)
            reply = await asyncio.wait_for(reader.read(64), timeout)
            if not message and (facts := kinds.find_banning_kind(reply)):
                await asyncio.wait_for(facts.end_handshake(reply, reader, writer), KNOCK_TIMEOUT)
        return reply
    finally:
        writer.transport.abort()


async def _check_as_kind(kind: str, endpoint: Endpoint) -> Spoken:
    connection, answer = await _check_and_adapt_tls(kind, endpoint.address, _connection(kind, endpoint))
    if (
        (user := kinds.facts_of(kind).default_user)
        and answer.health is Health.UP
        and "user" not in connection
    ):
        named, refusal = await _check_and_adapt_tls(kind, endpoint.address, {**connection, "user": user})
        if refusal.field == "password":
            return spoken_from_answer(kind, named, refusal)
    return spoken_from_answer(kind, connection, answer)


def spoken_from_answer(kind: str, connection: Json, answer: Answer) -> Spoken:
    missing = MISSING.get(answer.field, ())
    if "password" in missing and kinds.facts_of(kind).has_users:
        missing = MISSING["password" if "user" in connection else "user"]
    well = answer.health is Health.UP
    spoken = Spoken(kind, connection, missing, well, heard=well or bool(missing))
    return spoken if well else replace(spoken, problem=answer.text, is_untrusted=answer.field == "ca")


async def _check_and_adapt_tls(kind: str, address: str, connection: Json) -> tuple[Json, Answer]:
    """Asks with the probe for `kind`, and adds to the connection what the answers show to be needed."""
    mends: dict[str, Json] = {"tls": {"tls": True}, "ca": {"verify": False}}
    if demands_verification(connection):
        del mends["ca"]
    while True:
        node = Node("", address, kind=kind, connection=build(Connection, connection))
        usual = ANSWER_TIMEOUT * (TLS_FACTOR if _is_store_with_tls(kind, connection) else 1)
        answer = await ask(probe_for(kind), node, node.connection.timeout or usual, views=False)
        mend = mends.pop(answer.field, None)
        if mend is None:
            return connection, answer
        connection = {**connection, **mend}


def demands_verification(connection: Json) -> bool:
    """Tells whether the user has asked for a verified certificate, as with `sslmode=verify-full` or a CA file."""
    modes = (str(value).lower() for value in connection.get("options", {}).values())
    return bool(connection.get("verify", connection.get("ca"))) or any(
        mode.startswith("verify") for mode in modes
    )


def verifies(connection: Json) -> bool:
    """Tells whether a client with this connection checks the server's certificate."""
    return demands_verification(connection) or bool(connection.get("tls") and connection.get("verify", True))


async def _check_as_web_server(endpoint: Endpoint) -> Spoken:
    """Finds out whether the port speaks HTTP, and at which path it answers well, or gRPC, or else only TCP."""
    connection, answer = await _check_and_adapt_tls("http", endpoint.address, endpoint.connection)
    spoken = replace(spoken_from_answer("http", connection, answer), heard=True)
    if pages := await healthy_pages(endpoint.address, build(Connection, connection), endpoint.health_pages):
        paths = tuple(page["path"] for page in pages if page.get("port") == pages[0].get("port"))
        return Spoken("http", {**connection, **pages[0]}, well=True, heard=True, health_paths=paths)
    if spoken.well or "password" in spoken.missing:
        return spoken
    if answer.field == "http2":
        grpc = await _check_as_kind("grpc", endpoint)
        return grpc if grpc.well else replace(spoken, connection={**connection, "http2": True})
    for path in HEALTH_PATHS if answer.health is Health.FAILING else ():
        reached = {**connection, "path": path}
        if (await _check_and_adapt_tls("http", endpoint.address, reached))[1].health is Health.UP:
            return Spoken("http", reached, well=True, heard=True)
    return spoken if answer.health is Health.FAILING else Spoken("tcp", endpoint.connection, heard=True)


async def healthy_pages(address: str, connection: Connection, pages: Sequence[Json]) -> list[Json]:
    """Returns the pages that answer as a healthy Actuator does. A status of 200 is not enough, since a login page may
    give that at any path.
    """
    nodes = (Node("", address, kind="http", connection=connection.over(page | IS_UP)) for page in pages)
    answers = await asyncio.gather(*(ask(probe_for("http"), node, DEADLINE, views=False) for node in nodes))
    return [page for page, answer in zip(pages, answers, strict=True) if answer.health is Health.UP]
