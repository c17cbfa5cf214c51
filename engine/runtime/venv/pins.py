"""The pinned packages of a checkout."""

import re
import sys
from pathlib import Path

from engine import ROOT

LISTS = ("requirements.txt", "requirements-docs.txt")
EXTRAS_HEADING = "\n# Extras"  # in requirements.txt: the start needs the packages above it
MANUAL = "docs"  # in the place of a package: the pages under /docs/, and what builds them


def pinned_requirements() -> dict[str, str]:
    """Returns the pinned requirement line of each package, by its name."""
    return _by_name("\n".join((ROOT / name).read_text(encoding="utf-8") for name in LISTS))


def for_the_start() -> list[str]:
    return list(_by_name((ROOT / LISTS[0]).read_text(encoding="utf-8").partition(EXTRAS_HEADING)[0]))


def name_of(requirement: str) -> str:
    """The name of the package, normalized as in PEP 503."""
    return re.sub(r"[-_.]+", "-", re.split(r"[^\w.-]", requirement)[0]).lower()


def unfinished(package: str) -> Path:
    """Returns the file that exists while the package is being installed, and after its installer was killed."""
    return Path(sys.prefix, f".installing-{package}")


def _by_name(text: str) -> dict[str, str]:
    return {name_of(line): line.partition("#")[0].strip() for line in text.splitlines() if line[:1].isalnum()}
