"""Commands of etcd itself, over the JSON gateway of a member."""

import time
from dataclasses import dataclass
from typing import Any, ClassVar, TypedDict

from engine.drivers import Driver
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack
from engine.target.connected import Connected
from engine.target.connection import Connection
from engine.wire import reason

TIMEOUT = 5.0  # seconds for a member to answer
SETTLE_TIMEOUT = 10.0  # seconds; etcd adds a member only after all have been connected for 5 s
LATE_ORDER_TIME = 0.5  # seconds in which an order of a killed process may still take effect
NOWHERE = "http://127.0.0.1:1"  # the address of the member that never joins: connection refused there


class Member(TypedDict):
    """A member of the cluster."""

    id: str
    name: str
    learner: bool
    peers: list[str]  # URLs
    clients: list[str]


@dataclass(frozen=True)
class Etcd(Driver):
    """Leader and member changes of etcd. Included with services of type etcd."""

    chosen: ClassVar[bool] = False
    kinds: ClassVar[tuple[str, ...]] = ("etcd",)

    # Lead

    def capture_lead(self, node: Node, to: str, back: bool) -> Captured:
        """Records the cluster and the candidates. Raises Refused if the node does not lead or none can take over."""
        seen = _read_cluster(node)
        me = seen["me"]
        if seen["leader"] != me:
            leads = _name(seen["members"], seen["leader"])
            raise Refused(f"{node.name} is not the leader: {leads} is.", "Choose the leader.")
        others = [m for m in seen["members"] if m["id"] != me and m["name"] and not m["learner"]]
        if not others:
            raise Refused(f"{node.name} has no other voter to become the leader.")
        wanted = [m for m in others if to in ("", m["name"])]
        if not wanted:
            raise Refused(
                f"There is no voter called {to!r}.", f"Choose from: {join([m['name'] for m in others])}."
            )
        return {**seen, "to": [m["id"] for m in wanted]}

    def hand_over(self, captured: Captured) -> str:
        """Transfers the lead to the first member that takes it, and returns its name."""
        why = EngineError("No member became the leader.")
        for member in sorted(captured["to"], key=lambda id: not _is_responding(captured, id)):
            try:
                _transfer_leadership(captured, captured["address"], member)
                return _name(captured["members"], member)
            except Unreachable:
                raise
            except EngineError as error:
                why = error
        raise why

    def successor(self, captured: Captured) -> str:
        leader = _leader(captured)
        return "" if leader == captured["me"] else _name(captured["members"], leader)

    def settle(self, captured: Captured) -> None:
        """Does nothing, since etcd transfers the leadership in a single step."""

    def hand_back(self, captured: Captured) -> None:
        leader = _leader(captured)
        if leader != captured["me"]:
            _transfer_leadership(captured, _address_of(captured, leader), captured["me"])

    def led(self, captured: Captured) -> ReadBack:
        """Verifies that the cluster has a leader, by a linearizable read."""
        leader = _leader(captured)
        _post_to_any_member(captured, "/v3/kv/range", {"key": "AA==", "keys_only": True})
        name = _name(captured["members"], leader)
        return ReadBack(True, f"{name} is the leader with a majority")

    # Members

    def capture_members(self, node: Node) -> Captured:
        """Records the members. Raises Refused if one more voter would break the quorum, or one never started."""
        seen = _read_cluster(node)
        if strange := [m["peers"][0] for m in seen["members"] if not m["name"]]:
            raise Refused(
                f"The cluster already has a member that was added but never started, at {strange[0]}.",
                "Remove it first.",
            )
        voters = [m for m in seen["members"] if not m["learner"]]
        needed = (len(voters) + 1) // 2 + 1
        here = sum(m["id"] == seen["me"] or _is_responding(seen, m["id"]) for m in voters)
        if here < needed:
            raise Refused(
                f"With one more voter, a quorum would need {needed} of {len(voters) + 1} members, but only {here} respond."
            )
        return seen

    def add_member(self, captured: Captured, mark: str) -> None:
        """Adds a member that never starts, tagged with `mark`. Retries while etcd reports an unhealthy cluster."""
        end = time.monotonic() + SETTLE_TIMEOUT
        while True:
            try:
                _post(
                    Connected.of(captured).connection,
                    captured["address"],
                    "/v3/cluster/member/add",
                    {"peerURLs": [_marked_peer_url(mark)]},
                )
                return
            except EngineError as error:
                if "unhealthy cluster" not in str(error) or time.monotonic() > end:
                    raise
            time.sleep(0.2)

    def remove_member(self, captured: Captured, mark: str) -> None:
        """Removes the fault's member. It checks twice, as a killed process's request may still add it."""
        for pause in (LATE_ORDER_TIME, 0.0):
            for member in self._members_with_mark(captured, mark):
                try:
                    _post_to_any_member(captured, "/v3/cluster/member/remove", {"ID": member["id"]})
                except EngineError as error:
                    if "not found" not in str(error):
                        raise
            time.sleep(pause)

    def removed(self, captured: Captured, mark: str) -> ReadBack:
        """Verifies that the fault's member is no longer in the cluster."""
        if members := self._members_with_mark(captured, mark):
            return ReadBack(False, f"the unstarted member {members[0]['id']} is still in the cluster")
        return ReadBack(True, "the unstarted member was removed")

    def _members_with_mark(self, captured: Captured, mark: str) -> list[Member]:
        members = _parse_members(_list_members(captured))
        return [m for m in members if _marked_peer_url(mark) in m["peers"]]


