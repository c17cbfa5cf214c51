"""Traffic control in the network namespace of the calling thread: what is marked for it is held, or narrowed.

What leaves: a root htb on each device, in which only what nftables puts into our class is shaped. What arrives:
nftables sends it through a device of ours (an ifb), and from there it arrives as if from its own. So the lease
that nftables keeps ends the shaping too; what is left then does nothing.
"""

import contextlib
import hashlib
import importlib.util
import re
import socket
from collections.abc import Mapping
from functools import cache
from typing import Any, Literal

from engine import state
from engine.errors import EngineError, Refused
from engine.host import namespaces
from engine.host.network import nft
from engine.target.disturbances import PacketDisturbance

_OURS = "chaosboard"
# Queueing disciplines that the kernel sets by itself, and that may be replaced
DEFAULT_QDISCS = {"noqueue", "pfifo_fast", "fq_codel", "mq", "fq", "pfifo", "noop"}
BURST = 0.01  # seconds of the rate that pass at once
MAX_WAIT = 0.2  # seconds for which a packet may wait for the rate
UNLIMITED_RATE = 125_000_000_000  # bytes a second: no limit
NETEM_LIMIT = 100_000  # packets that netem may hold
REORDER_DELAY = 0.01  # seconds for which a reordered packet is held, unless the fault says
_IN_ORDER_RATE = 1 << 31  # bytes a second; with any rate, netem's jitter keeps packets in order
_ROOT = 0xFFFFFFFF
_Share = Literal["duplicate", "corrupt", "loss"]
NETEM_EFFECTS = {"latency", "jitter", "duplicate", "reorder", "corrupt"}


@cache
def is_pyroute2_missing() -> bool:
    """Returns whether pyroute2 is missing, as on a host reached by ssh. Then no shaping was set up here."""
    return importlib.util.find_spec("pyroute2") is None


@cache
def kinds() -> frozenset[str]:
    """Returns which of htb, netem and tbf this kernel supports, tried in a temporary network namespace."""

    def try_all() -> frozenset[str]:
        namespaces.unshare(namespaces.NETWORK)
        tried = {"htb": {}, "netem": {"delay": 1000}, "tbf": _tbf_options(1e6)}
        return frozenset(kind for kind, options in tried.items() if _can_add_qdisc(kind, options))

    with contextlib.suppress(OSError):
        return frozenset() if is_pyroute2_missing() else namespaces.in_thread(try_all)
    return frozenset()


@cache
def can_shape() -> bool:
    """Whether this kernel has htb and ifb, and nftables can forward to a device, which that of WSL2 can't."""

    def attempt() -> bool:
        from pyroute2 import IPRoute
        from pyroute2.netlink.exceptions import NetlinkError

        namespaces.unshare(namespaces.NETWORK)
        with contextlib.suppress(NetlinkError), IPRoute() as ip:
            ip.link("add", ifname="trial", kind="ifb")
            nft.order('table netdev trial { chain arrives { fwd to "trial"; }; }')
            return True
        return False

    with contextlib.suppress(OSError, EngineError):
        return "htb" in kinds() and namespaces.in_thread(attempt)
    return False


def is_free() -> bool:
    """Returns whether all devices still have the kernel's default queueing disciplines, which may be replaced."""
    from pyroute2 import IPRoute

    with IPRoute() as ip:
        return not any(_foreign_qdisc(ip, index) for index in _devices(ip).values())


def _can_add_qdisc(kind: str, options: Mapping[str, float]) -> bool:
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    with IPRoute() as ip:
        try:
            ip.tc("add", kind, 1, handle="1:", **options)
            ip.tc("del", index=1, parent=_ROOT)
        except NetlinkError:
            return False
    return True


def handle(mark: str) -> int:
    """The major number of the queueing disciplines of `mark`: 0x4000 to 0x4fff."""
    return 0x4000 | int(hashlib.sha256(mark.encode()).hexdigest()[:3], 16)


