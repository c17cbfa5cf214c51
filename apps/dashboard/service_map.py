"""The service map: services, their nodes and dependencies, active faults and blocked links."""

from collections import Counter
from collections.abc import Mapping
from functools import reduce
from operator import or_
from urllib.parse import urlencode

from django.db.models import OuterRef, Q, QuerySet, Subquery
from django.db.models.functions import Coalesce
from django.http import QueryDict
from django.urls import reverse

from apps import paging
from apps.accounts.visibility import editable
from apps.assessments.page_parts.pages_matrix import strength
from apps.assessments.services import measured_dependencies
from apps.runs.access import fault_places
from apps.runs.injections import in_sight
from apps.runs.models import Event, Injection, Run
from apps.targets.applications import ServiceMap, in_applications_of
from apps.targets.dependencies import needed_by
from apps.targets.models import Node, Target
from engine.assessment.result import HARD, OPTIONAL
from engine.formats.json_object import Json

PAGE_SIZE = 40  # services
RECENT_EVENTS = 30  # of a run, whose intervals tell who answers now
WIDE = ("run__result", "run__target_document")  # columns that the map does not need
TARGETS = Target.objects.select_related("environment").prefetch_related("nodes", "depends_on")

Measured = Mapping[tuple[int, int], str]  # hard or optional, by the keys of caller and dependency


def context(asked: QueryDict) -> dict[str, object]:
    """`picture` is what the browser draws; `services` holds the same for the table."""
    listing = paging.listing(
        _shown_services(asked.get("application", "")),
        asked,
        "name",
        "kind",
        "environment__name",
        size=PAGE_SIZE,
    )
    targets = list(listing.rows)
    keys = [target.pk for target in targets]
    hurt, cuts, answered = _hurt(keys), _cuts(keys), _answered(keys)
    edited, measured = editable(Target, keys), measured_dependencies(in_applications_of(keys, needed_by()))
    levels = _levels({t.pk: [needed.pk for needed in t.depends_on.all()] for t in targets})
    services = [
        {
            "id": target.pk,
            "name": target.name,
            "kind": target.kind,
            "state": target.state,
            "url": reverse("targets:detail", args=[target.pk]),
            "level": levels[target.pk],
            "cuts": sorted(map(list, cuts.get(target.pk, ()))),
            "nodes": [_node(target, node, hurt, target.pk in edited) for node in target.nodes.all()],
            "answered": answered.get(target.pk, {}),
            "needs": [needed.pk for needed in target.depends_on.all()],
            "strengths": _strengths(target, measured),
            "calls": {needed.pk: _calls_url(target, needed) for needed in target.depends_on.all()}
            if target.pk in edited
            else {},
        }
        for target in targets
    ]
    words = [
        {**service, "needed": _needed(target, target.pk in edited, measured)}
        for service, target in zip(services, targets, strict=True)
    ]
    return {"picture": {"services": services}, "services": words, "listing": listing}


def _shown_services(entry: str) -> QuerySet[Target]:
    """Returns the services of the application whose entry service has this key, or else all."""
    rows: QuerySet[Target] = TARGETS.all()
    kinds = dict(Target.objects.values_list("pk", "kind")) if entry else {}
    key = next((key for key in kinds if str(key) == entry), None)
    return rows.filter(pk__in=ServiceMap(kinds, needed_by()).members(key)) if key else rows


def _strengths(target: Target, measured: Measured) -> dict[int, str]:
    """By the key of each dependency: hard or optional, as assessments have measured it or as it is marked."""
    return {
        n.pk: strength(OPTIONAL if n.pk in target.optional else HARD, measured.get((target.pk, n.pk), ""))
        for n in target.depends_on.all()
    }


def _needed(target: Target, edited: bool, measured: Measured) -> list[tuple[str, str, str]]:
    """Each dependency, with the address of a new experiment on the calls to it, and its strength."""
    strengths = _strengths(target, measured)
    return [
        (n.name, _calls_url(target, n) if edited else "", strengths[n.pk]) for n in target.depends_on.all()
    ]


def _calls_url(caller: Target, called: Target) -> str:
    return reverse("experiments:start", query={"action": "slow", "target": f"{caller.pk}-{called.pk}"})


def _node(target: Target, node: Node, hurt: set[tuple[int, str]], edited: bool) -> Json:
    """Leads to a new experiment on the node, or to its service for those who may not add one."""
    asked = urlencode({"target": target.pk, "nodes": "one" if target.selector else node.name})
    return {
        "name": node.name,
        "up": node.up,
        "failing": node.failing,
        "leads": bool(node.up and node.leads),
        "hurt": (target.pk, node.name) in hurt,
        "url": f"{reverse('experiments:start')}?{asked}"
        if edited
        else reverse("targets:detail", args=[target.pk]),
    }


def _hurt(targets: list[int]) -> set[tuple[int, str]]:
    return set(_injections(targets).values_list("hit", "node"))


def _injections(targets: list[int]) -> QuerySet[Injection]:
    """The unfinished ones on these services, each with the key of its service as `hit`."""
    return in_sight().annotate(hit=Coalesce("service", "run__target")).filter(hit__in=targets)


def _cuts(targets: list[int]) -> dict[int, set[tuple[str, str]]]:
    """The links that active faults block now, as (from, to), by the key of the service."""
    events = Event.objects.filter(run__in=_injections(targets).values("run"), kind="fault").order_by("n")
    last = {(e.run_id, e.data.get("id")): e for e in events.select_related("run").defer(*WIDE)}
    cuts: dict[int, set[tuple[str, str]]] = {}
    for event in last.values():
        if event.data.get("state") in Injection.UNFINISHED:
            links = {(str(a), str(b)) for a, b in event.data.get("links") or ()}
            other = event.data.get("service") and fault_places.other_service(
                event.run.version, event.data["id"]
            )
            cuts.setdefault(other.pk if other else event.run.target_id, set()).update(links)
    return cuts


def _answered(targets: list[int]) -> dict[int, dict[str, float]]:
    """For each service with a run: the share of the latest answers that came from each server behind it."""
    newest = Event.objects.filter(run=OuterRef("pk")).order_by("-n").values("n")[:1]
    running = Run.objects.filter(state=Run.State.RUNNING, target__in=targets)
    runs = {pk: (of, last or 0) for pk, of, last in running.values_list("pk", "target", Subquery(newest))}
    if not runs:
        return {}
    latest = reduce(or_, (Q(run=pk, n__gt=last - RECENT_EVENTS) for pk, (_, last) in runs.items()))
    events = Event.objects.filter(latest, kind="interval").values_list("run", "data__answered")
    counts: dict[int, Counter[str]] = {target: Counter() for target, _ in runs.values()}
    for run, answers in events:
        counts[runs[run][0]].update(answers or {})
    return {
        target: {name: times / count.total() for name, times in sorted(count.items())}
        for target, count in counts.items()
    }


def _levels(needs: dict[int, list[int]]) -> dict[int, int]:
    """The level of each service: 0 if no service depends on it, else below all that do. Circles are cut."""
    levels = dict.fromkeys(needs, 0)
    for _ in needs:
        for pk, needed in needs.items():
            for other in needed:
                if other in levels and levels[other] <= levels[pk] < len(needs) - 1:
                    levels[other] = levels[pk] + 1
    order = {level: i for i, level in enumerate(sorted(set(levels.values())))}
    return {pk: order[level] for pk, level in levels.items()}