def _marked_peer_url(mark: str) -> str:
    return f"{NOWHERE}?chaosboard={mark}"


def _read_cluster(node: Node) -> Captured:
    """Returns the node's address, its member id, the leader's id and the list of members."""
    address = node.upstream or node.address
    status = _post(node.connection, address, "/v3/maintenance/status", {})
    members = _parse_members(_post(node.connection, address, "/v3/cluster/member/list", {}))
    me, leader = str(status["header"]["member_id"]), str(status.get("leader", "0"))
    return {
        "address": address,
        "me": me,
        "leader": leader,
        "members": members,
        **Connected(node.connection).captured,
    }


def _parse_members(answer: Json) -> list[Member]:
    return [
        {
            "id": str(m["ID"]),
            "name": m.get("name", ""),
            "learner": bool(m.get("isLearner")),
            "peers": m.get("peerURLs", []),
            "clients": m.get("clientURLs", []),
        }
        for m in answer.get("members", ())
    ]


def _name(members: list[Member], id: str) -> str:
    return next((m["name"] for m in members if m["id"] == id), "") or "nobody"


def _member_addresses(captured: Captured) -> list[str]:
    """The addresses at which members can be asked: the node first, then the client URLs of the others."""
    others = [url for m in captured["members"] if m["id"] != captured["me"] for url in m["clients"]]
    return [captured["address"], *others]


def _address_of(captured: Captured, id: str) -> str:
    if id == captured["me"]:
        return str(captured["address"])
    urls: list[str] = next((m["clients"] for m in captured["members"] if m["id"] == id), [])
    if not urls:
        raise Unreachable(f"The client address of member {id} is unknown.")
    return str(urls[0])


def _is_responding(captured: Captured, id: str) -> bool:
    try:
        _post(Connected.of(captured).connection, _address_of(captured, id), "/v3/maintenance/status", {})
    except EngineError:
        return False
    return True


def _leader(captured: Captured) -> str:
    """The id of the leader. Raises Unreachable where no member answers, EngineError where none leads."""
    leader = str(_post_to_any_member(captured, "/v3/maintenance/status", {}).get("leader", "0"))
    if leader == "0":
        raise EngineError("No leader found.")
    return leader


def _transfer_leadership(captured: Captured, address: str, to: str) -> None:
    """Makes the leader at `address` hand over to the member `to`, and waits until that is done."""
    _post(Connected.of(captured).connection, address, "/v3/maintenance/transfer-leadership", {"targetID": to})


def _post_to_any_member(captured: Captured, path: str, body: Json) -> Json:
    """Sends the request to each member in turn, and returns the first answer or raises the first error."""
    first: EngineError | None = None
    for place in _member_addresses(captured):
        try:
            return _post(Connected.of(captured).connection, place, path, body)
        except EngineError as error:
            first = first or error
    assert first
    raise first


def _list_members(captured: Captured) -> Json:
    """Returns the member list by a linearizable read, or before etcd 3.5 by a local one."""
    try:
        return _post_to_any_member(captured, "/v3/cluster/member/list", {"linearizable": True})
    except EngineError as error:
        if "unknown field" not in str(error):
            raise
        return _post_to_any_member(captured, "/v3/cluster/member/list", {})


def _post(connection: Connection, place: str, path: str, body: Json) -> Json:
    """Sends a request to etcd at a host:port or URL. Raises Unreachable, or EngineError with etcd's message."""
    import httpx  # not above: hosts without etcd may have no httpx

    from engine.stores.etcd.protocol import describe_error  # not above: bare remote hosts have no orjson

    url = place if "://" in place else f"{'https' if connection.tls else 'http'}://{place}"
    user, password = connection.login()
    verify = connection.context() or not url.startswith("http://")  # loading the authorities takes 30 ms
    try:
        with httpx.Client(verify=verify, timeout=TIMEOUT, trust_env=False) as client:
            if user:
                login = client.post(f"{url}/v3/auth/authenticate", json={"name": user, "password": password})
                if login.status_code != httpx.codes.OK:
                    raise EngineError(
                        f"etcd at {place} says: {describe_error(login.status_code, login.content)}."
                    )
                client.headers["Authorization"] = login.json()["token"]
            answer = client.post(f"{url}{path}", json=body)
            data = answer.json()
    except (httpx.HTTPError, ValueError) as error:
        cause = error.__cause__ and error.__cause__.__cause__
        why = reason(cause) if isinstance(cause, OSError) else str(error) or "no answer in time"
        raise Unreachable(f"etcd at {place} can't be queried: {why}.", "Start it and try again.") from None
    if answer.status_code != httpx.codes.OK or not isinstance(data, dict):
        raise EngineError(f"etcd at {place} says: {_error_message(data)}.")
    return data


def _error_message(data: Any) -> str:
    return str(data.get("message") or data.get("error")) if isinstance(data, dict) else str(data)
