"""Metrics for Prometheus, read from the database when they are asked for."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from datetime import timedelta
from typing import Any

from django.conf import settings
from django.contrib.auth.decorators import login_not_required
from django.db.models import Count, OuterRef, QuerySet, Subquery
from django.http import HttpRequest, HttpResponse
from django.utils import timezone
from django.views.decorators.http import require_safe
from prometheus_client import CONTENT_TYPE_LATEST, generate_latest
from prometheus_client.core import GaugeMetricFamily

from apps.accounts import two_factor, visibility
from apps.accounts.models import INVALID_TOKEN, Token
from apps.accounts.roles import sight
from apps.dashboard import board_state
from apps.dashboard.latest import Latest
from apps.experiments.models import Experiment
from apps.monitors import certificates, heartbeats
from apps.monitors import nodes as _nodes
from apps.monitors.models import Heartbeat, Incident, RoleChange
from apps.runs.models import Figures, Injection, Run
from apps.targets.models import Node, Target
from engine import VERSION
from engine.state import current_halt

Samples = Mapping[tuple[str, ...], float]
_NODE_GAUGES = {  # by the field of `_nodes.Figures`
    "cpu": ("node_cpu_cores", "The CPU that the node uses, with its child processes."),
    "cpu_limit": ("node_cpu_limit_cores", "The CPU limit of the node."),
    "memory": ("node_memory_bytes", "The memory that the node uses, with its child processes."),
    "memory_limit": ("node_memory_limit_bytes", "The memory limit of the node."),
    "restarts": ("node_restarts", "Restarts of the node in the last 24 hours."),
    "lag": ("node_replica_lag_bytes", "How far the replica is behind its leader."),
}


class Board:
    """What `prometheus_client` collects. All are gauges, since runs can be deleted."""

    def collect(self) -> Iterator[GaugeMetricFamily]:
        yield _gauge("info", "The version of chaosboard.", ["version"], {(VERSION,): 1})
        halt = current_halt(settings.CHAOSBOARD_STATE)
        yield _gauge("halted", "Whether all experiments are halted.", [], {(): float(halt is not None)})
        parts = {(part.name,): float(part.state == board_state.OK) for part in board_state.latest.get().parts}
        yield _gauge("part_ok", "Whether a part of chaosboard works.", ["part"], parts)
        yield from _services()
        yield from _node_figures()
        yield from _runs()
        yield from _experiments()


def _gauge(name: str, text: str, labels: list[str], samples: Samples) -> GaugeMetricFamily:
    gauge = GaugeMetricFamily(f"chaosboard_{name}", text, labels=labels)
    for values, value in samples.items():
        gauge.add_metric(values, value)
    return gauge


def _services() -> Iterator[GaugeMetricFamily]:
    """A service without data has no sample in `service_up`."""
    labels = ["service", "environment"]
    by_service = defaultdict(list)
    for key, is_up, is_failing in Node.objects.values_list("target", "up", "failing"):
        by_service[key].append(_state(is_up, is_failing))
    up: dict[tuple[str, ...], float] = {}
    nodes: dict[tuple[str, ...], float] = {}
    for key, service, environment in Target.objects.values_list("pk", "name", "environment__name"):
        name, states = (service, environment), by_service[key]
        nodes |= {(*name, state): states.count(state) for state in ("up", "degraded", "down", "unknown")}
        if set(states) - {"unknown"}:
            up[name] = float("up" in states)
    yield _gauge("service_up", "Whether a node of the service is up.", labels, up)
    yield _gauge("service_nodes", "Nodes of the service by their state.", [*labels, "state"], nodes)
    ongoing = Incident.objects.filter(ended_at=None).select_related("target__environment")
    incidents = {(i.target.name, i.target.environment.name, "yes" if i.hurt else "no"): 1.0 for i in ongoing}
    text = "Open incidents. The label `experiment` says whether a run has an active fault on the service."
    yield _gauge("service_incident", text, [*labels, "experiment"], incidents)
    ends: dict[tuple[str, ...], float] = {}
    for row in certificates.known():
        ends[row.node.target.name, row.node.target.environment.name, row.node.name] = row.ends_at.timestamp()
    text = "When the certificate of a node expires."
    yield _gauge("certificate_expiry_timestamp_seconds", text, [*labels, "node"], ends)


def _node_figures() -> Iterator[GaugeMetricFamily]:
    """A figure without a recent sample is left out."""
    labels, figures = ["service", "environment", "node"], _nodes.latest()
    columns = ("target", "leads", "target__name", "target__environment__name", "name")
    nodes = {(row[0], row[-1]): row[1:] for row in Node.objects.values_list(*columns)}
    for field, (name, text) in _NODE_GAUGES.items():
        values = {nodes[key][1:]: getattr(own, field) for key, own in figures.items() if key in nodes}
        yield _gauge(name, text, labels, {node: value for node, value in values.items() if value is not None})
    leading = {row[1:]: float(row[0]) for row in nodes.values() if row[0] is not None}
    yield _gauge("node_leader", "Whether the node is the leader of its cluster.", labels, leading)
    now = timezone.now()
    recent = RoleChange.objects.filter(is_failover=True, at__gt=now - timedelta(days=1))
    counted = recent.values_list("target__name", "target__environment__name").annotate(Count("pk"))
    failovers = {node[:2]: 0.0 for node in leading} | {row[:2]: float(row[2]) for row in counted}
    yield _gauge("service_failovers", "Failovers in the last 24 hours.", labels[:2], failovers)
    called = Heartbeat.objects.exclude(late_at=None).select_related("target__environment")
    beats = {(one.target.name, one.target.environment.name, one.name): one for one in called}
    labels = ["service", "environment", "heartbeat"]
    on_time = {name: float(heartbeats.state_of(one, now) in ("ok", "waiting")) for name, one in beats.items()}
    yield _gauge("heartbeat_ok", "Whether the job has called in time, without a failure.", labels, on_time)
    times = {name: one.called_at.timestamp() for name, one in beats.items() if one.called_at}
    yield _gauge("heartbeat_last_call_timestamp_seconds", "When the job last called.", labels, times)


def _state(is_up: bool | None, is_failing: bool) -> str:
    if is_up is None:
        return "unknown"
    return "up" if is_up else "degraded" if is_failing else "down"


def _runs() -> Iterator[GaugeMetricFamily]:
    unfinished = Run.objects.filter(state__in=Run.ACTIVE)
    yield _gauge(
        "runs",
        "Runs that have not ended yet.",
        ["state"],
        _counts(unfinished, "state", ("queued", "running")),
    )
    verdicts = _counts(Figures.objects.all(), "verdict", ("held", "violated", "unknown"))
    yield _gauge("finished_runs", "Stored runs by their verdict.", ["verdict"], verdicts)
    faults = Injection.objects.filter(state__in=Injection.UNFINISHED)
    text = "Faults that are not rolled back, by state. The state `stuck` means that the rollback failed."
    yield _gauge("faults", text, ["state"], _counts(faults, "state", Injection.UNFINISHED))


def _counts(rows: QuerySet[Any], column: str, known: Iterable[str]) -> Samples:
    counted = rows.order_by().values_list(column).annotate(Count("pk"))
    return {(value,): 0.0 for value in known} | {(value,): float(count) for value, count in counted}


def _experiments() -> Iterator[GaugeMetricFamily]:
    """Of the newest run with a verdict."""
    conclusive = Figures.objects.filter(experiment=OuterRef("pk"), verdict__in=("held", "violated"))
    newest = Subquery(conclusive.order_by("-run_id").values("run")[:1])
    last = Experiment.objects.filter(archived=False).order_by().values_list(newest)
    columns = ("experiment__name", "target__name", "target__environment__name", "verdict", "at", "recover")
    named = {row[:3]: row for row in Figures.objects.filter(pk__in=last).values_list(*columns, named=True)}
    labels = ["experiment", "service", "environment"]
    passed = {name: float(row.verdict == "held") for name, row in named.items()}
    yield _gauge("experiment_passed", "Whether the last run passed.", labels, passed)
    begun = {name: row.at.timestamp() for name, row in named.items()}
    yield _gauge("experiment_last_run_timestamp_seconds", "When the last run began.", labels, begun)
    recovery = {name: row.recover for name, row in named.items() if row.recover is not None}
    yield _gauge("experiment_recovery_seconds", "The recovery time in the last run.", labels, recovery)


latest = Latest(lambda: generate_latest(Board()))


@login_not_required
def metrics(request: HttpRequest) -> HttpResponse:
    scheme, _, secret = request.headers.get("Authorization", "").partition(" ")
    token = Token.find(secret) if scheme.lower() == "bearer" else None
    if not (token if scheme.lower() == "bearer" else two_factor.complete(request)):
        is_sent = scheme.lower() == "bearer" and secret
        text = INVALID_TOKEN if is_sent else "Send an API token as `Authorization: Bearer`."
        refusal = HttpResponse(f"{text}\n", "text/plain", status=401)
        refusal.headers["WWW-Authenticate"] = "Bearer"
        return refusal
    visibility.enter(sight(token.user if token else request.user))
    return _answer(request)


@require_safe
def _answer(request: HttpRequest) -> HttpResponse:
    return HttpResponse(latest.get(), content_type=CONTENT_TYPE_LATEST)
