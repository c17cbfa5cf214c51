"""Applications follow from the service map, and get their names from its projects."""

from apps.targets.applications import objectives
from apps.targets.applications.names import (
    Application,
    applications,
    applications_with,
    is_proxy,
    members_of,
    short_name,
    visible_applications,
    with_short_name,
)
from apps.targets.applications.service_map import (
    ServiceMap,
    entries_by_service,
    in_applications_of,
    with_workers,
)

__all__ = [
    "Application",
    "ServiceMap",
    "applications",
    "applications_with",
    "entries_by_service",
    "in_applications_of",
    "is_proxy",
    "members_of",
    "objectives",
    "short_name",
    "visible_applications",
    "with_short_name",
    "with_workers",
]
