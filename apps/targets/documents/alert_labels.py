"""Finds the `alert_labels` that a rename leaves behind. They belong to the user's monitoring, so they don't follow."""

import re

from apps.targets import uses
from apps.targets.models import Target
from engine.formats.text import join


def warn_of_former_name(target: Target, former_name: str) -> str:
    """Returns a warning that names the experiments whose labels have the service's former name, or ""."""
    if former_name in ("", target.name):
        return ""
    names = sorted(
        f"“{use.name}”"
        for use in uses.uses_of(target).listed
        if use.noun == "experiment" and _has_former_name(_labels_of(use), former_name, target.name)
    )
    if not names:
        return ""
    return (
        f"The alert labels of {join(names)} still name {former_name}. "
        f"Change them if your alerts now say {target.name}, or runs will miss those alerts."
    )


def _labels_of(use: uses.Use) -> dict[str, str]:
    version = use.row.current
    labels: dict[str, str] = version.document.get("expect", {}).get("alert_labels", {}) if version else {}
    return labels


def _has_former_name(labels: dict[str, str], former_name: str, name: str) -> bool:
    """Returns whether a label has the former name, also as part of a value such as `prod/shop-api`."""
    as_word = re.compile(rf"(?<![a-z0-9]){re.escape(former_name)}(?![a-z0-9])", re.IGNORECASE)
    return any(value != name and as_word.search(value) for value in labels.values())
