"""The first screen of a report, as text."""

from typing import NamedTuple


class Screen(NamedTuple):
    """`pills` begins with the verdict. `tiles` has the value and the notes of each figure, by its title."""

    headline: str
    pills: list[str]
    tiles: dict[str, list[str]]
    explanation: str
    cause: str = ""
    fix: str = ""

    @property
    def text(self) -> str:
        tiles = (f"{title}: {' / '.join(lines)}" for title, lines in self.tiles.items())
        return "\n".join([self.headline, *self.pills, *tiles, self.cause, self.explanation]).replace(
            "\xa0", " "
        )

    @property
    def cannot_tell(self) -> bool:
        """Whether it has no verdict, or doubts one of its figures."""
        return self.pills[0] not in ("Passed", "Failed") or "Can't tell" in self.text
