"""What the charts of a service show. A point of a line is [epoch seconds, value], and null begins a time without data."""

from datetime import UTC, datetime
from typing import Any, Literal

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Router, Schema

from apps.monitors import charts
from apps.monitors import nodes as _nodes
from apps.monitors.charts import marks
from apps.targets.models import Target

router = Router()
Line = list[tuple[int, float | None]]


class CurrentFigures(Schema):
    """From the last five minutes; null without a sample, and for a limit that is not set."""

    cpu: float | None = Field(description="cores")
    memory: int | None = Field(description="bytes")
    cpu_limit: float | None
    memory_limit: int | None
    lag: int | None = Field(description="bytes behind the leader")
    restarts: int | None = Field(description="in the last 24 hours")


class RolePeriod(Schema):
    role: str = Field(description="leader, follower, old leader, no leader, up or down")
    start: datetime
    end: datetime


class NodeMetrics(Schema):
    name: str
    current: CurrentFigures
    cpu: Line = Field(description="cores, on average")
    memory: Line = Field(description="bytes, the highest")
    cpu_limit: Line
    memory_limit: Line
    lag: Line = Field(description="bytes, the highest")
    restarts: Line = Field(description="only the points that have any")
    roles: list[RolePeriod]


class ClusterFailover(Schema):
    at: datetime
    leader: str
    former_leader: str = Field(description="empty in a cluster with several leaders")
    run: int | None = Field(description="the run that had a fault there")


class ServiceMetrics(Schema):
    start: datetime = Field(description="of the first data in the period")
    end: datetime
    width: int = Field(description="seconds that a point stands for; for response times, at least 60")
    medians: Line = Field(description="of the response time, in seconds")
    p99s: Line
    nodes: list[NodeMetrics] = Field(description="at most 20")
    failovers: list[ClusterFailover] = Field(description="the latest first")


@router.get(
    "/{int:pk}/metrics",
    response=ServiceMetrics,
    summary="Get the resources, roles and failovers of a service's nodes",
)
def get(
    request: HttpRequest, pk: int, period: Literal["hour", "day", "month", "quarter", "year"] = "day"
) -> Any:
    target = get_object_or_404(Target, pk=pk)
    series, current = charts.series_for_period(target, period), _nodes.latest([pk])
    changes = marks.role_changes(target, series)
    roles = marks.role_periods(changes, series)
    nodes = [
        {
            **lines,
            "name": name,
            "current": current.get((pk, name), _nodes.Figures())._asdict(),
            "roles": [
                {"role": one.state, "start": _time(one.start), "end": _time(one.end)} for one in roles[name]
            ],
        }
        for name, lines in series["nodes"].items()
    ]
    times = {"start": _time(series["start"]), "end": _time(series["end"])}
    return {**series, **times, "nodes": nodes, "failovers": marks.failovers(changes, series)}


def _time(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)
