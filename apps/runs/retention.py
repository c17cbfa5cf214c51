"""The deletion of old runs, with their rows and files, by rules; without a rule, none is ever deleted.

The rules delete only what the user who saved them may delete, since that user's preview showed no more.
"""

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any

from django.contrib.auth.models import AnonymousUser, User
from django.core.exceptions import PermissionDenied
from django.db.models import Model, Q, QuerySet
from django.utils import timezone

from apps.accounts import visibility
from apps.accounts.roles import Role, board_role_of, sight
from apps.audit import versions
from apps.runs.models import Injection, Judgement, Label, Retention, Run
from apps.runs.pages import bulk_actions
from apps.targets.models import Target
from engine import state
from engine.journeys.passes import logins

MAX_LIMIT = 1_000_000  # runs or days in a rule
MAX_SWEPT = 5_000  # runs that one sweep deletes; the next day's sweep deletes more
NOT_ALLOWED = "These rules delete the runs of all teams, so only an owner of all services can change them. Ask an administrator."
NEEDED: list[Callable[[], Iterable[int]]] = []  # other apps add the runs that they still need


@dataclass(frozen=True)
class Rules:
    """The limits that delete a run, None for no limit, and the reasons that keep it all the same."""

    keep_last: int | None = None
    keep_days: int | None = None
    keep_tagged: bool = True
    keep_violated: bool = True


@dataclass(frozen=True)
class Row:
    """What the rules need to know of a run."""

    pk: int
    experiment: int
    finished_at: datetime | None
    verdict: str
    tagged: bool


def leaving(rows: Iterable[Row], rules: Rules, now: datetime) -> list[int]:
    """The runs to delete, in the order of `rows`, which are the runs that are over, newest first.

    `keep_last` counts all runs of an experiment, also those that are kept for another reason.
    """
    seen: dict[int, int] = {}
    oldest = now - timedelta(days=rules.keep_days) if rules.keep_days is not None else None
    pks = []
    for row in rows:
        seen[row.experiment] = seen.get(row.experiment, 0) + 1
        too_many = rules.keep_last is not None and seen[row.experiment] > rules.keep_last
        too_old = oldest is not None and row.finished_at is not None and row.finished_at < oldest
        kept = (rules.keep_tagged and row.tagged) or (rules.keep_violated and row.verdict == "violated")
        if (too_many or too_old) and not kept:
            pks.append(row.pk)
    return pks


def current() -> Rules:
    row = Retention.objects.first()
    return Rules(row.keep_last, row.keep_days, row.keep_tagged, row.keep_violated) if row else Rules()


def covered(model: type[Model]) -> Q:
    """Returns the condition for the rows to which the stored rules apply."""
    author = User.objects.filter(username__in=Retention.objects.values("changed_by")).first()
    return _owned(model, author) if author else Q()


def _owned(model: type[Model], user: User | AnonymousUser) -> Q:
    places = sight(user, Role.OWNER).reached
    return Q() if places is None else visibility.rows(model, places)


def _includes_all_services(condition: Q) -> bool:
    return Target._base_manager.filter(condition).count() == Target._base_manager.count()


def covers_all_services() -> bool:
    return _includes_all_services(covered(Target))


def may_change(user: User | AnonymousUser) -> bool:
    """Returns whether the user is an owner of all services. There is one set of rules for all teams."""
    role = board_role_of(user) or Role.VIEWER
    return role.includes(Role.OWNER) and _includes_all_services(_owned(Target, user))


def require_right_to_change(user: User | AnonymousUser) -> None:
    if not may_change(user):
        raise PermissionDenied(NOT_ALLOWED)


def save(rules: Rules, by: str, version: int | None = None) -> None:
    """Raises Stale if the rules were saved after this `version`."""
    row = Retention.objects.first() or Retention()
    row.keep_last, row.keep_days = rules.keep_last, rules.keep_days
    row.keep_tagged, row.keep_violated, row.changed_by = rules.keep_tagged, rules.keep_violated, by
    with versions.lock_unless_stale(row if row.pk else None, version):
        row.save()


def next_deletions(now: datetime | None = None) -> list[int]:
    """Returns the runs that the stored rules would delete now."""
    return due(current(), now, covered(Run))


def due(rules: Rules, now: datetime | None = None, among: Q | None = None) -> list[int]:
    """The runs that these rules would delete now; none that is needed, or whose faults are not known to be clean."""
    if rules.keep_last is None and rules.keep_days is None:
        return []
    # three queries for all runs: subqueries for each run took 41 s for 100,000 runs on SQLite
    tagged = _runs(Label.objects.filter(sort=Label.Sort.TAG))
    unfinished = _runs(Injection.objects.filter(state__in=Injection.UNFINISHED))
    with visibility.everything():
        kept = unfinished.union(*(needed() for needed in NEEDED))
    ever_violated = _runs(Judgement.objects.filter(verdict="violated"))
    done = Run.objects.filter(among or Q(), state=Run.State.DONE).order_by("-pk")
    values = done.values_list("pk", "version__experiment_id", "finished_at", "verdict")
    rows = (
        Row(pk, experiment, at, "violated" if pk in ever_violated else verdict, pk in tagged)
        for pk, experiment, at, verdict in values.iterator(5_000)
        if pk not in kept
    )
    return leaving(rows, rules, now or timezone.now())


def _runs(rows: QuerySet[Any]) -> set[int]:
    return set(rows.values_list("run_id", flat=True))


def sweep(now: datetime | None = None) -> int:
    """Deletes the runs that the stored rules no longer keep; returns their number."""
    logins.forget_expired(state.root())
    pks = sorted(next_deletions(now))[:MAX_SWEPT]
    gone = 0
    for i in range(0, len(pks), bulk_actions.BATCH_SIZE):
        batch = Run.objects.filter(pk__in=pks[i : i + bulk_actions.BATCH_SIZE])
        gone += bulk_actions.delete(batch)[0]
    Retention.objects.update(swept_at=timezone.now(), swept=gone)
    return gone
