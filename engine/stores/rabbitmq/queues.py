"""Asks RabbitMQ's management API for the leader of a queue, for partitions, and whether the workload's queue is down."""

import asyncio
import re
import time
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import quote, urlencode

import orjson

from engine.formats.text import join
from engine.probes import MARK, View
from engine.stores.rabbitmq.protocol import QUEUE_PREFIX
from engine.target.management_port import Management
from engine.wire import NO_TLS, WRONG_PASSWORD, Lost, NotConnected, WireError

PAUSE = 0.1  # seconds between two questions: each costs the broker a login and a call to every member
NODES_WAIT = 0.5  # seconds that a view waits for a new list of the nodes
REMEDY = "enable rabbitmq_management, or set the option management_port"
PLAIN_REMEDY = "set the option management_tls to no"
UNDER_TEST = rf"^{re.escape(QUEUE_PREFIX)}[0-9]+\."


@dataclass
class Queues:
    """Of one virtual host, as one node sees them. Its methods raise WireError."""

    api: Management
    vhost: str
    named: str  # "" for the queue called chaosboard
    _me: str = ""
    _tested: str = ""
    _next_question: float = 0.0
    _nodes: list[dict[str, Any]] = field(default_factory=list)  # the latest list
    _listing: asyncio.Task[None] | None = None

    async def view(self) -> View:
        await asyncio.sleep(self._next_question - time.monotonic())
        self._next_question = time.monotonic() + PAUSE
        if not self._me:
            self._me = (await self._get("overview") or {}).get("node", "")
        if not self._me:
            raise Lost("the management API does not name its node; give the user the tag monitoring")
        queue = await self._queue(self.named or MARK) or {}
        if not self._listing or self._listing.done():
            self._listing = asyncio.create_task(self._list_nodes())
            if len(queue.get("online") or ()) == len(queue.get("members") or ()):  # else it may hang
                await asyncio.wait([self._listing], timeout=NODES_WAIT)
        return _mark_if_in_minority(_view_of_queue(self._me, queue), queue, self._nodes)

    async def _list_nodes(self) -> None:
        """Refreshes the list of nodes. It runs in the background, since a frozen node may block it."""
        with suppress(WireError):
            self._nodes = await self._get("nodes") or []

    def close(self) -> None:
        if self._listing:
            self._listing.cancel()

    async def is_down(self) -> bool:
        """Whether the queue under test is a classic one, on a node that is down."""
        self._tested = self._tested or await self._newest_workload_queue()
        queue = await self._read_tested_queue() if self._tested else None
        return bool(queue and queue.get("type") == "classic" and not _leader_of(queue))

    async def _newest_workload_queue(self) -> str:
        listed = await self._list_queues(UNDER_TEST)
        return max((str(queue["name"]) for queue in listed), default="")

    async def _read_tested_queue(self) -> Any:
        """Returns the workload's queue. RabbitMQ 3 shows a classic queue on a dead node only in a listing."""
        found = await self._queue(self._tested)
        return found or next(iter(await self._list_queues(f"^{re.escape(self._tested)}$")), None)

    async def _list_queues(self, pattern: str) -> list[Any]:
        query = {"name": pattern, "use_regex": "true", "page": 1, "page_size": 500}
        page = await self._get(f"queues/{quote(self.vhost, safe='')}", **query)
        return list(page["items"]) if page else []

    async def _queue(self, name: str) -> Any:
        return await self._get(f"queues/{quote(self.vhost, safe='')}/{quote(name, safe='')}")

    async def _get(self, path: str, **query: object) -> Any:
        """Returns a page of the management API, or None for a 404. It skips statistics, which ask every node."""
        try:
            answer = await self.api.get(f"/api/{path}?{urlencode({**query, 'disable_stats': 'true'})}")
        except NotConnected as error:
            self._me = ""
            remedy = PLAIN_REMEDY if str(error) == NO_TLS else REMEDY
            raise NotConnected(
                f"no management API at port {self.api.pool.port} ({error}); {remedy}"
            ) from None
        if answer.status == 401:
            raise Lost(f"of the management API: {WRONG_PASSWORD}, or the user lacks the tag monitoring")
        if answer.status == 404 and path != "overview":
            return None
        if answer.status != 200:
            raise Lost(f"the management API says status {answer.status}")
        try:
            return orjson.loads(answer.body)
        except orjson.JSONDecodeError:
            raise Lost("not a response from RabbitMQ's management API") from None


def _view_of_queue(me: str, queue: dict[str, Any]) -> View:
    """Returns the node's view of the queue: its leader, and whether this node's member is online."""
    members = queue.get("members") or ()
    is_offline = me in members and me not in queue.get("online", members)
    if queue.get("type") == "classic" and not queue.get("policy"):  # a policy may add mirrors
        members = [queue.get("node")]
    behind = "its member of the queue is not online" if is_offline else ""
    return View(me, _leader_of(queue), behind=behind, has_copy=not members or me in members)


def _mark_if_in_minority(view: View, queue: dict[str, Any], nodes: list[dict[str, Any]]) -> View:
    """Marks a node as behind if it sees most nodes as down. In an even split, the leader is not marked.

    With Mnesia, that can outlast the fault. The node then passes its checks, but its record of a quorum queue stays
    as it was, and may name it as the leader long after another one was elected.
    """
    down = [node["name"] for node in nodes if not node.get("running", True)]
    running = len(nodes) - len(down)
    if not down or running > len(down) or (running == len(down) and view.leader == view.me):
        return view
    members = set(queue.get("members") or ())
    may_be_replaced = len(members.intersection(down)) > len(members) / 2
    leader = None if may_be_replaced else view.leader
    return view._replace(leader=leader, behind=f"it counts {join(down)} as down")


def _leader_of(queue: dict[str, Any]) -> str | None:
    """Returns the queue's leader, or for a classic queue its node while that runs, or None."""
    if queue.get("type") == "classic":
        return queue.get("node") if queue.get("state") not in ("down", "stopped", "crashed") else None
    return queue.get("leader") or None
