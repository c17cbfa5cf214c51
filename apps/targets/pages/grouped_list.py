"""The list of services: each stands once, below its application."""

from collections.abc import Iterator
from itertools import groupby
from typing import NamedTuple

from django.core.paginator import Paginator
from django.http import QueryDict

from apps import paging
from apps.targets.applications import Application, applications
from apps.targets.models import Node, Target

MAX_NODES = 4  # that a row names
SEARCHED = ("name", "kind", "description", "environment__name", "nodes__name")


class Row(NamedTuple):
    target: Target
    label: str

    @property
    def nodes(self) -> list[Node]:
        """Returns the few nodes to name: those that are not up first, then the leader."""
        return sorted(self.target.nodes.all(), key=lambda node: (node.up is not False, not node.leads))[
            :MAX_NODES
        ]

    @property
    def more_nodes(self) -> int:
        return max(len(self.target.nodes.all()) - MAX_NODES, 0)


class Group(NamedTuple):
    """`application` is None for the services without dependencies or callers."""

    application: Application | None
    shared: list[str]  # its services that stand below another application
    rows: list[Row]


def context(asked: QueryDict) -> dict[str, object]:
    services = list(Target.objects.values_list("pk", "name", "kind"))
    names, kinds = {key: name for key, name, _ in services}, {key: kind for key, _, kind in services}
    homes = _home_applications(applications(names, kinds))
    q = paging.search_text(asked.get("q", ""))
    keys = sorted(
        _matching_keys(q, homes) if q else names, key=lambda key: _sort_key(key, homes.get(key), names)
    )
    listing = paging.Listing(Paginator(keys, paging.PAGE_SIZE).get_page(asked.get("page")), q, {})
    found = Target.objects.select_related("environment").prefetch_related("nodes").in_bulk(listing.rows)
    targets = [found[key] for key in listing.rows if key in found]
    return {"listing": listing, "targets": targets, "groups": list(_groups(targets, homes, names))}


def _home_applications(found: list[Application]) -> dict[int, Application]:
    """Returns the application under which each service is listed: the largest one of its own project."""
    homes: dict[int, Application] = {}
    for application in sorted(found, key=lambda one: (-len(one.labels), one.label)):
        for key in application.labels if len(application.labels) > 1 else ():
            if key not in homes or (key in homes[key].guests and key not in application.guests):
                homes[key] = application
    return homes


def _matching_keys(q: str, homes: dict[int, Application]) -> set[int]:
    keys = set(paging.matching(Target.objects.all(), q, *SEARCHED).values_list("pk", flat=True))
    return keys | {key for key, application in homes.items() if application.matches(q)}


def _sort_key(key: int, home: Application | None, names: dict[int, str]) -> tuple[bool, str, int, bool, str]:
    """Sorts applications by name, each with its entry first, and then the services without one."""
    if home is None:
        return True, "", 0, False, names[key].casefold()
    return False, home.label.casefold(), home.entry, key != home.entry, home.labels[key].casefold()


def _groups(targets: list[Target], homes: dict[int, Application], names: dict[int, str]) -> Iterator[Group]:
    for home, members in groupby(targets, lambda target: homes.get(target.pk)):
        labels = home.labels if home else {}
        shared = sorted(names[key] for key in labels if homes[key] is not home)
        yield Group(home, shared, [Row(target, labels.get(target.pk, target.name)) for target in members])
