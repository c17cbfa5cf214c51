"""The link between clients and a node, where it is carried by a Toxiproxy server already."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from engine.drivers import Driver
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.host.footprints import Footprint, of_address
from engine.parameters import param
from engine.target import Node, split_address
from engine.target.capabilities import ReadBack
from engine.target.disturbances import LinkDisturbance, PacketDisturbance

NAME_PREFIX = "chaosboard-"  # how the names of our toxics begin
# as they are called there
KINDS = ("latency", "bandwidth", "reset_peer", "slow_close", "slicer", "limit_data")
READ_TIMEOUT = 3.0  # seconds for it to answer


@dataclass(frozen=True)
class Toxiproxy(Driver):
    """A proxy of an existing Toxiproxy server.

    Toxiproxy can't end faults by itself: chaosboard removes its toxics, and must reach the server for that. A
    partition loses the data sent during it, and its end closes the connections.
    """

    proxy: str = param(help="Name of the proxy between clients and the node.")
    api: str = param("127.0.0.1:8474", help="host:port of the Toxiproxy API.")

    def __post_init__(self) -> None:
        split_address(self.api)

    def why_not_inject(self, node: Node) -> str:
        """Returns why the proxy can't be used (missing, disabled, or with foreign toxics), or ""."""
        try:
            proxy = self._ask("GET")
        except EngineError as error:
            return str(error)
        if proxy is None:
            return f"The Toxiproxy at {self.api} has no proxy called {self.proxy}."
        if not proxy["enabled"]:
            return f"The proxy {self.proxy} is disabled in the Toxiproxy at {self.api}."
        foreign = [toxic["name"] for toxic in proxy["toxics"] if not toxic["name"].startswith(NAME_PREFIX)]
        if foreign:
            return f"The proxy {self.proxy} has toxics that are not chaosboard's: {', '.join(foreign)}."
        return ""

    def why_not_disturb(self, node: Node, how: LinkDisturbance) -> str:
        try:
            list(_build_toxics("", how))
        except ValueError as error:
            return f"Toxiproxy cannot do this to {node.name}: {error}."
        return ""

    @classmethod
    def can_disturb(cls, how: LinkDisturbance) -> bool:
        try:
            list(_build_toxics("", how))
        except ValueError:
            return False
        return True

    def victim(self, node: Node) -> str:
        try:
            proxy = self._ask("GET")
        except EngineError:
            return ""
        return f"the proxy {self.proxy}, {proxy['listen']} → {proxy['upstream']}" if proxy else ""

    def footprint(self, node: Node) -> Footprint:
        """Identifies the proxy's socket. A wildcard or loopback address stands for the API's host."""
        if (proxy := self._ask("GET")) is None:
            return Footprint()
        host, _, port = proxy["listen"].rpartition(":")
        if host in ("", "0.0.0.0", "[::]", "127.0.0.1", "[::1]", "localhost"):
            host = self.api.rpartition(":")[0]
        return of_address(f"{host}:{port}")

    def prepare(self, node: Node) -> bool:
        if why := self.why_not_inject(node):
            raise Refused(why)
        return False

    def mechanism_for(self, how: PacketDisturbance) -> str:
        return "Toxiproxy"

    def disturb(self, node: Node, mark: str, how: LinkDisturbance, until: float) -> None:
        for toxic in _build_toxics(f"{NAME_PREFIX}{mark}", how):
            if self._ask("POST", "/toxics", toxic) is None:
                raise EngineError(f"The Toxiproxy at {self.api} has no proxy called {self.proxy} any more.")

    def clear(self, node: Node, mark: str) -> None:
        for name in self._toxic_names(mark):
            self._ask("DELETE", f"/toxics/{quote(name)}")

    def cleared(self, node: Node, mark: str) -> ReadBack:
        """Verifies that the proxy has none of the fault's toxics any more."""
        try:
            left = self._toxic_names(mark)
        except Unreachable as error:
            return ReadBack(None, str(error))
        if left:
            return ReadBack(False, f"the proxy {self.proxy} still has the toxic {left[0]}")
        return ReadBack(True, f"the fault is gone from the proxy {self.proxy}")

    def _toxic_names(self, mark: str) -> list[str]:
        """Returns the names of the fault's toxics that the proxy still has."""
        proxy = self._ask("GET") or {"toxics": []}
        return [
            toxic["name"] for toxic in proxy["toxics"] if toxic["name"].startswith(f"{NAME_PREFIX}{mark}_")
        ]

    def _ask(self, method: str, path: str = "", body: Any = None) -> Json | None:
        """Calls the proxy's API and returns the answer, or None for a 404.

        Raises Unreachable where none comes, EngineError where it says no.
        """
        import httpx

        where = f"http://{self.api}/proxies/{quote(self.proxy, safe='')}{path}"
        try:
            answer = httpx.request(
                method, where, json=body, timeout=READ_TIMEOUT, trust_env=False, verify=False
            )
            document = answer.json() if answer.content else {}
        except (httpx.HTTPError, ValueError) as error:
            raise Unreachable(
                f"The Toxiproxy at {self.api} is not responding: {str(error) or type(error).__name__}.",
                "Start it, or change the address of its API.",
            ) from None
        if answer.status_code == httpx.codes.NOT_FOUND:
            return None
        if answer.is_error or not isinstance(document, dict):
            why = document.get("error", "") if isinstance(document, dict) else ""
            raise EngineError(f"The Toxiproxy at {self.api} says: {why or answer.status_code}.")
        return document


def _build_toxics(mark: str, how: LinkDisturbance) -> Iterator[Json]:
    """Translates a link disturbance into Toxiproxy's toxics. Raises ValueError if it has no match."""
    from engine.proxy import disturbance

    for ours in disturbance.toxics("", how, 0):
        kind, wanted = ours.kind, ours.attributes
        beyond = [name for name, usual in kind.extra_attributes.items() if wanted[name] != usual]
        type, toxicity = ours.type, ours.toxicity
        if type == "cut":
            type, attributes = "timeout", {"timeout": 0}
        elif type == "loss":
            type, attributes, toxicity = "reset_peer", {"timeout": 0}, wanted["share"]
        elif type in KINDS and not beyond:
            attributes = {name: round(wanted[name]) for name in kind.attributes}
            if type == "bandwidth" and not attributes["rate"]:
                raise ValueError("its lowest bandwidth is 1 kB a second")
        else:
            raise ValueError(f"it has no {' and no '.join(beyond) or ours.type.replace('_', ' ')}")
        yield {
            "name": f"{mark}_{type}_{ours.stream}",
            "type": type,
            "stream": ours.stream,
            "toxicity": toxicity,
            "attributes": attributes,
        }
