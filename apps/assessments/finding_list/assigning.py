"""Who works on a finding."""

from django.contrib.auth.models import User
from django.db import transaction
from django.db.models import Q, QuerySet

from apps.accounts.models import Member
from apps.assessments.models import Finding, FindingEvent
from apps.audit.log import record
from apps.audit.models import Entry
from apps.rights import By
from engine.errors import BadInput, Problem


def assignable_users(row: Finding) -> QuerySet[User]:
    """Returns the active users who can see the finding."""
    in_environment = Q(has_role=True) | Q(exceptions__environment=row.target.environment_id)
    members = Member.objects.filter(in_environment, team=row.target.team_id).values("user")
    return User.objects.filter(Q(is_superuser=True) | Q(pk__in=members), is_active=True).order_by("username")


@transaction.atomic
def assign(row: Finding, name: object, by: By) -> None:
    """Assigns the finding to the user `name`, or to no user if that is empty. Raises BadInput."""
    user = next((user for user in assignable_users(row) if user.username == name), None)
    if user is None and name not in ("", None):
        raise BadInput([Problem("assignee", "Select a user who can see this finding.")])
    if user == row.assignee:
        return
    change = [each.username if each else None for each in (row.assignee, user)]
    row.assignee = user
    row.save(update_fields=["assignee"])
    kind = FindingEvent.Kind.ASSIGNED if user else FindingEvent.Kind.UNASSIGNED
    row.history.create(kind=kind, by=str(by), note=change[1] or "")
    record(Entry.Action.CHANGED, "finding", str(row), {"assignee": change}, by=str(by))
