"""The lives of a container. A restart clears the exit code in its state, so exits come from the engine's events."""

import time
from collections.abc import Iterator
from datetime import datetime
from typing import Any

from engine.drivers import Life
from engine.drivers.docker.engine import Attrs, is_on_this_host, is_up
from engine.host.exits import exit_status
from engine.runtime.clock import now_ns

OOM_SPAN = 2 * 10**9  # ns between a kill and the exit that it causes; an earlier kill hit only a child


def read_life(api: Any, attrs: Attrs, before: str) -> Life:
    """Returns the container's current start, and its exits since the start time `before`."""
    now, pid = attrs["State"]["StartedAt"] if is_up(attrs) else "", attrs["State"]["Pid"]
    exits = tuple(_read_exits(api, attrs, before, now)) if before not in ("", now) else ()
    ended = ""
    if exits and exits[-1].status is not None:
        ended = f"{'out of memory, ' if exits[-1].out_of_memory else ''}exit code {exits[-1].status}"
    if not (now and is_on_this_host(attrs["Id"], pid)):  # another host has its own clock
        return Life(now, ended, exits=exits)
    return Life(now, ended, max(time.time_ns() - _iso_to_ns(now), 0) / 1e9, pid, exits)


def _read_exits(api: Any, attrs: Attrs, before: str, now: str) -> Iterator[exit_status.Exit]:
    """Yields the container's exits between two of its start times, from the engine's events."""
    clock = _iso_to_ns(api.info()["SystemTime"])
    offset = now_ns() - clock
    since, until = (f"{ns / 1e9:.6f}" for ns in (_iso_to_ns(before), _iso_to_ns(now) if now else clock))
    wanted = {"container": attrs["Id"], "event": ["start", "die", "oom"]}
    events = list(api.events(since=since, until=until, filters=wanted, decode=True))
    starts, kills = ([e["timeNano"] for e in events if e["Action"] == action] for action in ("start", "oom"))
    id = (
        before if _iso_to_ns(attrs["Created"]) <= _iso_to_ns(before) else ""
    )  # else that was a life of another container
    started = _iso_to_ns(before)
    for event in events:
        at = event["timeNano"]
        if event["Action"] == "start":
            started = at
        elif event["Action"] == "die":
            code = event["Actor"]["Attributes"].get("exitCode")
            next_start = next((start for start in starts if start > at), clock)  # `oom` may follow `die`
            out_of_memory = code != "0" and any(
                max(started, at - OOM_SPAN) < kill < next_start for kill in kills
            )
            yield exit_status.Exit(
                id or str(at), at + offset, started + offset, int(code) if code else None, None, out_of_memory
            )
            id = ""


def _iso_to_ns(iso: str) -> int:
    return int(datetime.fromisoformat(iso).timestamp() * 1e9)
