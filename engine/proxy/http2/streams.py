"""Numbers of streams, which differ between client and node after a toxic has hit the first one."""

from collections import deque
from dataclasses import dataclass

MAX_ENDED = 1_000  # ended streams to remember, because frames of them may still arrive
Fields = list[tuple[bytes, bytes]]


@dataclass(slots=True)
class Block:
    """A list of headers. The first one on a stream `opens` it; one that `ends` is the last of its sender."""

    stream: int
    opens: bool
    ends: bool
    fields: Fields


class Streams:
    """Streams up to `base`, and those that the node opens, have the same number on both sides."""

    def __init__(self) -> None:
        self.base = 0
        self._next = 0
        self._at_node: dict[int, int] = {}  # by the number at the client
        self._at_client: dict[int, int] = {}  # by the number at the node
        self._ended: dict[int, set[str]] = {}  # the sides that ended a stream, by its number at the client
        self._ended_by_both: deque[int] = deque()

    def begin(self, base: int) -> None:
        """Gives new numbers to streams after `base`."""
        self.base, self._next = base, base + 2 if base % 2 else base + 1

    def open(self, stream: int) -> int:
        """Opens a stream of the client, and returns its number at the node."""
        self._at_node[stream], self._at_client[self._next] = self._next, stream
        self._next += 2
        return self._next - 2

    def at_node(self, stream: int) -> int | None:
        """Returns the node's number for the client's `stream`, or None if the node doesn't know it."""
        return stream if stream <= self.base else self._at_node.get(stream)

    def at_client(self, stream: int) -> int:
        return self._at_client.get(stream, stream)

    def last_at_client(self, last: int) -> int:
        """The client's number of the last stream up to the node's number `last`."""
        numbers = (client for node, client in self._at_client.items() if node <= last)
        return max(numbers, default=min(last, self.base))

    def end(self, stream: int, by: str, at_once: bool) -> None:
        """Notes that one side has ended the client's `stream`, or both if `at_once`. The oldest ended streams are
        forgotten.
        """
        if stream not in self._at_node:
            return
        ended = self._ended.setdefault(stream, set())
        ended |= {"client", "node"} if at_once else {by}
        if len(ended) == 2:
            del self._ended[stream]
            self._ended_by_both.append(stream)
        if len(self._ended_by_both) > MAX_ENDED:
            self._at_client.pop(self._at_node.pop(self._ended_by_both.popleft(), 0), None)
