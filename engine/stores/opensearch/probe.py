import asyncio
import re
import time
from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass, field, replace
from typing import ClassVar
from urllib.parse import quote

from engine.formats import text
from engine.formats.json_object import Json
from engine.parameters import param
from engine.probes import GOOD, MARK, Leads, Probe, Reading, Session, View, nodes_param, unanswered
from engine.stores.opensearch.client_options import api_of
from engine.stores.opensearch.protocol import ACTIVE, ODD, Api, ErrorStatus
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import Lost, WireError, diagnosis

GOOD_ENOUGH = {"green": ("green",), "yellow": ("green", "yellow"), "manager": ("green", "yellow", "red")}
VIEW_INTERVAL = 0.1  # seconds at least between two reads of a node's cluster state, which cost it much


@dataclass(frozen=True)
class Opensearch(Probe):
    """Check the cluster health through a node of OpenSearch or Elasticsearch.

    The leader has the first primary shard of the workload's index, or else of the connection's option `index`.
    Without these, the elected manager is the leader.
    """

    check: str = param(
        "yellow",
        choices=("yellow", "green", "manager", "responds"),
        help="yellow: all primary shards are active; green: all replicas too; manager: a manager is elected; "
        "responds: the node responds.",
    )
    index: str = param("", help="Index or pattern whose health counts, as in logs-*. Default: all indexes.")
    connections: int = param(16, help="Open connections per node.", least=1, most=1024)
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    needs_quorum: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if re.search(r'[\s/\\?#"<>|%]', self.index):
            raise ValueError(f"index: {self.index!r} is not an index; write it like orders or logs-*")

    def reach(self) -> Probe:
        return replace(self, check="responds")

    def line(self, connection: Connection) -> str:
        return "GET /" if self.check == "responds" else f"GET /_cluster/health/{self.index}".rstrip("/")

    def session(self, node: Node) -> Session:
        return _Session(api_of(node, self.connections), self, str(node.connection.options.get("index", "")))


@dataclass
class _Session(Session, Leads):
    api: Api
    probe: Opensearch
    index: str = ""  # whose first primary shard is on the leader
    _view: View | None = field(default=None, init=False)  # the last one
    _metric: str = field(default="", init=False)  # what the node calls the manager in its cluster state
    _viewed_at: float = field(default=0.0, init=False)

    async def look(self) -> Reading:
        try:
            if self.probe.check == "responds":
                await self._about()
                return GOOD
            health = await self.api.health(self.probe.index)
        except ErrorStatus as error:
            return Reading(False, diagnosis(str(error)))
        except WireError as error:
            return Reading(False, ODD) if str(error) == ODD else unanswered(error)
        return GOOD if health["status"] in GOOD_ENOUGH[self.probe.check] else self._unhealthy(health)

    def _unhealthy(self, health: Json) -> Reading:
        subject = f"index {self.probe.index}" if self.probe.index else "cluster"
        if (
            health["timed_out"]
            and self.probe.index
            and not health["active_shards"] + _count_inactive_shards(health)
        ):
            return Reading(False, f"{subject} does not exist")
        return Reading(
            False,
            f"{subject} is {health['status']}: {text.count(_count_inactive_shards(health), 'shard')} not active",
        )

    async def view(self) -> View:
        """Returns the node's id and its leader. It asks for the term only when the manager has changed."""
        await asyncio.sleep(self._viewed_at + VIEW_INTERVAL - time.monotonic())
        self._viewed_at = time.monotonic()
        try:
            view = self._view = self._view or await self._identify()
            if self.index:
                return _view_of_index(view.me, await self._shards())
            if (await self._state(self._metric)).get(self._metric) != view.leader:
                # An index that does not exist keeps the metadata of all others out of the answer.
                state = await self._state(f"{self._metric},metadata/{MARK}-none")
                term = state.get("metadata", {}).get("cluster_coordination", {}).get("term")
                view = self._view = View(view.me, state.get(self._metric), term)
        except WireError:
            self._view = None
            raise
        return view

    async def _shards(self) -> Json:
        """Returns the copies of each shard by its number.

        It is empty also on a node without a manager, which has an outdated routing table and refuses writes.
        """
        path = f"/_cluster/state/{self._metric},routing_table/{quote(self.index, safe='')}"
        wanted = f"{self._metric},routing_table.indices.**.shards"
        state = await self.api.ask("GET", path, local="true", filter_path=wanted)
        indexes = state.get("routing_table", {}).get("indices")
        return dict(indexes[max(indexes)]["shards"]) if indexes and state.get(self._metric) else {}

    async def _identify(self) -> View:
        product, number = _product(await self._about())
        renamed = product == "OpenSearch" and not number.startswith(("1.", "7."))  # 1 may call itself 7.10
        self._metric = "cluster_manager_node" if renamed else "master_node"
        return View(await self.api.node_id(), None)

    async def _state(self, part: str) -> Json:
        """Returns a part of the cluster state as this node has it, which may differ from the manager's."""
        wanted = f"{self._metric},metadata.cluster_coordination.term"
        return await self.api.ask("GET", f"/_cluster/state/{part}", local="true", filter_path=wanted)

    async def version(self) -> str:
        return " ".join(_product(await self._about()))

    async def cluster(self) -> str:
        uuid = str((await self._about()).get("cluster_uuid", ""))
        return "" if uuid == "_na_" else uuid  # until the node has joined one

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        found = await self.api.ask("GET", "/_cluster/settings", include_defaults="true", flat_settings="true")
        yield found["defaults"] | found["persistent"] | found["transient"]

    async def _about(self) -> Json:
        about = await self.api.ask("GET", "/")
        if "cluster_name" not in about or not isinstance(about.get("version"), dict):
            raise Lost(ODD)
        return about

    async def close(self) -> None:
        await self.api.close()


def _view_of_index(me: str, shards: Json) -> View:
    """Returns the node's view of an index, whose leader is the node with the first shard's primary."""
    primaries = (copy["node"] for copy in shards.get("0", ()) if copy["primary"] and copy["state"] in ACTIVE)
    own = [copy for copies in shards.values() for copy in copies if copy["node"] == me]
    behind = "" if all(copy["state"] in ACTIVE for copy in own) else "it is still recovering a shard"
    return View(me, next(primaries, None), behind=behind, has_copy=bool(own) or not shards)


def _count_inactive_shards(health: Json) -> int:
    return int(health["unassigned_shards"] + health["initializing_shards"])


def _product(about: Json) -> tuple[str, str]:
    is_open = about["version"].get("distribution") == "opensearch" or "OpenSearch" in about.get("tagline", "")
    return "OpenSearch" if is_open else "Elasticsearch", str(about["version"].get("number", ""))
