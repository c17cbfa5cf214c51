"""The switchover of a Patroni cluster, which Patroni carries out when its REST API is asked to."""

import base64
import http.client
import json
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from engine import credentials
from engine.drivers._local.node_pids import pids_of
from engine.drivers._postgres.servers import Servers
from engine.errors import EngineError, Refused, Unreachable
from engine.host import listening
from engine.host.managers import patroni
from engine.json_object import Json
from engine.kinds import Failover
from engine.kinds.postgres import patroni_failover
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack
from engine.target.connection import Connection
from engine.text import join, shorten
from engine.wire import reach
from engine.wire.postgres import UNDER_PATRONI

USUAL_PORT = 8008
TIMEOUT = 10.0  # seconds for an answer
SWITCH_TIMEOUT = 60.0  # seconds; Patroni answers when the switchover is over
MAX_ANSWER = 1 << 20  # bytes
MAX_QUOTED = 200  # characters of an answer
RUNNING = ("running", "streaming")
REPLICA_NAME = r"SELECT substring(conninfo FROM 'application_name=''?([^ '']+)') FROM pg_stat_wal_receiver"


@dataclass(frozen=True)
class Api:
    url: str
    connection: Connection

    def get(self, path: str) -> Json:
        """Sends no login. Raises Unreachable."""
        status, text = self._ask("GET", path, None, {}, TIMEOUT)
        with suppress(ValueError):
            if isinstance(answer := json.loads(text), dict):
                return answer
        raise Unreachable(f"{self.url} is not Patroni's API: status {status}.")

    def members(self) -> dict[str, Json]:
        return {member["name"]: member for member in self.get("/cluster").get("members", ())}

    def switchover(self, request: Json) -> tuple[int, str]:
        """Status and text of the answer. Raises Refused for a wrong login."""
        headers = {"Content-Type": "application/json"}
        if login := credentials.reveal(self.connection.manager_login):
            headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
        status, text = self._ask("POST", "/switchover", json.dumps(request), headers, SWITCH_TIMEOUT)
        text = shorten(" ".join(text.split()), MAX_QUOTED)
        if status == 401:
            why = "refuses the login" if login else "wants a login"
            raise Refused(f"Patroni's API {why}.", "Set manager_login to user:password in the connection.")
        if status == 403:
            remedy = "Add this host to Patroni's allowlist, or add a client certificate to the connection."
            raise Refused(f"Patroni's API refuses chaosboard: `{text}`.", remedy)
        return status, text

    def _ask(
        self, method: str, path: str, body: str | None, headers: dict[str, str], timeout: float
    ) -> tuple[int, str]:
        url = urlsplit(self.url)
        host, port = url.hostname or "", url.port or USUAL_PORT
        client = http.client.HTTPConnection(host, port, timeout)
        if url.scheme == "https":
            tls = replace(self.connection, tls=True).context()
            client = http.client.HTTPSConnection(host, port, timeout=timeout, context=tls)
        try:
            reach.permit(host, port)
            with closing(client):
                client.request(method, url.path.rstrip("/") + path, body, headers)
                answer = client.getresponse()
                return answer.status, answer.read(MAX_ANSWER).decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            why = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise Unreachable(f"{self.url} is not responding: {shorten(why, MAX_QUOTED)}.") from None


def manages(servers: Servers, address: str) -> bool:
    return bool(servers.connection.manager or servers.ask(address, f"SELECT {UNDER_PATRONI}")[0][0])


def configuration(node: Node) -> Json:
    """The cluster's dynamic configuration. Raises EngineError."""
    return _api_of(Servers(node.connection), node, ()).get("/config")


def failover(node: Node, *, is_cut_off: bool = False) -> Failover:
    """By the cluster's settings, or by Patroni's defaults where its API is not found."""
    settings: Json = {}
    survives = False
    with suppress(EngineError):
        pids = pids_of(node)
        survives = any(pid not in pids for pid in patroni.processes_of(pids))
    with suppress(EngineError):
        settings = configuration(node)
    return patroni_failover(settings, survives=survives and not is_cut_off)


def capture(node: Node, peers: Sequence[Node], to: str, back: bool) -> Captured:
    """`node` is the primary. Raises Refused where Patroni would not switch over, or is not found."""
    servers = Servers(node.connection)
    api = _api_of(servers, node, peers)
    if api.get("/cluster").get("pause"):
        raise Refused("Patroni is paused.", "Run `patronictl resume`.")
    members = api.members()
    if not (leader := _leader(members)):
        raise Refused("Patroni reports no leader.", "Wait until it has elected one.")
    replicas = [name for name, member in members.items() if name != leader and _may_lead(member)]
    synchronous = [name for name in replicas if members[name]["role"] == "sync_standby"]
    if not (fit := synchronous or replicas):
        raise Refused(f"{node.name} has no replica that may become the leader.", "See `patronictl list`.")
    candidate = _member_name(servers, peers, members, to) if to else ""
    if to and candidate not in fit:
        why = f"Patroni can't switch over to {to}: it is not a {'synchronous' if synchronous else 'running'} replica."
        raise Refused(why, f"Choose from: {join(fit)}.")
    if back and synchronous and len(replicas) > len(synchronous):
        why = f"{node.name} might not become the leader again: Patroni switches over only to a synchronous replica."
        raise Refused(why, "Leave out `back`.")
    api.switchover({"candidate": ""})  # checks the login: Patroni then rejects a request without a leader
    return {"patroni": api.url, "leader": leader, "candidate": candidate, "back": back, **servers.captured}


