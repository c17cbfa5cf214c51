"""Drivers report the state of a node before, during and after a fault with these types."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

from engine.formats.json_object import Json
from engine.formats.text import count, join

Captured = Json  # the state before a fault, as the driver that captured it needs it


@dataclass(frozen=True)
class ReadBack:
    """What the system shows of a fault: `gone` is None where it could not be read.

    `untouched`: the fault never had an effect, as a signal that a process ignores. `replaced`: something of the fault
    is left, but has no effect any more, because the process or pod that it was for was replaced. `returning`: nothing more
    can be done, and the node is starting, which takes as long as it needs. `own_wait` are the seconds of the rollback in
    which chaosboard waited for a supervisor that did not start the node: they are no recovery time.
    `lifted_at` is when the rollback had done its work, in monotonic ns.
    """

    gone: bool | None
    text: str
    untouched: bool = False
    replaced: bool = False
    returning: bool = False
    own_wait: float = 0.0
    lifted_at: int | None = field(default=None, compare=False)


class Delayed(str):
    """The note of an injection that spent its first `seconds` on preparing, and harmed nothing meanwhile."""

    seconds = 0.0

    @classmethod
    def by(cls, seconds: float, text: str = "") -> "Delayed":
        note = cls(text)
        note.seconds = seconds
        return note


@dataclass(frozen=True)
class Effect:
    """One measurement of an active fault at its target.

    `holds` says whether the fault is in place now, and is None where that could not be measured. `text` is the figure
    so far, as a clause: `hit 12 requests`, `took 98 of 100 MiB`. `enough` is false while a fault that is in place has
    not done what it is for: `hit 0 requests`, `took 1 of 100 MiB`. `ended`: the fault took effect and is over by itself,
    as when a supervisor has replaced the killed process.
    """

    holds: bool | None
    text: str = ""
    enough: bool = True
    ended: bool = False
    hits: int | None = None  # of a fault that counts what it hits: these add up over its nodes and links
    unit: str = ""  # of the hits: request, connection, datagram, packet or lookup
    estimated: bool = False  # the hits are a share of what was counted
    calls: Sequence[Json] = ()  # readings of the meters on a node's outgoing calls
    unread: bool = False  # TLS kept the fault from the calls, and `text` has the remedy
    mechanism: str = ""  # see `Fault.mechanism_of`
    interrupted: bool = False  # its rules or its process were removed, as by a reload of nftables
    absent: bool = False  # the victim is down or frozen now, so nothing should answer at the node's address
    leaked: bool = False  # traffic has got past it: as `text` says, or else because it was interrupted
    countered: bool = False  # the system has ended it as its reaction, as by restarting a frozen container

    @classmethod
    def counted(cls, holds: bool, hits: int, unit: str, *, estimated: bool = False) -> "Effect":
        """Returns the effect of a fault that counts its hits, with a text such as `hit 12 requests`."""
        text = f"hit {'about ' if estimated else ''}{count(hits, unit)}"
        return cls(holds, text, hits > 0, hits=hits, unit=unit, estimated=estimated)

    @classmethod
    def total(cls, effects: Iterable["Effect"]) -> "Effect | None":
        """Adds up the effects that count hits, or returns None if none does. One hit anywhere is enough."""
        counting = [effect for effect in effects if effect.hits is not None]
        if not counting:
            return None
        sums: dict[str, int] = {}
        for effect in counting:
            sums[effect.unit] = sums.get(effect.unit, 0) + (effect.hits or 0)
        estimated = any(effect.estimated for effect in counting)
        holds = all(effect.holds for effect in counting)
        total = cls.counted(holds, sum(sums.values()), counting[0].unit, estimated=estimated)
        figures = join([count(hits, unit) for unit, hits in sums.items()])
        return replace(total, text=f"hit {'about ' if estimated else ''}{figures}")


@dataclass(frozen=True)
class Usage:
    """The limits of a node as the kernel has them (None: no limit), and how often the node has met them."""

    cpu: float | None = None  # processors
    memory: int | None = None  # bytes
    throttled: float = 0.0  # seconds that it waited for processor time
    used: int = 0  # bytes
    hits: int = 0  # of the memory limit
    kills: int = 0  # processes that the kernel ended for lack of memory
