"""The search of the whole board: applications, services, journeys, experiments, runs, faults, pages and the manual."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import reduce
from operator import or_

from django.urls import reverse

from apps import paging
from apps.dashboard import manual_search
from apps.experiments.models import Experiment
from apps.journeys.models import Journey
from apps.runs.models import LISTED, Run
from apps.runs.pages.filters import in_headline, in_names
from apps.targets.applications import visible_applications
from apps.targets.models import Target
from engine.formats.text import count
from engine.inspection import catalogue

MAX_HITS = 6  # of each kind
PAGES = {  # title: the name of its address
    "Overview": "home",
    "Applications": "applications:list",
    "Services": "targets:list",
    "Service map": "map",
    "Incidents": "monitors:incidents",
    "Status pages": "status:list",
    "Notifications": "notifications:list",
    "Add service": "targets:add",
    "Add application": "add_address",
    "Experiments": "experiments:list",
    "Add test": "experiments:start",
    "Import experiment": "experiments:import",
    "Templates": "experiments:templates",
    "Assessments": "assessments:list",
    "Findings": "assessments:findings",
    "Schedules": "schedules:list",
    "New schedule": "schedules:add",
    "Fault library": "experiments:faults",
    "Runs": "runs:list",
    "Consistency": "histories:list",
    "Upload history": "histories:add",
    "Active faults": "runs:hurt",
    "Halt all experiments": "runs:halt",
    "API tokens": "account",
    "Change password": "change_password",
    "Weekly summary": "weekly:settings",
    "Data retention": "runs:keeping",
    "Add destination": "notifications:add",
    "Environments": "targets:environments",
    "Two-factor authentication": "mfa_index",
    "People": "people",
    "Teams": "teams",
    "Audit log": "audit:list",
    "Board status": "board",
    "Documentation": "docs",
}
FOR_OWNERS = {
    "targets:add",
    "add_address",
    "experiments:start",
    "experiments:import",
    "schedules:add",
    "histories:add",
    "notifications:add",
}
_FOR_ADMINISTRATORS = {"people", "teams", "audit:list"}
_PROVIDERS = "Slack Microsoft Teams Discord e-mail email SMTP PagerDuty Opsgenie webhooks"
_KEYWORDS = {  # other words by which people look for a page
    "applications:list": "tests",
    "add_address": "new assessment from an address cluster",
    "experiments:start": "new experiment",
    "notifications:list": f"settings notify alerts routes destinations integrations quiet hours {_PROVIDERS}",
    "notifications:add": f"new notification route {_PROVIDERS}",
    "schedules:list": "cron nightly freeze periods calendars time zone notify",
    "targets:environments": "settings blast radius approvals allowed hours production",
    "account": "settings account keys",
    "mfa_index": "settings 2FA MFA passkeys",
    "weekly:settings": "settings e-mail email digest",
    "runs:keeping": "settings delete cleanup storage",
    "board": "settings health workers",
    "people": "settings users invite invitations roles permissions",
    "teams": "settings members",
    "audit:list": "settings history",
}


@dataclass(frozen=True)
class Hit:
    kind: str
    name: str
    address: str
    about: str = ""


def search(asked: str, edits: bool, administers: bool = False) -> list[Hit]:
    """What has every word of `asked` in its texts; without any word, all pages.

    `edits`, `administers`: whether the pages for owners and for administrators are offered.
    """
    q = paging.search_text(asked)
    if not q:
        return list(_pages("", edits, administers))
    own = [*_services(q), *_applications(q), *_journeys(q), *_experiments(q), *_runs(q)]
    return [*own, *_faults(q), *_pages(q, edits, administers), *_manual(q)]


def _services(q: str) -> Iterator[Hit]:
    columns = ("name", "kind", "description", "entry", "nodes__address", "nodes__upstream")
    rows = Target.objects.all()
    for word in q.split():
        as_address = word.rpartition("://")[2].rstrip("/")
        spellings = {word, as_address, re.sub("(?i)^localhost", "127.0.0.1", as_address)} - {""}
        matches = reduce(or_, (paging.matching(Target.objects.all(), each, *columns) for each in spellings))
        rows = rows.filter(pk__in=matches.values("pk"))
    for target in rows[:MAX_HITS]:
        yield Hit("Service", target.label, reverse("targets:detail", args=[target.pk]), target.kind)


def _applications(q: str) -> Iterator[Hit]:
    for one in [one for one in visible_applications() if one.matches(q)][:MAX_HITS]:
        address = reverse("applications:detail", args=[one.entry])
        yield Hit("Application", one.label, address, count(len(one.labels), "service"))


def _journeys(q: str) -> Iterator[Hit]:
    for journey in paging.matching(Journey.objects.select_related("target"), q, "name")[:MAX_HITS]:
        yield Hit("Journey", journey.name, journey.get_absolute_url(), journey.target.label)


def _experiments(q: str) -> Iterator[Hit]:
    rows = Experiment.objects.filter(archived=False).select_related("target")
    for experiment in paging.matching(rows, q, "name", "target__name")[:MAX_HITS]:
        yield Hit("Experiment", experiment.name, experiment.get_absolute_url(), experiment.target.label)


def _runs(q: str) -> Iterator[Hit]:
    rows = (
        Run.objects.select_related("version__experiment").defer("result", "target_document").order_by("-pk")
    )
    number = q.lower().removeprefix("run").strip(" #")
    if number.isdecimal() and len(number) < 10:
        rows = rows.filter(pk=int(number))
    else:
        rows = rows.filter(LISTED)
        for word in q.split():
            rows = rows.filter(in_names(word) | in_headline(word))
    for run in rows[:MAX_HITS]:
        yield Hit(
            "Run", f"{run.version.experiment.name} · Run {run.pk}", run.get_absolute_url(), run.headline
        )


def _faults(q: str) -> Iterator[Hit]:
    entries = [
        entry for entry in catalogue.entries("faults") if _has(q, (entry.name, entry.title, entry.about))
    ]
    entries.sort(key=lambda entry: (not entry.name.startswith(q.lower()), not _has(q, (entry.name,))))
    for entry in entries[:MAX_HITS]:
        yield Hit("Fault", entry.title, reverse("experiments:fault", args=[entry.name]), entry.about)


def _pages(q: str, edits: bool, administers: bool) -> Iterator[Hit]:
    for title, name in PAGES.items():
        is_offered = (edits or name not in FOR_OWNERS) and (administers or name not in _FOR_ADMINISTRATORS)
        if is_offered and _has(q, (title, _KEYWORDS.get(name, ""))):
            yield Hit("Page", title, reverse(name))


def _manual(q: str) -> Iterator[Hit]:
    for section, excerpt in manual_search.find_sections(q, MAX_HITS):
        yield Hit("Docs", section.title, section.address, excerpt)


def _has(q: str, texts: Iterable[str]) -> bool:
    """Returns whether each word of `q` begins a word of the texts."""
    text = " ".join(texts)
    return all(manual_search.word_pattern(word).search(text) for word in q.split())
