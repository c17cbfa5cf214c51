from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Generic, TypeVar

from engine.clients import Session, outcome
from engine.records.calls import Place
from engine.target import Target
from engine.wire import WireError
from engine.wire.closing import Closing

C = TypeVar("C", bound=Closing)


@dataclass(eq=False)
class HttpSession(Session, Generic[C]):
    """Connections to all nodes, of which one is asked, and after an error the next one."""

    target: Target
    nodes: Sequence[C]
    place: Place

    @contextmanager
    def next_node(self) -> Iterator[C]:
        """Yields the node whose turn it is, and moves on after an error. Raises Failed or Unknown."""
        number = self.place.next()
        self.asked = self.target.nodes[number].name
        ok = False
        try:
            yield self.nodes[number]
            ok = True
        except WireError as error:
            raise outcome(error) from None
        finally:
            if not ok:
                self.place.failed()

    async def close(self) -> None:
        for node in self.nodes:
            await node.close()
