"""The one decision on whether a run may inject its faults.

A worker asks when it takes a run, and again just before the first fault. Pages, the API, commands and schedules ask
when they request the run, only to refuse sooner.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Self

from django.contrib.auth.models import User
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.experiments import following, other_services, outgoing
from apps.experiments.models import ExperimentVersion
from apps.runs.controls import approvals, restores
from apps.runs.controls.halt import reconcile
from apps.runs.injections import state_directory
from apps.runs.models import Approval, Run
from apps.targets import guard_rails
from apps.targets.documents import lost_places
from apps.targets.hidden import neutral
from apps.targets.models import Target
from engine import state as files
from engine.errors import Refused
from engine.experiment.plan import problems_of
from engine.records.causes import Cause, cause_of
from engine.target.places import read_place

MAX_QUEUED = timedelta(hours=1)
TERMINAL_TRIGGERS = ("command", "demo")  # these name an account of the host, and not a user of the dashboard
EXPIRED = "The run waited in the queue for more than an hour."


class Halted(Refused):
    """All experiments are halted."""


class WrongTime(Refused):
    """It is a freeze period, or outside the allowed hours."""


@dataclass(frozen=True)
class Request:
    """A run, or a whole assessment, that is about to start."""

    target: Target
    version: ExperimentVersion | None = None  # None for a whole assessment
    trigger: str = "hand"
    operator: str = ""  # the user whose role it needs; "" for a command
    asked_at: datetime | None = None  # when a person or a schedule asked for it; None means now
    queued_for: timedelta = timedelta()
    has_begun: bool = False  # whether a worker has taken it
    approved_as: str | None = None  # see `approvals.scope`; None if the approval is asked for afterwards

    @classmethod
    def from_run(cls, run_id: int) -> Self:
        """Reads the run again, with the present settings of its service and environment."""
        rows = Run.objects.select_related("version__experiment", "target__environment")
        run = rows.defer("result", "target_document").get(pk=run_id)
        return cls(
            run.target,
            run.version,
            run.trigger,
            run.operator,
            asked_at=run.created_at,
            queued_for=(run.started_at or timezone.now()) - run.created_at,
            has_begun=run.started_at is not None,
            approved_as=run.approved_as,
        )

    @classmethod
    def from_approval(cls, approval: Approval) -> Self:
        """Returns the run that the approval would start."""
        version, scope = approval.version, approval.scope or None  # 0.6.0 stored no scope
        return cls(version.experiment.target, version, approval.trigger, approval.operator, approved_as=scope)


# Other apps add their rules here, such as freeze periods. A rule gets the services with faults, and raises Refused.
RULES: list[Callable[[Request, Sequence[Target]], None]] = []


def check(request: Request) -> None:
    """Raises Refused unless the request may inject faults at this moment. The answer is the same for every reader."""
    with everything():
        _apply_rules(request)


def _apply_rules(request: Request) -> None:
    """Raises Refused for a halt, an old request, a missing role, a wrong time, guard rails or a missing approval."""
    target, version = request.target, request.version
    _refuse_while_halted()
    if request.queued_for > MAX_QUEUED:
        raise Refused(EXPIRED, "Start it again.")
    if restores.was_restored_after(request.asked_at or timezone.now()):
        raise Refused("The request is older than the restore of chaosboard's data.", "Start it again.")
    services = [target, *(other_services.check_other_services(version, target) if version else ())]
    if why := why_user_cannot_run(request.operator, _find_user(request.operator), services):
        raise Refused(why, "Ask another user to start it.")
    for rule in RULES:
        rule(request, services)
    if why := guard_rails.why_not_at(timezone.now(), target.environment):
        raise WrongTime(why, "Try again during those hours.")
    if version:
        _refuse_other_lost_services(version)
        _refuse_beyond_guard_rails(version, target)
    if request.approved_as is not None:
        approvals.refuse_unapproved(request.approved_as, target.environment, [s.pk for s in services])


def check_early(request: Request) -> None:
    """Calls `check` when a start is requested, and begins its error with "Run not started" or "Assessment not started"."""
    try:
        check(request)
    except Refused as error:
        what = "Run" if request.version else "Assessment"
        raise type(error)(f"{what} not started: {error.message}", error.remedy) from None


def operator_for(by: str, trigger: str) -> str:
    """Returns the user whose role a request needs, or "" if it comes from a terminal on chaosboard's host."""
    return by if trigger not in TERMINAL_TRIGGERS and _find_user(by) else ""


def why_not_permitted(username: str, service_keys: Iterable[int]) -> str:
    """Returns why the user may not start runs on all of these services, or ""."""
    services = list(Target._base_manager.filter(pk__in=service_keys))
    return why_user_cannot_run(username, _find_user(username), services)


def why_user_cannot_run(username: str, user: User | None, services: Sequence[Target]) -> str:
    """Returns why the user of this name may not start runs, or "". The first service's team may read the answer."""
    if not username:
        return ""
    if user is None:
        return f"The account {username} no longer exists."
    if not user.is_active:
        return f"{username} is deactivated."
    for service in services:
        if not user.has_perm("accounts.run", service):
            name = service.name if service.team_id == services[0].team_id else neutral(service.pk)
            return f"{username} lacks the role Operator for {name}."
    return ""


def _find_user(username: str) -> User | None:
    return User.objects.filter(username=username).first() if username else None


def _refuse_while_halted() -> None:
    reconcile()  # another site may just have halted or resumed
    if halt := files.current_halt(state_directory()):
        since = f"{datetime.fromisoformat(halt.at):%-d %b, %H:%M %Z}"
        raise Halted(f"{halt.by} halted all experiments at {since}: {halt.reason}.", "Resume first.")


def _refuse_other_lost_services(version: ExperimentVersion) -> None:
    """Raises Refused if a zone or host to take down is empty, or may have services that the request does not cover."""
    if following.has_moved(version):
        raise Refused("Nodes have moved to another zone or host since the request.", "Start it again.")
    for word, services in version.references.get("places", {}).items():
        if not (place := read_place(word)):
            continue
        if not services:
            raise Refused(place.refusal_for([]).message, "Edit the experiment.")
        if why := lost_places.why_shared(version.experiment.target, place):
            raise Refused(why)
        if why := lost_places.why_places_unknown(version.experiment.target, place):
            raise Refused(why, "Resume its monitoring.")


def _refuse_beyond_guard_rails(version: ExperimentVersion, target: Target) -> None:
    """Raises Refused if the environment forbids a fault, its duration or its blast radius."""
    definition, environment = version.to_engine(), target.environment
    if problems := guard_rails.problems(definition, environment):
        raise Refused(problems[0].message)
    if environment.max_down < 1:
        for problem in problems_of(outgoing.bind_services(definition, target), target.to_engine()):
            if cause_of(problem.message) is Cause.BLAST_RADIUS:
                raise Refused(f"The faults exceed the max blast radius of {environment}.", problem.message)
