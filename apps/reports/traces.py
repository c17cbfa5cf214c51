"""The lines of a report's charts. Pure: intervals in, points out; every peak is kept."""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import cycle
from typing import Any, Literal

from engine.records.events import Interval

SERVICE_KINDS = ("teal", "blue", "amber", "muted", "red")  # of the traces of watched services
_IDENTITIES = ("blue", "teal", "slate", "brown", "rose", "olive", "cyan")  # of nodes, as in resources.js
POINTS = 400  # a trace; of each group of intervals its worst is drawn

Point = tuple[float, float | None]


@dataclass(frozen=True)
class Trace:
    """`kind` is its class: teal, amber, blue, red or muted. `points` are (s, value or None)."""

    name: str
    kind: str
    points: tuple[Point, ...]


def downsample(
    intervals: Sequence[Interval], value: Callable[[Interval], float | None], worst: Callable[..., float]
) -> tuple[Point, ...]:
    """Returns at most about POINTS points, each with the `worst` value of a group of intervals."""
    size = -(-len(intervals) // POINTS)
    points: list[Point] = []
    for i in range(0, len(intervals), size):
        group = intervals[i : i + size]
        known = [v for interval in group if (v := value(interval)) is not None]
        points.append((group[0]["t"], worst(known) if known else None))
    last = intervals[-1]
    return (*points, (last["t"] + last["width"], points[-1][1]))


def step_path(points: Sequence[Point], x: Callable[[float], float], y: Callable[[float], float]) -> str:
    """Returns an SVG path in which each value holds until the next, with a gap where none was measured."""
    path, drawing = [], False
    for t, value in points:
        if value is None:
            path += [f"H{x(t)}"] if drawing else []
            drawing = False
        elif drawing:
            path.append(f"H{x(t)}V{y(value)}")
        else:
            path.append(f"M{x(t)} {y(value)}")
            drawing = True
    return "".join(path)


def apply_colors(traces: Sequence[Trace], tones: Mapping[str, str]) -> tuple[Trace, ...]:
    """Gives each line the color that `tones` has for its name. A second line of one color is dashed."""
    kinds = [tones.get(trace.name, trace.kind) for trace in traces]
    return tuple(
        replace(trace, kind=f"{kinds[i]} again" if kinds[i] in kinds[:i] else kinds[i])
        for i, trace in enumerate(traces)
    )


def _probe_names(intervals: Sequence[Interval]) -> list[str]:
    return list(dict.fromkeys(name for interval in intervals for name in interval.get("probes") or {}))


def _probe_figures(interval: Interval, probe: str) -> Mapping[str, Any]:
    return (interval.get("probes") or {}).get(probe) or {}


def availability(
    intervals: Sequence[Interval], services: Mapping[str, str] | None, users: Collection[str] = ()
) -> list[Trace]:
    """Returns the lines of the availability chart: one for users, or else for each service or probe."""

    def make_share_reader(probe: str) -> Callable[[Interval], float | None]:
        def share(interval: Interval) -> float | None:
            reading = _probe_figures(interval, probe)
            return reading["good"] / reading["total"] * 100 if reading.get("total") else None

        return share

    def lowest(interval: Interval) -> float | None:
        return min(
            (share for probe in users if (share := make_share_reader(probe)(interval)) is not None),
            default=None,
        )

    if users:
        return [Trace("Users", "ink", downsample(intervals, lowest, min))]
    if services:
        return [
            Trace(
                name,
                SERVICE_KINDS[i % len(SERVICE_KINDS)],
                downsample(intervals, make_share_reader(probe), min),
            )
            for i, (probe, name) in enumerate(services.items())
        ]
    kinds = ("teal", "blue", "muted")
    return [
        Trace(name, kinds[min(i, 2)], downsample(intervals, make_share_reader(name), min))
        for i, name in enumerate(_probe_names(intervals))
    ]


def latency(intervals: Sequence[Interval], services: Mapping[str, str] | None) -> list[Trace]:
    def make_latency_reader(probe: str, key: str) -> Callable[[Interval], float | None]:
        def value(interval: Interval) -> float | None:
            seconds = _probe_figures(interval, probe).get(key)
            return None if seconds is None else seconds * 1e3

        return value

    if services:
        return [
            Trace(
                name,
                SERVICE_KINDS[i % len(SERVICE_KINDS)],
                downsample(intervals, make_latency_reader(probe, "p99"), max),
            )
            for i, (probe, name) in enumerate(services.items())
        ]
    names = _probe_names(intervals)
    return [
        Trace(
            f"{name} {key}" if len(names) > 1 else key,
            kind,
            downsample(intervals, make_latency_reader(name, key), max),
        )
        for name in names
        for key, kind in (("p50", "blue"), ("p99", "amber"))
    ]


def operations(intervals: Sequence[Interval]) -> list[Trace]:
    def make_rate_reader(key: str) -> Callable[[Interval], float | None]:
        def value(interval: Interval) -> float | None:
            operations: Mapping[str, Any] | None = interval.get("ops")
            return operations.get(key, 0) / interval["width"] if operations else None

        return value

    named = (("ok", "ok", "teal", min), ("fail", "failed", "red", max), ("info", "unknown", "muted", max))
    return [
        Trace(name, kind, downsample(intervals, make_rate_reader(key), worst))
        for key, name, kind, worst in named
    ]


def resource_usage(intervals: Sequence[Interval], figure: str, factor: float) -> list[Trace]:
    """Returns a line for each node with samples, and a dashed one for its limit. A sample holds until the next."""
    samples: dict[tuple[str, str], dict[float, Mapping[str, Any]]] = {}
    for interval in intervals:
        for sample in interval.get("resources") or ():
            samples.setdefault((sample["service"], sample["node"]), {})[interval["t"]] = sample
    is_one_service = len({service for service, _ in samples}) == 1
    traces = []
    for ((service, node), own), kind in zip(samples.items(), cycle(_IDENTITIES), strict=False):
        name = node if is_one_service or node.startswith(service) else f"{service} {node}"
        taken = [interval for interval in intervals if interval["t"] in own]
        for key, label in ((figure, name), (f"{figure}_limit", f"Limit of {name}")):
            if values := {at: sample[key] * factor for at, sample in own.items() if key in sample}:
                traces.append(Trace(label, kind, downsample(taken, partial(_value_at, values), max)))
    return traces


def _value_at(values: Mapping[float, float], interval: Interval) -> float | None:
    return values.get(interval["t"])


def calls(intervals: Sequence[Interval], key: Literal["per_pass", "calls", "wait"]) -> list[Trace]:
    """Returns a line for each destination of outgoing calls. The figure `calls` is per second."""

    def make_figure_reader(to: str) -> Callable[[Interval], float | None]:
        def value(interval: Interval) -> float | None:
            found = next((own[key] for own in interval.get("calls") or () if own["to"] == to), None)
            return found / interval["width"] if found and key == "calls" else found

        return value

    called = dict.fromkeys(own["to"] for interval in intervals for own in interval.get("calls") or ())
    kinds = cycle(("blue", "amber", "teal", "muted", "red"))
    return [
        Trace(f"to {to}", kind, downsample(intervals, make_figure_reader(to), max))
        for to, kind in zip(called, kinds, strict=False)
    ]
