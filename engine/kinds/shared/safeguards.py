"""Safeguards and costs that several kinds share."""

from engine.kinds import IN_CLIENTS, ON_NODES, Safeguard, Setting

WAITS_FOR_DISK = "each write waits for the disk"
SLOWER_FAILOVERS = "a real failure is noticed later"
SHORTENS_PAUSE = "Writes wait for a silent follower until then, so a shorter pause remains."

SERIALIZABLE = Safeguard(
    ("isolation",),
    (
        Setting(
            "isolation",
            "serializable",
            option="client.isolation",
            code="SET TRANSACTION ISOLATION LEVEL SERIALIZABLE",
        ),
    ),
    "more transactions fail with a conflict, and must be retried",
    IN_CLIENTS,
    is_proven=True,
)


def current_reads(code: str, cost: str, where: str = IN_CLIENTS, *, is_proven: bool = False) -> Safeguard:
    """Returns the advice against stale reads. `code` is what the client does for `read_from: leader`."""
    setting = Setting("read_from", "leader", option="read_from", code=code)
    return Safeguard(("stale-read",), (setting,), cost, where, is_proven=is_proven)


def longer_timeouts(
    defaults: dict[str, int],
    unit: float,
    where: str = ON_NODES,
    syntax: str = "{}={}",
    setups: tuple[str, ...] = (),
) -> Safeguard:
    """Returns the advice to raise failure timeouts to their defaults, so that a slow leader keeps its role."""
    settings = (Setting(name, str(value), unit=unit, is_minimum=True) for name, value in defaults.items())
    return Safeguard(("leader-slow",), tuple(settings), SLOWER_FAILOVERS, where, syntax, setups=setups)
