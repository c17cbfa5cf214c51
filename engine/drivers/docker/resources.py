"""The CPU time and memory of a container on another host, from the statistics of its engine."""

from typing import Any

from engine.drivers.docker import engine, limits
from engine.host.resources import Counters

PAUSE = 2.0  # seconds between two questions


def read_counters(api: Any, attrs: engine.Attrs) -> Counters | None:
    if not engine.is_up(attrs):
        return None
    stats = engine.stats(api, attrs["Id"])
    usage, details = limits.usage(attrs, stats), (stats.get("memory_stats") or {}).get("stats") or {}
    nanoseconds = ((stats.get("cpu_stats") or {}).get("cpu_usage") or {}).get("total_usage")
    inactive = details.get("total_inactive_file", details.get("inactive_file", 0))
    return Counters(
        attrs["State"]["StartedAt"],
        nanoseconds / 1e9 if nanoseconds else None,  # an engine without control groups tells zeros
        max(usage.used - inactive, 0) if usage.used else None,
        usage.cpu,
        usage.memory,
        restarts=attrs["RestartCount"],
    )
