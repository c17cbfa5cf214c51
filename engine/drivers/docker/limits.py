"""The limits of a container as its engine names them.

An engine can change a limit, but never remove one. So where the container is on this host, the limits are lowered in
its control group, of which the engine knows nothing; elsewhere only those that it has already.
"""

from collections.abc import Mapping
from typing import Any

from engine.drivers.docker import engine
from engine.drivers.shared import backend_errors
from engine.errors import Refused
from engine.formats import units
from engine.host.control_groups import group_limits
from engine.runtime import container_flags
from engine.target.capabilities import Captured, Usage

Limits = dict[str, int]

NAMES = ("NanoCpus", "CpuQuota", "CpuPeriod", "Memory", "MemorySwap")
PERIOD = 100_000  # microseconds: the kernel's own, where none is set


def read_limits(attrs: Mapping[str, Any]) -> Limits:
    """Returns the container's CPU and memory limits, with 0 for no limit."""
    return {name: attrs["HostConfig"].get(name) or 0 for name in NAMES}


def controllers(info: Mapping[str, Any]) -> set[str]:
    """Returns which of cpu and memory the engine can limit. With cgroups v2, Podman wrongly denies cpu."""
    has = {
        "cpu": info.get("CpuCfsQuota") or info.get("CgroupVersion") == "2",
        "memory": info.get("MemoryLimit"),
    }
    return {controller for controller, is_there in has.items() if is_there}


def check_controllers(url: str, groups: Captured, cpu: float | None, memory: int | None) -> None:
    """Raises Refused if the container's control groups, or else its engine, can't set such a limit."""
    info = {} if groups else engine.cached_info(url)[0]
    for controller, amount, what in (("cpu", cpu, "computing time"), ("memory", memory, "memory")):
        if amount is not None and (groups or info) and controller not in (groups or controllers(info)):
            raise Refused(
                f"The Docker engine{backend_errors.at_url(url)} has no control group for {what}.",
                f"Enable the controller {controller}. For a rootless engine, add it to Delegate= of user@.service.",
            )


def refuse_more(old: Limits, cpu: float | None, memory: int | None) -> None:
    """Raises Refused if the container's present limits are already at or below `cpu` or `memory` (bytes)."""
    group_limits.refuse_ineffective_limit(processors(old), old["Memory"] or None, cpu, memory)


def build_lowering_update(old: Limits, cpu: float | None, memory: int | None) -> Limits:
    """Returns the API update that lowers the limits. Raises Refused if it could not be rolled back."""
    if (cpu is not None and processors(old) is None) or (memory is not None and old["Memory"] <= 0):
        raise Refused(
            "This container has no limit, and Docker can't remove one once it is set.",
            container_flags.remedy((container_flags.GROUP_FILES,))
            or "Run as root on its host, or use the ssh driver with `local: {docker: …}`.",
        )
    wanted: Limits = {}
    if cpu is not None and old["NanoCpus"]:
        wanted["NanoCpus"] = round(cpu * 1e9)
    elif cpu is not None:  # a quota alone: after a period was set, the engine refuses to set processors
        wanted["CpuQuota"] = round(cpu * (old["CpuPeriod"] or PERIOD))
    if memory is not None:  # which is not changed unless its sum with swap is named too
        wanted |= {"Memory": memory, "MemorySwap": old["MemorySwap"] or -1}
    return wanted


def build_restoring_update(old: Limits, now: Limits) -> Limits:
    """Returns the API update that restores the `old` limits, or {} if they are unchanged."""
    wanted = {
        name: old[name] for name in ("NanoCpus", "CpuQuota", "Memory") if old[name] not in (0, now[name])
    }
    return wanted | ({"MemorySwap": old["MemorySwap"]} if "Memory" in wanted else {})


def describe_limits(cpu: float | None, memory: int | None) -> str:
    """Returns a text such as `0.5 processors and 64MiB of memory`."""
    return (
        f"{'all processors' if cpu is None else f'{cpu:g} processors'} and "
        f"{units.show(memory, 'size') if memory else 'all'} of memory"
    )


def processors(limits: Limits) -> float | None:
    if limits["NanoCpus"] > 0:
        return limits["NanoCpus"] / 1e9
    if limits["CpuQuota"] > 0:
        return limits["CpuQuota"] / (limits["CpuPeriod"] or PERIOD)
    return None


def usage(attrs: Mapping[str, Any], stats: Mapping[str, Any]) -> Usage:
    """Converts a remote engine's `stats` to a Usage. cgroups v2 omits how often memory hit its limit."""
    now, memory = read_limits(attrs), stats.get("memory_stats") or {}
    waited = (stats.get("cpu_stats") or {}).get("throttling_data", {}).get("throttled_time", 0)  # nanoseconds
    return Usage(
        processors(now), now["Memory"] or None, waited / 1e9, memory.get("usage", 0), memory.get("failcnt", 0)
    )
