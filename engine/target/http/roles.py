"""Asks a node of an HTTP service for its role, as `connection.leader` describes."""

import re
from dataclasses import replace
from difflib import get_close_matches
from typing import Any, NamedTuple

from engine.parameters import build
from engine.secrets import revealed_path
from engine.target import Node, normalize_address
from engine.target.clients import http_pool
from engine.target.http import LeaderRequest, json_path, split_request
from engine.wire import Lost
from engine.wire.errors import quoted_bodies
from engine.wire.http import Response, encode
from engine.wire.words import excerpt

_COMPARED_PATH = re.compile(rf"({json_path.DOTTED.pattern}) *[=!]= *'[^']*'")


class Role(NamedTuple):
    """The fields mean the same as those of `engine.probes.View`."""

    me: str
    leader: str | None
    term: int | None
    follows: bool


class RoleReader:
    """Keeps its connections to the node."""

    def __init__(self, node: Node) -> None:
        connection = node.connection
        self._node = node
        self._settings = build(LeaderRequest, connection.leader)
        self._has_named_leader = False
        if self._settings.port:
            node = replace(node, address=f"{node.address.rpartition(':')[0]}:{self._settings.port}")
        method, path, body = map(revealed_path, split_request(self._settings.request))
        headers = connection.request_headers()
        self._request = encode(method, connection.host or node.address, path, body.encode(), headers)
        self._pool = http_pool(node, connections=4)

    async def read(self) -> Role:
        """Asks the node for its role. Raises WireError without a response, or if the settings don't fit it."""
        response = await self._pool.browse(self._request, is_calm=not self._pool.has_kept)
        try:
            return self._parse_role(response)
        except Lost:
            if response.status < 300:
                raise
            # Followers often describe themselves with a status such as 503, so it only counts now.
            raise Lost(quoted_bodies.wrong_status(response.status, "")) from None

    async def aclose(self) -> None:
        await self._pool.close()

    def _parse_role(self, response: Response) -> Role:
        settings, me = self._settings, self._node.name
        data = json_path.parse(response.text)
        if data is None:
            data = response.text.strip()  # the path @ matches plain text
        if settings.own_id:
            me = _normalize_node_id(self._find_or_raise(data, settings.own_id))
        if settings.id:
            leader = self._named_leader(data)
        elif self._claims_to_lead(response.status, data):
            leader = me
        else:
            leader = None
        follows = leader is None and not settings.id
        return Role(me, leader, self._read_term(data, is_leader=leader == me), follows)

    def _claims_to_lead(self, status: int, data: Any) -> bool:
        if self._settings.status:
            if status in (401, 403):
                raise Lost("the login is refused")
            return status == self._settings.status
        condition = self._settings.when
        if compared := _COMPARED_PATH.fullmatch(condition):
            self._find_or_raise(data, compared[1])  # JMESPath would compare null, which hides a wrong path
        claims = json_path.parse_boolean(self._find_or_raise(data, condition))
        if claims is None:
            raise Lost(f"{condition} is neither true nor false. Compare it, as in {condition} == 'leader'")
        return claims

    def _named_leader(self, data: Any) -> str | None:
        """Returns the leader that the response names, or None during an election, when the field may be empty."""
        path, node = self._settings.id, self._node
        found = json_path.find(data, path)
        if found is None:
            if json_path.walk(data, path)[1] and not self._has_named_leader:
                raise self._no_match_error(data, path)
            return None
        self._has_named_leader = True
        leader = _normalize_node_id(found)
        own = (node.address, node.upstream, *node.aliases)
        if leader and not self._settings.own_id and leader in map(normalize_address, own):
            return node.name
        return leader or None

    def _read_term(self, data: Any, *, is_leader: bool) -> int | None:
        """Returns the election term in the response, or None. Raises Lost if a leader reports no valid term."""
        if not (path := self._settings.term):
            return None
        term = str(self._find_or_raise(data, path) if is_leader else json_path.find(data, path))
        if is_leader and not term.isdecimal():
            raise Lost(f"the term {path} is not a whole number")
        return int(term) if term.isdecimal() else None

    def _find_or_raise(self, data: Any, path: str) -> Any:
        if (found := json_path.find(data, path)) is None:
            raise self._no_match_error(data, path)
        return found

    def _no_match_error(self, data: Any, path: str) -> Lost:
        problem = f"{path} matches nothing"
        if not isinstance(data, dict | list):
            return Lost(f"{problem}, as the response is not a JSON object. The path @ is the whole response")
        reached, rest = json_path.walk(data, path)
        if not (rest and reached and isinstance(reached, dict) and self._node.quotable):
            return Lost(f"{problem} in the response")
        closest = ", ".join(get_close_matches(rest[0], list(reached), cutoff=0))
        return Lost(f"{problem}. In place of {rest[0]}, the response has {excerpt(closest, {})}")


def _normalize_node_id(value: object) -> str:
    """Returns a node's ID in a form that can be compared. A URL counts as its host and port."""
    return normalize_address(re.sub(r"^https?://([^/]*).*", r"\1", str(value)))
