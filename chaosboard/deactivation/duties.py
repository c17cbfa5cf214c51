"""What keeps acting in a user's name after the last sign-in, and how each kind is handed over or ended."""

from abc import ABC, abstractmethod
from functools import cached_property
from typing import Any, ClassVar

from django.contrib.auth.models import User
from django.db.models import Q
from django.urls import reverse
from django.utils import timezone

from apps.accounts.roles import Role, sight
from apps.accounts.visibility import seeing
from apps.applications.models import RecoveryShare
from apps.assessments import consent
from apps.assessments import services as assessments
from apps.assessments.models import Assessment, AssessmentShare
from apps.audit.log import record
from apps.audit.models import Entry
from apps.dashboard.models import OverviewShare
from apps.experiments.models import ExperimentVersion
from apps.hours import cron
from apps.reports.models import Share
from apps.reports.services import take_back
from apps.runs import gate
from apps.runs import services as runs
from apps.runs.controls import approvals
from apps.runs.models import ASSESSMENT, LIST_RUN, Approval, Run, service_keys
from apps.schedules import responsible
from apps.schedules.models import Schedule
from apps.searches import services as searches
from apps.searches.models import Search
from apps.targets.models import Target
from apps.weekly.models import Subscription
from engine.errors import Refused


class Duty(ABC):
    """One row that acts in a user's name. Unless its kind permits a successor, it can only end."""

    kind: ClassVar[str]  # begins the name of its field in the form
    noun: ClassVar[str]
    ending: ClassVar[str]  # the choice that ends it

    def __init__(self, row: Any) -> None:
        self.row = row
        self.key = f"{self.kind}-{row.pk}"

    @staticmethod
    @abstractmethod
    def find_rows(user: User) -> list[Any]: ...

    @abstractmethod
    def end(self, by: str) -> None: ...

    @property
    def name(self) -> str:
        return str(self.row)

    @property
    def url(self) -> str:
        """Returns the URL of the page that shows this duty's row, or ""."""
        return ""

    def permits(self, successor: User) -> bool:
        return False

    def hand_over(self, successor: User) -> None:
        raise NotImplementedError


class ScheduleDuty(Duty):
    kind, noun, ending = "schedule", "Schedule", "Turn off"

    @staticmethod
    def find_rows(user: User) -> list[Schedule]:
        return list(
            Schedule.objects.filter(created_by=user.username, enabled=True).select_related("experiment")
        )

    @property
    def name(self) -> str:
        return f"{self.row.experiment}: {cron.words(self.row.cron)}"

    @property
    def url(self) -> str:
        return reverse("schedules:edit", args=[self.row.pk])

    @cached_property
    def services(self) -> list[Target]:
        version = self.row.experiment.current
        return _services_of(version) if version else [self.row.experiment.target]

    def permits(self, successor: User) -> bool:
        return _may_run(successor, self.services)

    def hand_over(self, successor: User) -> None:
        responsible.assign(self.row, successor.username)
        self.row.save()

    def end(self, by: str) -> None:
        self.row.enabled = False
        self.row.stop_reason = f"{self.row.created_by} was deactivated."
        self.row.save(update_fields=["enabled", "stop_reason"])


class AssessmentDuty(Duty):
    kind, noun, ending = "assessment", "Assessment", "Stop"

    @staticmethod
    def find_rows(user: User) -> list[Assessment]:
        name = user.username
        own = Q(operator=name) | Q(resumed_by=name) | Q(resumed_by="", created_by=name)
        return list(Assessment.objects.filter(own, state__in=Assessment.ACTIVE))

    @property
    def url(self) -> str:
        return str(self.row.get_absolute_url())

    def permits(self, successor: User) -> bool:
        """Returns whether the successor may run the assessment, and is not its approver.

        One that waits for an approval can't be handed over, since that request is personal.
        """
        approver = self.row.approval.decided_by if self.row.approval else ""
        if self.row.state == Assessment.State.ASKED or successor.username == approver:
            return False
        try:
            with seeing(sight(successor, Role.OPERATOR)):
                consent.refuse_without_role(self.row)
        except Refused:
            return False
        return _may_run(successor, [self.row.target])

    def hand_over(self, successor: User) -> None:
        """Makes the successor the assessment's user. That is no resume, so a scheduled one keeps its hours."""
        name, field = successor.username, "resumed_by" if self.row.resumed_by else "created_by"
        Assessment.objects.filter(pk=self.row.pk).update(operator=name, **{field: name})
        record(Entry.Action.CHANGED, "assessment", str(self.row), {field: [self.row.by, name]})
        _hand_over_active_runs(Q(attempt__assessment=self.row), successor)

    def end(self, by: str) -> None:
        assessments.stop(self.row, by, f"{self.row.by} was deactivated.")


