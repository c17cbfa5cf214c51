"""Chooses what the default PDF shows of a run. The worst rows stay."""

from dataclasses import replace
from typing import Any

from apps.reports.page.statuses import DOWN, PARTLY
from apps.reports.page.timeline import Timeline
from apps.reports.templatetags.evidence import PASSED, folded
from apps.reports.templatetags.figures import Judged

MAX_PAGES = 3
MAX_EXPECTATIONS = MAX_STRIPS = 12
MAX_LABELS = 4  # of faults
MAX_CHARTS = 2


def summary_context(context: dict[str, Any]) -> dict[str, object]:
    """Returns the context of `reports/summary.html`, from that of the whole report."""
    table = folded(context["report"])
    rows = [(service, row) for service, own in (*table.open, *table.folded) for row in own]
    groups: dict[str, list[Judged]] = {}
    for service, row in rows[:MAX_EXPECTATIONS]:
        groups.setdefault(service, []).append(row)
    whole, rest = context["timeline"], rows[MAX_EXPECTATIONS:]
    timeline = whole and _shortened_timeline(whole)
    return context | {
        "timeline": timeline,
        "expectations": groups.items(),
        "charts": context["charts"][:MAX_CHARTS],
        "narrow_charts": (),
        "omitted": {
            "expectations": len(rest),
            "passed": sum(row.verdict in PASSED for _, row in rest),
            "strips": whole and _count_rows(whole) - _count_rows(timeline),
        },
    }


def _shortened_timeline(timeline: Timeline) -> Timeline:
    """Returns the timeline with at most MAX_STRIPS strips, keeping users and those with an outage."""
    strips, cluster = timeline.strips, timeline.cluster
    ranks = [(own.kind != "users", not own.paths[DOWN], not own.paths[PARTLY]) for own in strips]
    kept = sorted(range(len(strips)), key=lambda i: ranks[i])[:MAX_STRIPS]
    if cluster and len(cluster.nodes) > MAX_STRIPS:
        cluster = replace(cluster, nodes=sorted(cluster.nodes, key=lambda node: not node.note)[:MAX_STRIPS])
    return replace(
        timeline,
        strips=[strips[i] for i in sorted(kept)],
        cluster=cluster,
        labels=timeline.labels[:MAX_LABELS],
    )


def _count_rows(timeline: Timeline) -> int:
    return (
        len(timeline.labels) + len(timeline.strips) + len(timeline.cluster.nodes if timeline.cluster else ())
    )
