"""What the name of a service or an experiment means. Each is unique only within its environment."""

from typing import Any

from django.db.models import F, Q, QuerySet

from apps.targets.models import Target
from engine.errors import BadInput, Problem


def find_row(rows: QuerySet[Any], text: str, environment: str = "", where: str = "") -> Any:
    """Returns the service or experiment that a user calls `NAME` or `ENVIRONMENT/NAME`, or None.

    An exact name wins, since names may contain a slash. With `environment`, no other one is searched.
    Raises BadInput at the field `where` if several rows have the name.
    """
    text = text.replace("\0", "")
    path = "environment__name" if rows.model is Target else "target__environment__name"
    rows = rows.annotate(place=F(path)).order_by("place")
    rows = rows.filter(place=environment) if environment else rows
    meant = Q(name=text)
    for i in (i for i, character in enumerate(text) if character == "/"):
        meant |= Q(place=text[:i], name=text[i + 1 :])
    found = list(rows.filter(meant))
    found = [row for row in found if row.name == text] or found
    if len(found) > 1:
        ways = " or ".join(f"{row.place}/{row.name}" for row in found)
        raise BadInput([Problem(where, f"“{text}” exists in several environments. Write {ways}.")])
    return found[0] if found else None


def find_service(text: str, environment: str = "", where: str = "service") -> Target:
    """Returns the visible service that `find_row` finds. Raises BadInput if it is unknown or ambiguous."""
    service: Target | None = find_row(Target.objects.select_related("environment"), text, environment, where)
    if service is None:
        place = f" in {environment}" if environment else ""
        raise BadInput([Problem(where, f"Unknown service “{text}”{place}.")])
    return service