class SearchDuty(Duty):
    kind, noun, ending = "search", "Search", "Stop"

    @staticmethod
    def find_rows(user: User) -> list[Search]:
        return list(Search.objects.filter(created_by=user.username, state=Search.State.RUNNING))

    @property
    def url(self) -> str:
        return str(self.row.experiment.get_absolute_url())

    @cached_property
    def services(self) -> list[Target]:
        return _services_of(self.row.experiment.versions.get(number=1))  # it has all faults to choose from

    def permits(self, successor: User) -> bool:
        return _may_run(successor, self.services)

    def hand_over(self, successor: User) -> None:
        self.row.created_by = successor.username
        self.row.save(update_fields=["created_by"])
        _hand_over_active_runs(Q(trigger=self.row.trigger), successor)

    def end(self, by: str) -> None:
        searches.stop(self.row, by)


class ApprovalDuty(Duty):
    """The request of an assessment ends with that assessment."""

    kind, noun, ending = "approval", "Request for approval", "Withdraw"

    @staticmethod
    def find_rows(user: User) -> list[Approval]:
        waiting = Approval.objects.filter(state=Approval.State.ASKED, ends_at__gt=timezone.now())
        return list(waiting.filter(requested_by=user.username).exclude(trigger__startswith=ASSESSMENT))

    @property
    def url(self) -> str:
        return str(self.row.get_absolute_url())

    def end(self, by: str) -> None:
        approvals.refuse(self.row, by)


class RunDuty(Duty):
    """A run that has begun goes on to its end. The runs of assessments and searches follow these."""

    kind, noun, ending = "run", "Queued run", "Abort"

    @staticmethod
    def find_rows(user: User) -> list[Run]:
        queued = Run.objects.filter(requested_by=user.username, state=Run.State.QUEUED)
        for start in (ASSESSMENT, LIST_RUN, "search "):
            queued = queued.exclude(trigger__startswith=start)
        return list(queued)

    @property
    def name(self) -> str:
        return f"{self.row.pk}: {self.row.name}"

    @property
    def url(self) -> str:
        return str(self.row.get_absolute_url())

    def end(self, by: str) -> None:
        runs.abort(self.row, by)


class LinkDuty(Duty):
    """A link to something of one service, which any owner of that service can take over."""

    ending = "Revoke"

    @property
    @abstractmethod
    def service(self) -> Target: ...

    def permits(self, successor: User) -> bool:
        return successor.has_perm("accounts.edit", self.service)

    def hand_over(self, successor: User) -> None:
        self.row.made_by = successor.username
        self.row.save(update_fields=["made_by"])

    def end(self, by: str) -> None:
        take_back(self.row, by)


class ReportLinkDuty(LinkDuty):
    kind, noun = "report", "Link to a report"

    @staticmethod
    def find_rows(user: User) -> list[Share]:
        return list(Share.objects.filter(_unended_links_of(user)).select_related(*Share.related))

    @property
    def name(self) -> str:
        return f"Run {self.row.run_id}: {self.row.run.name}"

    @property
    def url(self) -> str:
        return reverse("runs:report", args=[self.row.run_id])

    @property
    def service(self) -> Target:
        service: Target = self.row.run.target
        return service


