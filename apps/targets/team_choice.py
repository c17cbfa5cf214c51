"""The choice of a team for a new service, which all ways of adding one share."""

from dataclasses import replace

from django import forms

from apps.accounts import teams, visibility
from apps.accounts.models import Team
from apps.targets.models import Target
from engine.errors import Problem
from engine.formats.json_object import Json


def _choices() -> list[tuple[str, str]]:
    """Returns the teams in which the user may add a service, also on a page that every role may read."""
    sight = visibility.current()
    with visibility.seeing(replace(sight, reached=sight.edited)):
        return teams.choices()


def add_field(form: forms.Form) -> None:
    """Adds the field `team` if there is a choice. It preselects no team, so that none is chosen by accident."""
    if len(choices := _choices()) < 2:
        return
    is_required = "" not in dict(choices)
    form.fields["team"] = forms.ChoiceField(
        label="Team",
        required=is_required,
        choices=[("", "Choose a team"), *choices] if is_required else choices,
        help_text="Only members of this team can see the service.",
        error_messages={"required": "Choose a team."},
    )


def chosen(form: forms.Form) -> Json:
    """Returns `{"team": NAME}` for a service's document, or {} if the form had no choice of team."""
    return {"team": form.data["team"]} if "team" in form.data else {}


def of_service(target: Target) -> Json:
    """Returns `{"team": NAME}` for the document of a new service that joins the team of `target`."""
    return {"team": target.team.name if target.team else ""}


def problems_without_team() -> list[Problem]:
    """Returns a problem if a new service needs a team, and the user owns several."""
    names = [name for name, _ in teams.choices()]
    if len(names) < 2 or "" in names:
        return []
    return [Problem("team", f"Choose a team. You can add services to: {', '.join(names)}.")]


def describe_addition(target: Target) -> str:
    """Returns the word "added" for a message, with the service's team if the user has teams."""
    if target.team:
        return f"added to team {target.team.name}"
    return "added without a team" if Team.objects.exists() else "added"
