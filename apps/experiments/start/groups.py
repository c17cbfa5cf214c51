"""The services on the page, with one map for each application."""

from typing import NamedTuple

from apps.experiments.start.form import StartForm
from apps.targets.applications import Application, applications
from apps.targets.models import Target
from engine.formats.text import join


class Group(NamedTuple):
    title: str
    services: list[
        tuple[Target, str, str, bool]
    ]  # each with its key, its label and whether it can be selected
    calls: list[tuple[Target, Target, str]]  # the caller, the called service and their key


def build_groups(form: StartForm) -> list[Group]:
    """Returns one map for each application, and a last one for the services that stand alone."""
    rows = form.application.services
    names = {key: row.name for key, row in rows.items()}
    found = applications(names, {key: row.kind for key, row in rows.items()})
    groups = []
    alone: dict[int, str] = {}
    for linked in _group_linked_applications(form, found):
        labels = (
            linked[0].labels
            if len(linked) == 1
            else {key: names[key] for one in linked for key in one.labels}
        )
        if len(labels) == 1:
            alone |= labels
        else:
            groups.append(_build_group(form, join(sorted(one.label for one in linked)), labels))
    groups.sort(key=lambda group: group.title.casefold())
    if alone:
        groups.append(_build_group(form, "Other services" if groups else "", alone))
    return groups


def _group_linked_applications(form: StartForm, found: list[Application]) -> list[list[Application]]:
    """Groups the applications that use the same service, so that each service and call appears once."""
    rows = form.application.services
    used = {
        one.entry: {
            *one.labels,
            *(to.pk for key in one.labels for to in form.application.dependencies(rows[key])),
        }
        for one in found
    }
    maps: list[list[Application]] = []
    for one in found:
        joined = [each for each in maps if any(used[one.entry] & used[other.entry] for other in each)]
        maps = [each for each in maps if each not in joined]
        maps.append([one, *(other for each in joined for other in each)])
    return maps


def _build_group(form: StartForm, title: str, labels: dict[int, str]) -> Group:
    rows = [row for key, row in form.application.services.items() if key in labels]
    return Group(
        title,
        [(row, str(row.pk), labels[row.pk], form.accepts(row)) for row in rows],
        [(row, to, f"{row.pk}-{to.pk}") for row in rows for to in form.application.dependencies(row)],
    )
