"""A finding in a few words, for lists."""

import re

from engine.assessment import rules
from engine.assessment.result import Finding


def where(found: Finding) -> str:
    """`in cache`, or `from shop to cache` where the finding is about those calls."""
    is_call = {"service", "dependency"} <= {*rules.named(found.kind).identity}
    if is_call and found.kind in rules.REGISTRY and found.dependency not in ("", found.service):
        return f"from {found.service} to {found.dependency}"
    return f"in {found.service}"


def hint(found: Finding) -> str:
    """The line to change, or else the first sentence of the fix. Code stands between backticks."""
    return f"`{found.location}`" if found.location else re.split(r"(?<=\.) (?=[A-Z])", found.fix)[0]
