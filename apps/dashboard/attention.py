"""Everything that needs attention, the worst first, each with a link to the page where it can be resolved."""

from collections.abc import Iterable
from datetime import datetime, timedelta

from django.db.models import Exists, OuterRef, Q, QuerySet, Subquery
from django.urls import reverse
from django.utils import timezone

from apps.accounts.visibility import once
from apps.assessments.models import Assessment
from apps.experiments.models import Experiment
from apps.journeys.models import Journey
from apps.monitors import certificates
from apps.monitors.models import Incident
from apps.monitors.rollup import disturbed
from apps.reports.resilience import STALE_AFTER
from apps.runs.models import Approval, Figures, Injection, Run
from apps.runs.scoring.outcomes import last_tested
from apps.schedules import history
from apps.schedules.models import Schedule, Slot, with_has_tests
from apps.targets.documents import deleted
from apps.targets.models import Environment, Target
from engine.formats.text import display_word, join

RECENT = timedelta(days=1)
MAX_PER_KIND = 10
MAX_SLOTS = 200  # that are looked at for the schedules that did not start

# text, note, url, and tone: bad, warn or quiet. `at` is a time that ends the note.
Item = dict[str, str]
_LastTest = tuple[int, str, datetime | None]  # the key and name of a service, and the time


def items() -> list[Item]:
    return [
        *_failed_rollbacks(),
        *_waiting(),
        *_approvals(),
        *_stopped_schedules(),
        *_invalid(),
        *_unreachable(),
        *_certificates(),
        *_unchecked_journeys(),
        *_violated(),
        *_outdated(Target.objects.values_list("pk", "name", last_tested())),
        *_not_started(),
    ]


def for_overview(tested: Iterable[_LastTest]) -> list[Item]:
    """Leaves out what the Overview shows as incidents and findings."""
    urgent = [*_failed_rollbacks(), *_waiting(), *_approvals(), *_unreachable(_with_incident())]
    schedules = [*_stopped_schedules(), *_invalid(), *_not_started()]
    return [*urgent, *_certificates(), *_unchecked_journeys(), *schedules, *_outdated(tested)]


def failing_under_test() -> set[int]:
    """The keys of the services that fail checks because of a run."""
    failing = Target.objects.filter(Q(nodes__up=False) | Q(entry_error__gt="")).exclude(
        pk__in=_with_incident()
    )
    keys = set(failing.order_by().values_list("pk", flat=True))
    return keys and keys & disturbed().keys()


def _with_incident() -> QuerySet:
    return Incident.objects.filter(ended_at=None, hurt=False).values("target")


def _failed_rollbacks() -> list[Item]:
    rows = Injection.objects.filter(state__in=("stuck", "unverified")).prefetch_related("run__target")
    return [
        {
            "text": f"{display_word(row.state)}: {row.line}. {row.text}".strip(),
            "note": f"{row.place.service} · Check the system, then roll back or resolve",
            "url": reverse("runs:hurt"),
            "tone": "bad",
        }
        for row in rows[:MAX_PER_KIND]
    ]


def _waiting() -> list[Item]:
    """Assessments whose application has stayed broken."""
    waiting = Assessment.objects.filter(state=Assessment.State.WAITING).only("reason", "involved")
    return [
        {
            "text": assessment.reason,
            "note": f"Assessment {assessment.pk} is waiting",
            "url": assessment.get_absolute_url(),
            "tone": "bad",
        }
        for assessment in waiting[:MAX_PER_KIND]
    ]


def _approvals() -> list[Item]:
    """Runs that wait for an approval, except for those whose own page asks to type the environment's name."""
    waiting = Approval.objects.filter(state=Approval.State.ASKED, ends_at__gt=timezone.now())
    typed = {"version__experiment__target__environment__confirmation": Environment.Confirmation.TYPED}
    waiting = waiting.exclude(trigger="hand", **typed)
    return [
        {
            "text": f"Approval needed: {approval.version.experiment}",
            "note": f"{approval.environment} · Requested by {approval.requested_by} · expires",
            "at": approval.ends_at.isoformat(),
            "url": approval.get_absolute_url(),
            "tone": "warn",
        }
        for approval in waiting.prefetch_related("version__experiment__target__environment")[:MAX_PER_KIND]
    ]


def _unreachable(left_out: Iterable[object] = ()) -> list[Item]:
    """Services with nodes that are down or degraded, except those under experiment or in maintenance."""
    unreachable = (
        Target.objects.filter(nodes__up=False)
        .exclude(pk__in=once(failing_under_test, failing_under_test))
        .exclude(pk__in=left_out)
    )
    unreachable = unreachable.exclude(maintenance_until__gt=timezone.now()).distinct()
    targets = list(unreachable.only("name").prefetch_related("nodes")[:MAX_PER_KIND])
    if not targets:
        return []
    items = []
    incidents = {i.target_id: i for i in Incident.objects.filter(target__in=targets, ended_at=None)}
    for target in targets:
        incident = incidents.get(target.pk)
        by = incident.acknowledged_by if incident else ""
        down = sorted((n for n in target.nodes.all() if n.up is False), key=lambda node: node.failing)
        named = ", ".join(node.name for node in down[:4])
        word = "degraded" if down[0].failing else "down"
        items.append(
            {
                "text": f"{target.label}: {named} {word}: {down[0].answer}",
                "note": f"Acknowledged by {by}" if by else "Its last check failed",
                "url": incident.get_absolute_url()
                if incident
                else reverse("targets:detail", args=[target.pk]),
                "tone": "quiet" if by else "bad",
            }
        )
    return items


