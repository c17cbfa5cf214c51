"""The pages of teams, and of the roles that a user has in them, for administrators."""

from typing import Any

from django.contrib import messages
from django.contrib.auth.models import User
from django.db.models import Count, Prefetch, QuerySet
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST

from apps.accounts import teams
from apps.accounts.models import Member, RoleInEnvironment, Team
from apps.accounts.roles import Role
from apps.audit import versions
from engine.errors import BadInput, Refused

ROLES = Role.choices[:-1]  # administrators have theirs everywhere


@require_http_methods(["GET", "HEAD", "POST"])
def index(request: HttpRequest) -> HttpResponse:
    """All teams. POST creates one."""
    return _save(request, None) if request.method == "POST" else _list_page(request)


@require_POST
def rename(request: HttpRequest, pk: int) -> HttpResponse:
    return _save(request, get_object_or_404(Team, pk=pk))


def _save(request: HttpRequest, team: Team | None) -> HttpResponse:
    name = request.POST.get("name", "")
    try:
        with versions.lock_unless_stale(team, versions.posted_version(request)):
            saved = teams.save(name, team)
    except versions.Stale:
        return _list_page(request, 409, renamed=team, typed=name)
    except BadInput as error:
        return _list_page(request, 400, renamed=team, typed=name, problem=error.problems[0].message)
    messages.success(request, f"{saved} {'saved' if team else 'added'}.")
    return redirect("teams")


def _list_page(request: HttpRequest, status: int = 200, **refused: object) -> HttpResponse:
    members = Prefetch("members", _members())
    known = Team.objects.annotate(services=Count("targets")).prefetch_related(members).order_by("name")
    context = {"teams": versions.with_versions(known), **refused}
    return render(request, "accounts/teams.html", context, status=status)


@require_http_methods(["GET", "HEAD", "POST"])
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    """Asks first, and names who loses a role."""
    team = get_object_or_404(Team, pk=pk)
    if request.method != "POST":
        context = {
            "team": team,
            "members": _members().filter(team=team),
            "refusal": teams.why_not_deletable(team),
        }
        return render(request, "accounts/delete_team.html", context)
    try:
        teams.delete(team)
        messages.success(request, f"{team} deleted.")
    except Refused as error:
        messages.error(request, str(error))
    return redirect("teams")


@require_http_methods(["GET", "HEAD", "POST"])
def roles(request: HttpRequest, pk: int) -> HttpResponse:
    """The roles of a user. POST gives one, in place of an earlier one for the same team and environment."""
    person, problem = get_object_or_404(User, pk=pk), ""
    environments = _environments()
    if request.method == "POST":
        role, where = request.POST.get("role", ""), request.POST.get("environment", "")
        try:
            team = teams.named(request.POST.get("team", ""))
            environment = environments.filter(name=where).first()
            if role in dict(ROLES) and (environment or not where):
                teams.set_role(person, Role(role), team, environment)
                return redirect("roles", pk)
            problem = "Choose a role and an environment from the list."
        except BadInput as error:
            problem = error.problems[0].message
    context: dict[str, Any] = {
        "person": person,
        "members": person.members.select_related("team").prefetch_related("exceptions__environment"),  # type: ignore[attr-defined]  # the relation of Member
        "teams": teams.choices(),
        "environments": environments,
        "roles": ROLES,
        "problem": problem,
    }
    return render(request, "accounts/roles.html", context, status=400 if problem else 200)


@require_POST
def remove_role(request: HttpRequest, pk: int) -> HttpResponse:
    """Removes one row of the page of roles."""
    member = get_object_or_404(Member, pk=pk)
    if not (key := request.POST.get("exception")):
        teams.remove_role(member)
    elif exception := next((each for each in member.exceptions.all() if str(each.pk) == key), None):
        teams.remove_role(member, exception)
    return redirect("roles", member.user_id)


def _members() -> QuerySet[Member]:
    members = Member.objects.select_related("user").prefetch_related("exceptions__environment")
    return members.order_by("user__username")


def _environments() -> Any:
    """`apps.targets` imports this app, so the model is looked up."""
    return RoleInEnvironment._meta.get_field("environment").related_model._default_manager.all()
