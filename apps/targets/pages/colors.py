"""The color of each service in all charts. The names are those of `static/css/tokens.css`."""

from collections.abc import Collection

from apps.targets.models import Target
from apps.targets.names import keys_in

TONES = ("teal", "blue", "brown", "rose", "olive", "cyan", "slate")


def tone(key: int) -> str:
    """Services that were added together get different colors, and keep them when they are renamed."""
    return TONES[key % len(TONES)]


def tones(beside: Target, names: Collection[str] | None = None) -> dict[str, str]:
    """By their names in the environment of `beside`, of those that the reader sees."""
    return {name: tone(key) for name, key in keys_in(beside.environment.name, names).items()}