def _certificates() -> list[Item]:
    """Services whose certificates have expired, or will soon."""
    now = timezone.now()
    return [
        {
            "text": f"{target.label}: certificate {certificates.remaining(rows[0].ends_at, now)}",
            "note": join([certificates.place(row) for row in rows]),
            "url": reverse("targets:detail", args=[target.pk]),
            "tone": "bad" if rows[0].ends_at <= now else "warn",
        }
        for target, rows in list(certificates.ending(now).items())[:MAX_PER_KIND]
    ]


def _unchecked_journeys() -> list[Item]:
    """Monitored journeys whose login is refused, or whose secret is missing."""
    rows = Journey.objects.filter(failures=0, error__gt="", target__paused=False).select_related("target")
    return [
        {
            "text": f"{row.target.label}: journey {row.name} is not checked: {row.error}",
            "note": "Login refused · next try" if row.next_login_at else "The journey was not sent",
            "at": row.next_login_at.isoformat() if row.next_login_at else "",
            "url": row.get_absolute_url(),
            "tone": "warn",
        }
        for row in rows[:MAX_PER_KIND]
    ]


def _violated() -> list[Item]:
    """Experiments whose newest conclusive run failed."""
    conclusive = Figures.objects.filter(experiment=OuterRef("pk"), verdict__in=("held", "violated"))
    newest = Subquery(conclusive.order_by("-run_id").values("run")[:1])
    last = Experiment.objects.filter(archived=False).order_by().values_list(newest)
    runs = Run.objects.select_related("version__experiment", "target").defer("result", "target_document")
    runs = runs.filter(pk__in=last, verdict="violated")
    return [
        {
            "text": run.headline or "Failed",
            "note": f"{run.target.label} · {run.name} · run {run.pk}",
            "url": reverse("runs:report", args=[run.pk]),
            "tone": "bad",
        }
        for run in runs.order_by("-pk")[:MAX_PER_KIND]
    ]


def _outdated(tested: Iterable[_LastTest]) -> list[Item]:
    """Services whose newest result has lost so much of its worth that it should be renewed."""
    now = timezone.now()
    limit = now - timedelta(days=STALE_AFTER)
    outdated = sorted((at, name, pk) for pk, name, at in tested if at and at < limit)
    return [
        {
            "text": f"{name}: last tested {(now - at).days} days ago",
            "note": "Its results are outdated. Test it again.",
            "url": reverse("targets:detail", args=[pk]),
            "tone": "warn",
        }
        for at, name, pk in outdated[:MAX_PER_KIND]
    ]


def _stopped_schedules() -> list[Item]:
    stopped = Schedule.objects.filter(enabled=False).exclude(stop_reason="")
    return [
        {
            "text": f"{name}: the schedule has stopped. {reason}",
            "note": "Turn it on to take it over",
            "url": reverse("schedules:list"),
            "tone": "warn",
        }
        for name, reason in stopped.values_list("experiment__name", "stop_reason")[:MAX_PER_KIND]
    ]


def _invalid() -> list[Item]:
    """Journeys, experiments and scheduled assessments that can't run, with the cause."""
    journeys = Journey.objects.filter(services__icontains=deleted.MARK).select_related("target")
    experiments = Experiment.objects.filter(archived=False).exclude(problem="")
    experiments = experiments.annotate(
        is_scheduled=Exists(Schedule.objects.filter(experiment=OuterRef("pk")))
    )
    is_empty_list = Q(test_list__isnull=False, has_tests=False, enabled=True)
    schedules = with_has_tests(Schedule.objects.select_related("experiment"))
    schedules = schedules.filter(Q(assesses__icontains=deleted.MARK) | is_empty_list)
    not_starting = "Its scheduled runs don't start"
    rows = [
        *(
            (f"Journey {row}", row, "It is not sent", row.get_absolute_url())
            for row in journeys[:MAX_PER_KIND]
        ),
        *(
            (row.name, row, not_starting if row.is_scheduled else "It can't run", row.get_absolute_url())
            for row in experiments.order_by("-is_scheduled", "name")[:MAX_PER_KIND]
        ),
        *(
            (row.experiment.name, row, not_starting, reverse("schedules:list"))
            for row in schedules[:MAX_PER_KIND]
        ),
    ]
    return [
        {"text": f"{name} is invalid: {row.problem}", "note": note, "url": url, "tone": "warn"}
        for name, row, note, url in rows
        if row.problem
    ]


def _not_started() -> list[Item]:
    slots = Slot.objects.filter(history.NOT_STARTED, fire_time__gt=timezone.now() - RECENT)
    newest: dict[int, history.Row] = {}
    for row in history.newest_rows(slots, MAX_SLOTS):
        newest.setdefault(row.slot.schedule_id, row)
    return [
        {
            "text": f"{row.slot.schedule.experiment.name}: scheduled run did not start. {row.reason}",
            "note": f"{row.state} · was due",
            "at": row.slot.fire_time.isoformat(),
            "url": reverse("schedules:list"),
            "tone": "quiet",
        }
        for row in list(newest.values())[:MAX_PER_KIND]
    ]
