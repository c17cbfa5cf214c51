"""What a user may do with one row, as Django asks for it: `user.has_perm("accounts.run", experiment)`."""

from typing import Any

from django.db.models import Model
from rules import add_perm, predicate

from apps.accounts.roles import Role, roles_of
from apps.accounts.visibility import way_to_team


def role_on(user: Any, row: Model) -> Role | None:
    """The role in the team of the row, and in its environment."""
    while (way := way_to_team(type(row))) not in ("", "team"):
        row = getattr(row, way)
    return roles_of(user).role_in(getattr(row, "team_id", None), getattr(row, "environment_id", None))


def _needs(role: Role) -> Any:
    @predicate(f"is {role}")
    def holds(user: Any, row: Model) -> bool:
        held = role_on(user, row)
        return held is not None and held.includes(role)

    return holds


add_perm("accounts.run", _needs(Role.OPERATOR))
add_perm("accounts.edit", _needs(Role.OWNER))