def device(mark: str) -> str:
    return f"cb{hashlib.sha256(mark.encode()).hexdigest()[:10]}"


def make(mark: str, effects: PacketDisturbance) -> list[str]:
    """Makes the shaping device of `mark`; returns the devices whose packets are to be sent to it. Raises Refused."""
    if is_pyroute2_missing():
        raise Refused("pyroute2 is missing on this host.", "Install it from PyPI, or use the link proxy.")
    from pyroute2 import IPRoute

    drop(mark)
    with IPRoute() as ip:
        devices = _devices(ip)
        for name, index in devices.items():
            _refuse_foreign(ip, name, index)
        ip.link("add", ifname=device(mark), kind="ifb")
        [own] = ip.link_lookup(ifname=device(mark))
        ip.link("set", index=own, ifalias=_alias(mark), state="up", txqlen=1000)
        _add_shaping_qdisc(ip, own, _ROOT, f"{handle(mark):x}:", effects)
        for index in devices.values():
            ip.tc("add", "htb", index, handle=f"{handle(mark):x}:", default=0)
            ip.tc(
                "add-class",
                "htb",
                index,
                handle=f"{handle(mark):x}:2",
                parent=f"{handle(mark):x}:",
                **_htb_options(effects),
            )
            if NETEM_EFFECTS & set(effects):
                _add_shaping_qdisc(ip, index, f"{handle(mark):x}:2", f"{handle(mark) + 0x1000:x}:", effects)
    return list(devices)


def _add_shaping_qdisc(ip: Any, index: int, parent: Any, number: str, effects: PacketDisturbance) -> None:
    kind, options = (
        ("netem", _netem_options(effects))
        if NETEM_EFFECTS & set(effects)
        else ("tbf", _tbf_options(effects["rate"]))
    )
    where = {} if parent == _ROOT else {"parent": parent}
    ip.tc("add", kind, index, handle=number, **where, **options)


def _htb_options(effects: PacketDisturbance) -> dict[str, int]:
    rate = effects["rate"] if "rate" in effects and not NETEM_EFFECTS & set(effects) else UNLIMITED_RATE
    return {"rate": int(rate), "burst": _burst(rate), "cburst": _burst(rate)}


def _tbf_options(rate: float) -> dict[str, int]:
    return {"rate": int(rate), "burst": _burst(rate), "latency": int(MAX_WAIT * 1e6)}


def _burst(rate: float) -> int:
    return max(3000, int(min(rate, 1e9) * BURST))


def _netem_options(effects: PacketDisturbance) -> dict[str, float]:
    """Converts the effects to netem's options, in the microseconds and percents that pyroute2 takes."""
    held = effects.get("behind", REORDER_DELAY) if "reorder" in effects else 0.0
    held = effects.get("latency", 0.0) or held
    options: dict[str, float] = {
        "delay": int(held * 1e6),
        "jitter": int(effects.get("jitter", 0.0) * 1e6),
        "limit": NETEM_LIMIT,
    }
    words: dict[_Share, str] = {
        "duplicate": "duplicate",
        "corrupt": "prob_corrupt",
        "loss": "loss",
    }
    options |= {word: effects[key] * 100 for key, word in words.items() if key in effects}
    if "reorder" in effects:  # netem takes the share of the packets that it does not hold
        options |= {"prob_reorder": (1 - effects["reorder"]) * 100, "gap": 1}
    if "rate" in effects or options["jitter"]:
        options["rate"] = int(effects.get("rate", _IN_ORDER_RATE))
    return options


def _devices(ip: Any) -> dict[str, int]:
    """The devices that connect this network namespace to others, with their indexes."""
    return {
        link.get_attr("IFLA_IFNAME"): link["index"]
        for link in ip.get_links()
        if link["flags"] & 1 and not link["flags"] & 8 and not link.get_attr("IFLA_IFNAME").startswith("cb")
    }


