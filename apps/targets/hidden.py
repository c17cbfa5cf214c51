"""The services that the reader may not see, and their neutral names."""

import re
from contextlib import AbstractContextManager
from dataclasses import dataclass

from apps.accounts.visibility import Place, Sight, current, everything, once, seeing
from apps.targets.models import Target

NEUTRAL = re.compile(r"hidden-service-\d+")


def neutral(key: int | str) -> str:
    """Returns the name that stands for a hidden service. It has the key, so that an administrator finds it."""
    return f"hidden-service-{key}"


def is_part_of_neutral(text: str) -> bool:
    return re.sub(r"\d+$", "", text.lower()) in neutral("")


@dataclass(frozen=True)
class Known:
    """The keys of the services that the reader sees, and the names of the others by their keys."""

    seen: frozenset[int]
    hidden: dict[int, str]
    existing: frozenset[int]


def known() -> Known:
    """Returns which services the present reader sees, and which are hidden. It asks once for each request."""
    return once(Known, _read_visibility)


def _read_visibility() -> Known:
    teams = {place.team for place in current().seen or ()}  # a role in a team always includes reading
    with everything():
        rows = list(Target.objects.order_by().values_list("pk", "name", "team"))
    seen = frozenset(key for key, _, team in rows if current().seen is None or team in teams)
    hidden = {key: name for key, name, _ in rows if key not in seen}
    return Known(seen, hidden, frozenset(key for key, _, _ in rows))


def is_hidden(key: int | None, team: int | None) -> bool:
    """Returns whether the reader may not see the service. A deleted one stays with the `team` that it had."""
    if key in known().existing:
        return key not in known().seen
    places = current().seen
    return places is not None and all(place.team != team for place in places)


def as_team_of(target: Target) -> AbstractContextManager[None]:
    """Returns a context manager that limits queries to what a viewer in the service's team sees, for shared output."""
    places = frozenset({Place(target.team_id)})
    return seeing(Sight(places, places, frozenset()))
