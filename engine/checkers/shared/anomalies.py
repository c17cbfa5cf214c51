"""The name of each kind of finding, and what it means for the users of a system."""

from collections.abc import Iterable
from typing import NamedTuple


class Anomaly(NamedTuple):
    title: str
    means: str


TIMED = " in real time"
ONE_HOLDER = "one holder at a time"  # what is expected of a lock
TWO_HOLDERS, LATE_UPDATE, MISSING_UPDATES = "two holders", "late update", "missing updates"
OF_LOCKS = (TWO_HOLDERS, LATE_UPDATE, MISSING_UPDATES)
NAMES = {
    "not linearizable": Anomaly(
        "Not linearizable", "Clients got answers that would be impossible with a single copy of the data."
    ),
    "not sequentially consistent": Anomaly(
        "Not sequentially consistent", "No single order of operations explains what all clients saw."
    ),
    "lost": Anomaly("Lost write", "The write was acknowledged, but was missing later."),
    "unexpected": Anomaly("Unexpected value", "A read returned a value that was never written successfully."),
    "duplicated": Anomaly("Duplicate value", "A value written once came back more than once."),
    "stale": Anomaly("Stale read", "A read missed a write that was already acknowledged."),
    "stale read": Anomaly("Stale read", "The read came from a replica that lagged more than allowed."),
    "resurrected": Anomaly(
        "Value vanished and came back", "One replica was missing data that other replicas had returned."
    ),
    "vanished": Anomaly("Vanished value", "A value that was read before is missing from a later read."),
    "read your writes": Anomaly("Read-your-writes violation", "A client did not see its own write."),
    "monotonic reads": Anomaly("Non-monotonic read", "A client saw an older value after a newer one."),
    "monotonic writes": Anomaly(
        "Non-monotonic writes", "A client's writes became visible in a different order than it made them."
    ),
    "writes follow reads": Anomaly(
        "Writes-follow-reads violation",
        "A client read a value and then wrote. Its write became visible before the value that it had read.",
    ),
    "out of bounds": Anomaly(
        "Impossible count", "A counter's total did not match the increments that clients made."
    ),
    "fallen": Anomaly("Decreased counter", "Clients only incremented the counter, but its value went down."),
    "wrong total": Anomaly(
        "Wrong total balance", "The total of all accounts changed, although money was only moved."
    ),
    "wrong accounts": Anomaly("Wrong accounts", "Not every read returned the same accounts."),
    "overdrawn": Anomaly("Negative balance", "A transfer took more than the account had."),
    "out of order": Anomaly(
        "Queue out of order", "An item left the queue before one that was added earlier."
    ),
    "not empty": Anomaly("False empty queue", "The queue reported empty while it had items."),
    "backwards": Anomaly("Version order violation", "A key went back to an older version."),
    "one version twice": Anomaly("Duplicate version", "Two writes got the same version number."),
    "one version, two values": Anomaly("Diverged version", "One version of a key had two different values."),
    "cas of another value": Anomaly(
        "Wrong compare-and-set", "An update succeeded, although the key lacked the expected value."
    ),
    "G0": Anomaly("Dirty write (G0)", "Writes of two transactions are interleaved."),
    "G1a": Anomaly("Aborted read (G1a)", "A transaction read a write that was rolled back."),
    "G1b": Anomaly(
        "Intermediate read (G1b)", "A transaction read an unfinished write of another transaction."
    ),
    "G1c": Anomaly(
        "Circular information flow (G1c)",
        "Transactions saw each other's writes, so they can't be put in any order.",
    ),
    "G-single": Anomaly("Read skew (G-single)", "A transaction missed a write of an earlier transaction."),
    "G-nonadjacent": Anomaly(
        "Inconsistent snapshots (G-nonadjacent)", "Transactions saw the same writes in different orders."
    ),
    "G2-item": Anomaly("Write skew (G2-item)", "Transactions missed each other's writes, and all committed."),
    "lost update": Anomaly(
        "Lost update", "Two transactions changed the same value, each unaware of the other."
    ),
    "internal": Anomaly("Own write not visible", "A transaction did not see its own write."),
    "non-repeatable read": Anomaly(
        "Non-repeatable read", "A transaction read the same data twice, with different values."
    ),
    "unwritten": Anomaly("Value never written", "A read returned a value that no client wrote."),
    "duplicate": Anomaly("Duplicate append", "An element appended once is in the list twice."),
    "incompatible order": Anomaly("Incompatible orders", "Two reads returned the list in different orders."),
    "no serial order": Anomaly("Not serializable", "No order of the transactions explains the results."),
    TWO_HOLDERS: Anomaly("Two lock holders", "Two clients had the same lock at the same time."),
    LATE_UPDATE: Anomaly("Late update", "A client that had lost the lock overwrote a newer update."),
    MISSING_UPDATES: Anomaly(
        "Missing updates", "Updates under the lock were acknowledged, but missing later."
    ),
}


def anomaly(kind: str) -> Anomaly:
    """Returns the title and meaning of a kind of finding. An unknown kind is its own title."""
    if kind in NAMES:
        return NAMES[kind]
    base = NAMES.get(kind.removesuffix(TIMED))
    if base and kind.endswith(TIMED):
        return Anomaly(
            f"{base.title} (real time)",
            f"{base.means} This is an anomaly only if the real-time order of operations counts.",
        )
    return Anomaly(kind[:1].upper() + kind[1:], "")


def summary(kinds: Iterable[str], level: str = "") -> str:
    """Returns a checker's headline: its first anomaly in plain words, then the technical names of all."""
    names = list(dict.fromkeys(kinds))
    plain = anomaly(names[0].removesuffix(TIMED)).means.removesuffix(".")
    violated = f"not {level}: " if level else ""
    return f"{plain[:1].lower()}{plain[1:]} ({violated}{', '.join(names)})"
