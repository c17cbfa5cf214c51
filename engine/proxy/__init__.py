"""The link proxy: listens where clients reach a node, forwards to the node, and disturbs the traffic.

One process, one thread: `loop` (epoll and timers), `link` (a listener and its toxics), `connection` and `flow`
(the traffic), `toxics/` (one file each). It has two interfaces, and neither sees the links of the other: `api`
is Toxiproxy's HTTP API, and `orders` are calls of one JSON line each, over a unix socket in the state directory
that the proxy serves. This module makes those calls:

    {"do": "hello"}                  -> {"links": {listen: upstream}, "pid": 4711, "version": "…"}
    {"do": "links"}                  -> {"links": [{"listen", "upstream", "seconds", "connections", "marks"}]}
    {"do": "succeed", "command": [python, …], "folder": "/"}    runs another program of the proxy in its place
    {"do": "open", "listen": "127.0.0.1:8080", "upstream": "127.0.0.1:18080"}    -> {"opened": whether it is new}
    {"do": "close", "listen": …}
    {"do": "tell_apart", "listen": …, "members": {"n1": ["/run/n1.pid"], "n2": [4711]}}
    {"do": "disturb", "listen": …, "mark": "…", "how": {"delay": 0.1, "jitter": 0.0}, "until": epoch,
     "openers": ["n1", ""]}
    {"do": "clear", "listen": …, "mark": "…"}
    {"do": "read", "listen": …}      -> {"marks": [...]}, and with "count": true also {"hits": {mark: [12, "request"]}}
    {"do": "read", "listen": …, "calls": true, "mark": "…", "openers": ["n1"]}    -> {"calls": a meter's Reading}
    {"do": "read", "listen": …, "mark": "…", "trace": {"since": ns, "aim": …}}    -> {"exchanges": [...]}

`how` is a `LinkDisturbance`. `openers` limits the disturbance to connections that these members
opened: `tell_apart` names members by their pid files or pids, and "" is everybody else. The proxy itself ends
each disturbance at its `until`, even if chaosboard is dead by then.
"""

import hashlib
import os
import time
from collections.abc import Mapping, Sequence
from functools import cache
from pathlib import Path
from typing import Any, Required, TypedDict

from engine.errors import EngineError, Unreachable
from engine.host.restarting.respawn import start_part
from engine.target.capabilities import Effect
from engine.target.disturbances import LinkDisturbance
from engine.wire import json_line

MAX_SOCKET_PATH = 103  # bytes; Linux allows 107
START_TIMEOUT = 20.0  # seconds, for a busy host
ANSWER_TIMEOUT = 20.0  # seconds; after the order `succeed`, a new program starts first
POLL_INTERVAL = 0.02  # seconds


class Order(TypedDict, total=False):
    """What the proxy is to `do`, with the keys that go with it."""

    do: Required[str]
    listen: str
    upstream: str
    retry_for: float  # seconds for which a new connection waits until the node listens
    command: Sequence[str]
    folder: str
    members: Mapping[str, Sequence[str | int]]
    mark: str
    how: LinkDisturbance
    until: float  # epoch seconds
    openers: Sequence[str]
    to: Sequence[str]  # for `exec`, in place of `listen` and `openers`: "host:port" of the destination
    pid: int  # for `exec`: only the calls of this process and its descendants
    calls: bool  # calls are to be measured, and the answer is to have `calls`
    count: bool  # the answer is to have `hits`
    trust: bool  # the answer is to have `trusted`
    trace: Mapping[str, Any]  # a TraceOrder for the toxic `fail_call` of `mark`; the answer has `exchanges`


class OpenLink(TypedDict):
    """A link as the order `links` tells it."""

    listen: str
    upstream: str
    seconds: float  # since it was opened
    connections: int
    marks: list[str]