class AssessmentLinkDuty(LinkDuty):
    kind, noun = "assessmentlink", "Link to an assessment"

    @staticmethod
    def find_rows(user: User) -> list[AssessmentShare]:
        return list(
            AssessmentShare.objects.filter(_unended_links_of(user)).select_related(*AssessmentShare.related)
        )

    @property
    def name(self) -> str:
        return f"Assessment {self.row.assessment}"

    @property
    def url(self) -> str:
        return reverse("assessments:detail", args=[self.row.assessment_id])

    @property
    def service(self) -> Target:
        service: Target = self.row.assessment.target
        return service


class RecoveryLinkDuty(LinkDuty):
    kind, noun = "recoverylink", "Link to a recovery report"

    @staticmethod
    def find_rows(user: User) -> list[RecoveryShare]:
        return list(RecoveryShare.objects.filter(_unended_links_of(user)))

    @property
    def name(self) -> str:
        return f"{self.row.signed.application if self.row.signed else self.service}: {self.row.subject}"

    @property
    def url(self) -> str:
        return str(self.row.report_url)

    @property
    def service(self) -> Target:
        service: Target = self.row.entry
        return service

    def permits(self, successor: User) -> bool:
        """Returns whether the successor owns the link's report, which may have outlived its service."""
        if (as_owner := sight(successor, Role.OWNER)).reached == frozenset():  # most users, with no query
            return False
        with seeing(as_owner):
            return bool(RecoveryShare.objects.filter(pk=self.row.pk).exists())


class OverviewLinkDuty(Duty):
    kind, noun, ending = "overview", "Link to the Overview", "Revoke"

    @staticmethod
    def find_rows(user: User) -> list[OverviewShare]:
        return list(OverviewShare.objects.filter(user=user, revoked_at=None, ends_at__gt=timezone.now()))

    @property
    def name(self) -> str:
        return str(self.row.get_period_display())

    def permits(self, successor: User) -> bool:
        """Returns whether the successor owns no more than the link shows now. A link shows all that its user owns."""
        shown, owned = self.row.sight.seen, sight(successor, Role.OWNER).reached
        if owned is None:  # an administrator
            return shown is None
        return bool(owned) and (shown is None or owned <= shown)

    def hand_over(self, successor: User) -> None:
        self.row.user, self.row.made_by = successor, successor.username
        self.row.save(update_fields=["user", "made_by"])

    def end(self, by: str) -> None:
        take_back(self.row, by)


class WeeklyMailDuty(Duty):
    kind, noun, ending = "weekly", "Weekly e-mail", "Turn off"

    @staticmethod
    def find_rows(user: User) -> list[Subscription]:
        return list(Subscription.objects.filter(user=user, wanted=True))

    @property
    def name(self) -> str:
        return str(self.row.address)

    def end(self, by: str) -> None:
        self.row.wanted = False
        self.row.save(update_fields=["wanted"])


KINDS: tuple[type[Duty], ...] = (
    ScheduleDuty,
    AssessmentDuty,
    SearchDuty,
    ApprovalDuty,
    RunDuty,
    ReportLinkDuty,
    AssessmentLinkDuty,
    RecoveryLinkDuty,
    OverviewLinkDuty,
    WeeklyMailDuty,
)


def find_duties(user: User) -> list[Duty]:
    return [kind(row) for kind in KINDS for row in kind.find_rows(user)]


def _unended_links_of(user: User) -> Q:
    return Q(made_by=user.username, revoked_at=None, ends_at__gt=timezone.now())


def _services_of(version: ExperimentVersion) -> list[Target]:
    return list(Target.objects.filter(pk__in=service_keys(version.experiment.target_id, version.pk)))


def _may_run(user: User, services: list[Target]) -> bool:
    return not gate.why_user_cannot_run(user.username, user, services)


def _hand_over_active_runs(own: Q, successor: User) -> None:
    """Gives the active runs to the successor, or the gate would refuse those before their first fault."""
    active = Run.objects.filter(own, state__in=Run.ACTIVE)
    active.update(requested_by=successor.username, operator=successor.username)
