"""Which team a process, unit, container, pod or socket belongs to, however a node spells it."""

from apps.targets._ownership.alerts import alert_filter
from apps.targets._ownership.collisions import collisions
from apps.targets._ownership.guard import RunGuard
from apps.targets._ownership.overlaps import overlaps

__all__ = ["RunGuard", "alert_filter", "collisions", "overlaps"]
