"""Calls that pass links of this host's link proxy, which asks the kernel who opened each connection."""

from collections.abc import Callable, Sequence
from contextlib import closing, suppress

from engine import proxy, state
from engine.drivers.link import Link
from engine.drivers.local.calls_in_kernel import find_standing_actor, is_loopback
from engine.drivers.local.node_pids import key_of, pids_of
from engine.errors import EngineError, Refused, Unreachable
from engine.host import processes
from engine.host.network import networks, ports
from engine.host.network.segments import pack_address
from engine.host.network.tcp_sockets import Sockets
from engine.target import UDP, Node, normalize_address, split_address
from engine.target.capabilities import Captured
from engine.target.destination import Destination
from engine.target.disturbances import LinkDisturbance


class OnLinks:
    def capture(
        self, node: Node, pids: list[int], to: Destination, hows: Sequence[LinkDisturbance]
    ) -> Captured | None:
        """Records the proxy links that the node's calls pass, or returns None if they bypass them. May raise Refused."""
        meant = set(map(normalize_address, to.addresses))
        links = {
            listen: upstream
            for listen, upstream in _open_links().items()
            if normalize_address(listen) in meant
        }
        if (
            not links
            or networks.is_in_other_network(pids[0])
            or find_standing_actor(node, to)
            or _bypasses_links(pids, links)
        ):
            return None
        if _also_calls_directly(pids, links, to):
            return None
        if any(upstream.startswith(UDP) for upstream in links.values()):
            raise Refused(
                f"{to.name} uses UDP, but `to` supports only TCP.",
                f"Make {to.name} the target of the experiment.",
            )
        check_proxy_supports(to, hows)
        if any(how.get("hang") == "connect" for how in hows):
            _refuse_shared(to, links)
        captured = {
            "links": sorted(links),
            "member": key_of(node),
            "process": processes.identity(pids[0]),
        }
        for listen in links:
            _register_caller(node, captured, listen)
        return captured

    def begin(self, captured: Captured, mark: str) -> str:
        return ""

    def act(self, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        raise TypeError("The link proxy does not use a helper process.")

    def order(self, node: Node, captured: Captured, mark: str, order: proxy.Order) -> list[proxy.Answer]:
        answers = []
        for listen in captured["links"]:
            try:
                if order["do"] == "disturb" or order.get("calls"):
                    _register_caller(node, captured, listen)  # the node or the proxy may have been restarted
                answers.append(
                    proxy.call(state.root(), {**order, "listen": listen, "openers": [captured["member"]]})
                )
            except EngineError as error:  # else the link is closed, and nothing is left on it
                if isinstance(error, Unreachable) or order["do"] == "disturb":
                    raise
        return answers

    def end(self, captured: Captured, mark: str) -> None:
        return

    def left(self, captured: Captured, mark: str) -> str:
        return ""


def check_proxy_supports(to: Destination, hows: Sequence[LinkDisturbance]) -> None:
    """Raises Refused for a fault that the link proxy can't inject into TCP calls."""
    for how in hows:
        if "until_lookup" in how:
            raise Refused(
                f"Can't move {to.name} to a new address: the link proxy and `exec` can't intercept DNS lookups.",
                "Let the caller connect directly, without the link proxy or `exec`, and run chaosboard as root.",
            )
        if "answer" in how:
            raise Refused(
                "The link proxy can only drop blocked calls, not reject them.",
                "Remove `answer`, or use the fault reset.",
            )
        if "fail_lookups" in how:
            raise Refused(
                f"Can't make DNS lookups of {to.name} fail: the link proxy and `exec` can't intercept them.",
                "Let the caller connect directly, without the link proxy or `exec`, and run chaosboard as root.",
            )
        if why := Link().why_not_disturb(Node(to.name, ""), how):
            raise Refused(why)


def _refuse_shared(to: Destination, links: dict[str, str]) -> None:
    """Raises Refused if other hosts may use a link, since ignoring handshakes would block them too."""
    for listen in links:
        if not is_loopback(split_address(listen)[0]):
            raise Refused(
                f"Can't block new connections to {to.name} for only one caller: other hosts may use its link {listen}.",
                "Give the link a loopback address, or start the caller with exec.",
            )


def _open_links() -> dict[str, str]:
    """Maps the address of each open proxy link to its upstream address."""
    with suppress(proxy.Gone):
        return dict(proxy.call(state.root(), {"do": "hello"})["links"])
    return {}


def _bypasses_links(pids: list[int], links: dict[str, str]) -> bool:
    """Returns whether the processes connect only to the servers behind the proxy links, not to the links."""
    own, behind = ({split_address(a.removeprefix(UDP))[1] for a in ends} for ends in (links, links.values()))
    with suppress(OSError), closing(Sockets()) as sockets:
        called = {f"socket:[{s.inode}]": ends.destination_port for ends, s in sockets.open_to(own | behind)}
        used = ports.held_by(pids, called)
        return bool(used) and own.isdisjoint(used)
    return False


def _also_calls_directly(pids: list[int], links: dict[str, str], to: Destination) -> bool:
    """Returns whether the processes call a node of `to` that has no proxy link, such as another broker."""
    linked = {split_address(a.removeprefix(UDP))[1] for a in (*links, *links.values())}
    known = (split_address(normalize_address(address)) for address in to.addresses)
    others = {(pack_address(host), port) for host, port in known if port not in linked}
    with suppress(OSError), closing(Sockets()) as sockets:
        called = {
            f"socket:[{s.inode}]": ends.destination_port
            for ends, s in (sockets.open_to({port for _, port in others}) if others else ())
            if (ends.destination, ends.destination_port) in others
        }
        return bool(called and ports.held_by(pids, called))
    return False


def _register_caller(node: Node, captured: Captured, listen: str) -> None:
    """Tells the link proxy the node's current pid, so that it recognizes the node's connections."""
    pids = [captured["process"]["pid"]]
    if processes.status(captured["process"]) == "gone":
        pids = []
        with suppress(EngineError):  # a node that is down makes no calls
            pids = pids_of(node)[:1]
    proxy.call(state.root(), {"do": "tell_apart", "listen": listen, "members": {captured["member"]: pids}})