def _foreign_qdisc(ip: Any, index: int) -> str:
    """The kind of the device's queueing discipline; "" where the kernel has set it by itself."""
    for discipline in ip.get_qdiscs(index=index):
        kind: str = discipline.get_attr("TCA_KIND")
        if discipline["parent"] == _ROOT and (kind not in DEFAULT_QDISCS or discipline["handle"]):
            return kind
    return ""


def _refuse_foreign(ip: Any, name: str, index: int) -> None:
    if kind := _foreign_qdisc(ip, index):
        raise Refused(
            f"{name} already has a queueing discipline ({kind}) that chaosboard did not create.",
            "Load the module nft_queue, and restart chaosboard. "
            "chaosboard can then use a packet queue without changing that queueing discipline.",
        )


def _alias(mark: str) -> str:
    return f"{_OURS} {mark} {state.state_id(state.root())}"


def _parse_alias(alias: str) -> tuple[str, str]:
    """Returns the mark and the state directory's id in a device's alias, or two "" if chaosboard didn't set it."""
    ours, mark, sign, *_ = [*alias.split(" "), "", "", ""]
    return (mark, sign) if ours == _OURS else ("", "")


def marks(sign: str) -> set[str]:
    """The marks of the shaping devices that were made for the state directory with the id `sign`."""
    if is_pyroute2_missing() or not any(
        re.fullmatch("cb[0-9a-f]{10}", name) for _, name in socket.if_nameindex()
    ):
        return set()  # the usual case, and the sweeper asks every few seconds
    from pyroute2 import IPRoute

    with IPRoute() as ip:
        aliases = [link.get_attr("IFLA_IFALIAS") or "" for link in ip.get_links()]
        names = [link.get_attr("IFLA_IFNAME") for link in ip.get_links()]
    return {mark for mark, own in map(_parse_alias, aliases) if own == sign and device(mark) in names}


def describe_leftovers(mark: str) -> list[str]:
    """The devices and queueing disciplines of `mark` that still exist, in words."""
    if is_pyroute2_missing():
        return []
    from pyroute2 import IPRoute

    with IPRoute() as ip:
        return [text for text, _, _ in _find_own_objects(ip, mark)]


def count_throttled(mark: str) -> int:
    """How often the queueing disciplines of `mark` have held a packet back for their rate, or dropped one."""
    from pyroute2 import IPRoute

    with IPRoute() as ip:
        ours = (d for d in ip.get_qdiscs() if d["handle"] == handle(mark) << 16)
        return sum(stats["overlimits"] + stats["drop"] for d in ours if (stats := d.get_attr("TCA_STATS")))


def drop(mark: str) -> None:
    """Removes the devices and queueing disciplines of `mark`. Idempotent."""
    if is_pyroute2_missing():
        return
    from pyroute2 import IPRoute
    from pyroute2.netlink.exceptions import NetlinkError

    with IPRoute() as ip:
        for text, what, index in _find_own_objects(ip, mark):
            try:
                if what == "link":
                    ip.link("del", index=index)
                else:
                    ip.tc("del", index=index, parent=_ROOT)
            except NetlinkError as error:
                raise EngineError(f"{text} could not be removed: {error}.") from None


def _find_own_objects(ip: Any, mark: str) -> list[tuple[str, str, int]]:
    """Returns the queueing disciplines and devices of `mark`, each as (description, "tc" or "link", device index)."""
    links = {link["index"]: link for link in ip.get_links()}
    names = {index: link.get_attr("IFLA_IFNAME") for index, link in links.items()}
    disciplines = [
        (
            f"the queueing discipline {handle(mark):x}: of {names.get(discipline['index'], discipline['index'])}",
            "tc",
            discipline["index"],
        )
        for discipline in ip.get_qdiscs()
        if discipline["handle"] == handle(mark) << 16
        and discipline["parent"] == _ROOT
        and discipline.get_attr("TCA_KIND") == "htb"
    ]
    return disciplines + [
        (f"the device {names[index]}", "link", index)
        for index, link in links.items()
        if _parse_alias(link.get_attr("IFLA_IFALIAS") or "")[0] == mark
    ]
