"""Which role each address needs, for pages and API alike. An address in a section that is not listed is for administrators."""

import re
from typing import Any

from django.http import HttpRequest

from apps.accounts import two_factor, visibility
from apps.accounts.models import Token
from apps.accounts.roles import Role, administrators, board_role_of, role_of, sight

READING = ("GET", "HEAD", "OPTIONS")
# The first parts of addresses that every user reads, and that owners change
SECTIONS = {
    "", "alerts", "approvals", "assessments", "attachments", "board", "changes", "consistency", "demo", "discovery",
    "experiments", "faults", "findings", "halt", "histories", "hurt", "notifications", "resume", "retention", "runs",
    "overview", "schedules", "search", "searches", "services", "shares", "tags", "undo", "incidents",
    "applications",
}  # fmt: skip
PERSONAL = {"account", "logout", "weekly"}  # sections in which users change only what is theirs
CHANGES_NOTHING = {  # although sent by POST
    "assessments/*/report/*",
    "experiments/plan",
    "experiments/preview",
    "retention/preview",
    "runs/selected",
}
RUNS = {  # what operators do: start, approve and stop runs, roll back, halt, acknowledge
    "alerts", "approvals/*/approve", "approvals/*/refuse", "experiments/*/search/stop", "experiments/*/start",
    "faults/*/acknowledge",
    "faults/*/heal", "halt", "halt/resume", "hurt/*/acknowledge", "hurt/*/heal", "resume", "runs/*/abort",
    "runs/*/extend", "runs/*/note", "runs/approvals/*", "runs/approvals/*/refuse", "services/incidents/*/answer",
    "services/*/assess", "assessments/*/stop", "assessments/*/resume", "assessments/*/restart", "findings/*/again",
    "services/*/assess/watch", "findings/*/verify", "incidents/*/acknowledge", "incidents/*/note", "assessments/*/continue",
    "applications/*/propose", "applications/*/run", "schedules/*/run",
}  # fmt: skip
# ends of pages that only owners have a use for
FORMS = ("/add", "/delete", "/discovery", "/edit", "/import", "experiments/start")
ADMINISTRATION = {"services/collisions", "services/environments/*"}
OF_THE_BOARD = {  # what belongs to no team: a role in a team does not change it
    "demo",
    "demo/delete",
    "retention",
    "runs/retention",
    "schedules/calendars/*/delete",
    "schedules/calendars/add",
    "schedules/freezes/*/delete",
    "schedules/freezes/add",
}


def address_of(route: str) -> str:
    """`runs/*/abort` for the pattern `runs/<int:pk>/abort/`."""
    return re.sub("<[^>]+>", "*", route.removeprefix("api/v1/")).rstrip("/")


def needed(method: str | None, route: str) -> Role:
    """The role for a request. `route` is the pattern of its address."""
    address = address_of(route)
    section = address.partition("/")[0]
    if section in PERSONAL:
        return Role.VIEWER
    if section not in SECTIONS or address in ADMINISTRATION:
        return Role.ADMINISTRATOR
    if address in CHANGES_NOTHING or (method in READING and not address.endswith(FORMS)):
        return Role.VIEWER
    return Role.OPERATOR if address in RUNS else Role.OWNER


def refusal(request: HttpRequest, user: Any, token: Token | None = None) -> str:
    """Why `user`, or a token of theirs, may not make this request.

    "" if they may: the request then sees what they have the role for, and nothing else.
    """
    assert request.resolver_match
    if token is None and two_factor.missing(user, request.session):
        return "Your account needs a second factor. Sign in to the dashboard and add one."
    route = request.resolver_match.route
    need = needed(request.method, route)
    of_board = address_of(route) in OF_THE_BOARD
    role = board_role_of(user) if of_board else role_of(user)
    if not (role or Role.VIEWER).includes(need):
        names = ", ".join(administrators()[:3])
        if role is None:
            return f"This needs the general role {need.label}, and you have no general role. Ask an administrator: {names}."
        return f"This needs the role {need.label}. Your role is {role.label}. An administrator can change it: {names}."
    if token and not Token.Scope(token.scope).role.includes(need):
        return f"This token may only {token.get_scope_display().lower()}. Create a token with more rights."
    visibility.enter(sight(user, need))
    return ""


def allowed(user: Any) -> dict[str, bool]:
    """For templates, which offer no button that would be refused: `may.run`, `may.edit`, `may.administer`."""
    needs = {"run": Role.OPERATOR, "edit": Role.OWNER, "administer": Role.ADMINISTRATOR}
    return {name: role_of(user).includes(role) for name, role in needs.items()}
