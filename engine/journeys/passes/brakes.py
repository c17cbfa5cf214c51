"""The brakes of a journey, one for each address. See `engine.wire.silence`."""

from collections import defaultdict
from collections.abc import Callable

from engine.journeys.sites import Origin
from engine.wire.silence import SHARE, Brake, Server

Servers = defaultdict[Origin, Server]


class Brakes:
    """They hold nothing back unless `engage` is called before the first request."""

    def __init__(self) -> None:
        self._share = 0.0
        self._servers: Servers = defaultdict(Server)
        self._on_blind_spot: Callable[[int, int], None] | None = None
        self._brakes: dict[tuple[Origin, float], Brake] = {}

    def engage(self, servers: Servers, on_blind_spot: Callable[[int, int], None]) -> None:
        """Turns the brakes on. Journeys that share `servers` keep their rates while one of them gets answers."""
        self._share, self._servers, self._on_blind_spot = SHARE, servers, on_blind_spot

    def at(self, origin: Origin, timeout: float) -> Brake:
        """Returns the brake for an address. Requests with another timeout, such as data checks, get another."""
        brake = self._brakes.get((origin, timeout))
        if brake is None:
            server = self._servers[origin.usual]
            brake = self._brakes[origin, timeout] = Brake(timeout, self._share, self._on_blind_spot, server)
        return brake

    def ease(self) -> None:
        for brake in self._brakes.values():
            brake.ease()
