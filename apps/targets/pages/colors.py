"""The color of each service in all charts. The names are those of `static/css/tokens.css`."""

from collections.abc import Collection

from apps.targets.models import Target
from apps.targets.names import keys_in

TONES = ("teal", "blue", "brown", "rose", "olive", "cyan", "slate")


def tone(key: int) -> str:
    """Returns the service's color by its key, so that neighbors differ and a rename changes nothing."""
    return TONES[key % len(TONES)]


def tones(beside: Target, names: Collection[str] | None = None) -> dict[str, str]:
    """Returns the colors of the visible services, by their names in the environment of `beside`."""
    return {name: tone(key) for name, key in keys_in(beside.environment.name, names).items()}