def _api_of(servers: Servers, node: Node, peers: Sequence[Node]) -> Api:
    """The API of any member. It gets a login only after it has shown that it manages this cluster."""
    system, errors = str(servers.cluster(node.own_address)), []
    for url in dict.fromkeys(_urls(node, peers)):
        try:
            if (api := Api(url, node.connection)).get("/patroni").get("database_system_identifier") == system:
                return api
            errors.append(f"{url} belongs to another cluster.")
        except Unreachable as error:
            errors.append(str(error))
    raise Refused(
        f"Patroni manages {node.name}, but its API was not found: {errors[0]}",
        "Set `manager` in the service's connection to the URL of Patroni's API.",
    )


def _urls(node: Node, peers: Sequence[Node]) -> Iterator[str]:
    """Those of the connection. Else the ports of a Patroni of this host, or the usual one."""
    urls, addresses = node.connection.manager, list[str]()
    if not urls:
        with suppress(EngineError):
            addresses = listening.addresses(patroni.processes_of(pids_of(node)))
        urls = [f"{scheme}://{at}" for at in addresses or [f":{USUAL_PORT}"] for scheme in ("http", "https")]
    hosts = [member.own_address.rpartition(":")[0] for member in (node, *peers) if not member.absent]
    return (url.replace("://:", f"://{host}:") for host in hosts for url in urls)


def _member_name(servers: Servers, peers: Sequence[Node], members: dict[str, Json], to: str) -> str:
    """Patroni's name for the node `to`, which replicates under it. Patroni's own names are accepted too."""
    peer = next((peer for peer in peers if to in (peer.name, peer.address)), None)
    if peer and (rows := servers.ask(peer.own_address, REPLICA_NAME)) and rows[0][0] in members:
        return str(rows[0][0])
    return to


def _leader(members: dict[str, Json]) -> str:
    return next((name for name, member in members.items() if member["role"] == "leader"), "")


def _may_lead(member: Json) -> bool:
    return member["state"] in RUNNING and not _is_barred(member.get("tags", {}))


def _is_barred(tags: Json) -> bool:
    """`nofailover` decides where it is set. Otherwise a `failover_priority` below 1 means the same."""
    if tags.get("nofailover") is not None:
        return bool(tags["nofailover"])
    try:
        return int(tags.get("failover_priority", 1)) <= 0
    except (TypeError, ValueError):
        return False


@dataclass(frozen=True)
class Switchover:
    """`captured` is what `capture` gave. Patroni completes a switchover whose caller was killed."""

    captured: Captured

    @property
    def _api(self) -> Api:
        return Api(self.captured["patroni"], Servers.of(self.captured).connection)

    def hand_over(self) -> str:
        self._switch(self.captured["leader"], self.captured["candidate"])
        return self.successor()

    def _switch(self, leader: str, candidate: str) -> None:
        status, text = self._api.switchover(
            {"leader": leader, **({"candidate": candidate} if candidate else {})}
        )
        if status != 200:
            raise EngineError(f"Patroni did not switch over: `{text}`.", "See its log.")

    def successor(self) -> str:
        leader = _leader(self._api.members())
        return "" if leader == self.captured["leader"] else leader

    def hand_back(self) -> None:
        members, old = self._api.members(), self.captured["leader"]
        if (leader := _leader(members)) != old and not _why_unsettled(members, old):
            with suppress(EngineError):  # `led` tells, and the rollback tries again
                self._switch(leader, old)

    def led(self) -> ReadBack:
        members, old = self._api.members(), self.captured["leader"]
        if why := _why_unsettled(members, old):
            return ReadBack(False, why, returning=True)
        if (leader := _leader(members)) == old:
            return ReadBack(True, f"{old} is the leader")
        if self.captured["back"]:
            return ReadBack(False, f"{old} is not the leader again yet", returning=True)
        return ReadBack(True, f"{leader} is the leader, and {old} follows it")


def _why_unsettled(members: dict[str, Json], old: str) -> str:
    """Why the cluster does not have a leader that the former one follows; "" where it has."""
    if not (leader := _leader(members)) or members[leader]["state"] not in RUNNING:
        return "Patroni has no leader yet"
    own = members.get(old, {})
    if own.get("state") not in RUNNING or own.get("timeline") != members[leader].get("timeline"):
        return f"{old} does not follow {leader} yet"
    return ""
