"""The service map of a report, with the path from a failed call to the users."""

from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Literal, NamedTuple

from apps.reports.page.callers import declared_calls, paths_to_callers
from engine.formats.json_object import Json
from engine.judge.result import Result

Call = tuple[str, str]  # the caller and its dependency
Role = Literal["failed", "path", "other"]
MAX_SERVICES = 20  # of a larger map, only the path is drawn


class Box(NamedTuple):
    name: str
    role: Role


class Arrow(NamedTuple):
    """Its ends are places in `CallMap.boxes`."""

    caller: int
    called: int
    role: Role


class CallMap(NamedTuple):
    """The first box stands for the users. `path` leads from the service that they call to the failed dependency."""

    boxes: list[Box]
    arrows: list[Arrow]
    path: Sequence[str]
    call: str

    @property
    def has_others(self) -> bool:
        return any(arrow.role == "other" for arrow in self.arrows)


def call_map(calls: Iterable[Call], path: Sequence[str], call: str = "") -> CallMap:
    """Builds the map of these calls, with `path` highlighted and its last call marked as failed."""
    *passing, failed = pairwise(path)
    roles: dict[Call, Role] = dict.fromkeys(calls, "other")
    if len({name for pair in roles for name in pair}) > MAX_SERVICES:
        roles.clear()
    roles.update(dict.fromkeys(passing, "path"))
    roles[failed] = "failed"
    names = dict.fromkeys([*path, *(name for pair in roles for name in pair)])
    place = {name: number for number, name in enumerate(names, 1)}
    arrows = [Arrow(place[caller], place[called], role) for (caller, called), role in roles.items()]
    return CallMap(
        [Box("Users", "path"), *(Box(name, "path" if name in path else "other") for name in names)],
        [Arrow(0, 1, "path"), *(arrow for arrow in arrows if arrow.caller != arrow.called)],
        path,
        call,
    )


def call_map_of_run(result: Result, summary: Json) -> CallMap | None:
    """Returns the run's map if users noticed a fault on one service's calls to one other, or else None."""
    if not result.users or result.impact in ("", "unaffected") or result.traced_arrows:
        return None
    to = {row.fault: row.to for row in result.calls}
    blamed = (fault for fault in result.faults if fault.id in result.users.faults)
    hit = {(fault.service or result.target, to.get(fault.id, "")) for fault in blamed}
    if len(hit) != 1:
        return None
    ((caller, dependency),) = hit
    path = paths_to_callers(caller, result.target, summary).get(result.user_recovery.service or result.target)
    if not path or not dependency:
        return None
    calls = declared_calls(result.target, summary)
    return call_map(((name, other) for name in calls for other in calls[name]), [*reversed(path), dependency])