class Answer(TypedDict, total=False):
    """The keys depend on the order."""

    links: Any  # the upstream addresses by their own, or a list of OpenLink
    pid: int
    version: str
    opened: bool
    stands: bool  # of a redirect: it serves a whole run, not one fault
    serves: str  # of `engine.proxy.outgoing`: the node and destination for which it stands a whole run
    proxied: bool  # likewise: it has a link
    marks: list[str]  # of the disturbances on the link
    hits: dict[str, tuple[int, str]]  # by mark: how many, and of what; an older proxy does not count
    figures: dict[str, dict[str, int]]  # by mark: what else the disturbance has seen
    obstacles: dict[str, str]  # by mark: why calls passed unchanged
    trusted: list[str]  # the "host:port" whose calls it may decrypt
    calls: Mapping[str, object]  # an `engine.proxy.metering.meter.Reading`
    exchanges: Sequence[Mapping[str, Any]]  # absent where `mark` traces nothing
    error: str  # in place of all others


class Gone(Unreachable):
    """No proxy runs, so all its disturbances have ended. Not raised for a proxy that only hangs."""


@cache
def version() -> str:
    """Returns a digest of the proxy's source code, as it was at the first call."""
    digest = hashlib.sha256()
    engine = Path(__file__).parents[1]
    of_stores = (file for part in ("calls", "refused_writes") for file in engine.glob(f"stores/**/{part}.py"))
    for file in sorted([*engine.glob("proxy/**/*.py"), *of_stores]):
        digest.update(file.read_bytes())
    return digest.hexdigest()[:12]


def path(folder: Path) -> Path:
    """The socket of the proxy. Raises EngineError if its path is too long for a unix socket."""
    socket = folder / "proxy.sock"
    if len(os.fsencode(socket)) > MAX_SOCKET_PATH:
        raise EngineError(
            f"The path of the state directory is too long for a Unix socket: {folder}.",
            f"Set CHAOSBOARD_STATE to a path of at most {MAX_SOCKET_PATH - len('/proxy.sock')} characters.",
        )
    return socket


def call(folder: Path, message: Order) -> Answer:
    """Sends an order to the link proxy and returns its answer. Raises Gone if none runs, Unreachable if it is silent,
    EngineError if it refuses.
    """
    try:
        answer: Answer | None = json_line.call(path(folder), message, ANSWER_TIMEOUT)
    except (ConnectionError, FileNotFoundError):
        raise Gone(
            "The link proxy is not running.", "Start chaosboard, which also starts the proxy."
        ) from None
    except (OSError, ValueError):
        raise Unreachable(
            "The link proxy is not responding.", "Start chaosboard, which also starts the proxy."
        ) from None
    if not isinstance(answer, dict):
        raise Gone(
            "The link proxy ended before it had answered.", "Start chaosboard, which also starts the proxy."
        )
    if "error" in answer:
        raise EngineError(str(answer["error"]))
    return answer


def effect(answer: Answer, mark: str) -> Effect:
    """Returns the measured effect of the disturbance `mark`, from the proxy's answer to `read` with `count`."""
    if mark not in answer["marks"]:
        return Effect(False)
    if (obstacle := answer.get("obstacles", {}).get(mark)) and not answer["hits"][mark][0]:
        return Effect(True, obstacle, enough=False, unread=True)
    return Effect.counted(True, *answer["hits"][mark]) if "hits" in answer else Effect(None)


def ensure(folder: Path) -> bool:
    """Starts the proxy of the state directory `folder` if none answers; True if it was started."""
    try:
        call(folder, {"do": "hello"})
        return False
    except Unreachable:
        pass
    start_part("engine.proxy.server", "links", folder)
    wait(folder)
    return True


def wait(folder: Path) -> None:
    """Waits until the proxy of the state directory answers. Raises Unreachable after START_TIMEOUT."""
    deadline = time.monotonic() + START_TIMEOUT
    while time.monotonic() < deadline:
        try:
            call(folder, {"do": "hello"})
            return
        except Unreachable:
            time.sleep(POLL_INTERVAL)
    raise Unreachable("The link proxy did not come up.", f"See {folder / 'links.log'}.")
