"""Makes a restarted node rejoin its cluster, and never found a second one.

The facts `bootstrap` and `rejoin` of a kind say what that takes. A rollback needs only what `capture` has returned.
"""

import pkgutil
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence

from engine import kinds
from engine.drivers.server_settings import start_settings
from engine.errors import Refused
from engine.host.restarting.respawn import Launch
from engine.target import Node, Target
from engine.target.capabilities import Captured, ReadBack

__all__ = ["Rejoin", "rejoin_of"]


class Rejoin(ABC):
    """What the nodes of one kind need beyond a command without the option `bootstrap`."""

    @abstractmethod
    def capture(
        self, node: Node, peers: Sequence[Node], launch: Launch | None, settings: list[str]
    ) -> Captured:
        """Records what the node needs to rejoin, with any changed `launch` under "how". Raises Refused."""

    @abstractmethod
    def command(self, captured: Captured, argv: list[str]) -> list[str]:
        """Returns the command that starts the node now. Raises Refused while it must wait for another node."""

    @abstractmethod
    def read_back(self, captured: Captured, process: ReadBack) -> ReadBack: ...

    @abstractmethod
    def refuse_outage(
        self, service: Target, down: int, captures: Sequence[Captured], *, is_crash: bool
    ) -> None:
        """Raises Refused if the cluster would not come back after `down` nodes have ended at once."""


def rejoin_of(kind: str) -> Rejoin | None:
    name = kinds.facts_of(kind).rejoin
    return pkgutil.resolve_name(name)() if name else None


def capture(node: Node, peers: Sequence[Node], launch: Launch) -> Captured:
    """Records a start command without the bootstrap option, so that the node rejoins. Raises Refused."""
    if not (pattern := kinds.facts_of(node.kind).bootstrap):
        return {}
    launch = start_settings.remove_matches(pattern, launch)
    settings = start_settings.launch_settings(launch)
    _refuse_bootstrap(node, peers, settings, "configuration")
    rejoin = rejoin_of(node.kind)
    return {"how": launch, **(rejoin.capture(node, peers, launch, settings) if rejoin else {})}


def check(node: Node, peers: Sequence[Node], starter: str, read: Callable[[], list[str]]) -> None:
    """Raises Refused if the settings with which `starter`, such as a unit, starts the node prevent a rejoin."""
    if peers and kinds.facts_of(node.kind).bootstrap:
        settings = read()
        _refuse_bootstrap(node, peers, settings, starter)
        if rejoin := rejoin_of(node.kind):
            rejoin.capture(node, peers, None, settings)


def _refuse_bootstrap(node: Node, peers: Sequence[Node], settings: list[str], place: str) -> None:
    if peers and (found := start_settings.find_matches(kinds.facts_of(node.kind).bootstrap, settings)):
        raise Refused(
            f"{node.name} would start a second cluster: its {place} has `{found[0]}`.",
            "Remove that setting. It is only needed the first time the cluster starts.",
        )


def rejoin_command(captured: Captured, argv: list[str]) -> list[str]:
    rejoin = rejoin_of(captured.get("kind", ""))
    return rejoin.command(captured, argv) if rejoin else argv


def read_back(captured: Captured, process: ReadBack) -> ReadBack:
    rejoin = rejoin_of(captured.get("kind", ""))
    return rejoin.read_back(captured, process) if rejoin else process
