"""Folds the notices of the incidents that have one cause, so that each destination gets one message."""

from collections import defaultdict
from collections.abc import Callable, Collection, Sequence

from apps.notifications.models import Notice

OWN_LINES = 2  # of an incident's text: its first error and its cause


def fold_notices(main: int, parts: Collection[int], others: Callable[[int], str]) -> None:
    """Merges the notices of an incident and its parts, so that each destination gets one message.

    Call it in a transaction. `others` returns the line that names the rest of the group, for one incident.

    The message is that of the main incident. A part is told only if the destination does not get the main
    incident, or if the part is more severe than what was sent.
    """
    by_route: dict[int, list[Notice]] = defaultdict(list)
    for notice in Notice._base_manager.select_for_update().filter(incident__in=[main, *parts]):
        by_route[notice.route_id].append(notice)
    for notices in by_route.values():
        of_main = [notice for notice in notices if notice.incident == main]
        of_parts = [notice for notice in notices if notice.incident != main]
        _raise_severity(of_main, of_parts)
        dropped = _redundant_notices(of_parts, max((notice.severity for notice in of_main), default=0))
        Notice._base_manager.filter(pk__in=dropped).delete()
        for notice in notices:
            if notice.incident and not notice.delivery_id and notice.pk not in dropped:
                notice.text = "\n".join([*notice.text.split("\n")[:OWN_LINES], others(notice.incident)])
                notice.save(update_fields=["severity", "title", "text", "about"])


def _raise_severity(of_main: Sequence[Notice], of_parts: Sequence[Notice]) -> None:
    """Raises the main incident's unsent notices to the severity and event of the worst notice that they replace."""
    waiting = [notice for notice in of_main if not notice.delivery_id]
    beginnings = [notice for notice in waiting if not notice.resolved]
    covered = [notice for notice in of_parts if beginnings and not notice.delivery_id and not notice.resolved]
    if not waiting:
        return
    worst = max([*of_main, *reversed(covered)], key=lambda notice: notice.severity)
    for notice in waiting:
        if notice.severity < worst.severity:
            notice.severity = worst.severity
            notice.about = {**(notice.about or {}), "event": (worst.about or {}).get("event")}
            if worst in covered and not notice.resolved:
                notice.title = f"{notice.title}, and {worst.title}"[:200]


def _redundant_notices(of_parts: Sequence[Notice], severity_of_main: int) -> set[int]:
    """Returns the keys of the parts' unsent notices that another notice covers. An ended part covers no open one."""
    ended = {notice.incident for notice in of_parts if notice.resolved}
    beginnings = [notice for notice in of_parts if not notice.resolved]
    kept = [notice for notice in beginnings if notice.delivery_id]
    waiting = [notice for notice in beginnings if not notice.delivery_id]
    # The part that failed last is usually nearest to the users, and recovers last.
    for notice in sorted(
        waiting, key=lambda one: (-one.severity, one.incident in ended, -(one.incident or 0))
    ):
        covering = [one for one in kept if one.incident not in ended or notice.incident in ended]
        if notice.severity > max([severity_of_main, *(one.severity for one in covering)]):
            kept.append(notice)
    told = {notice.incident for notice in kept}
    kept += [notice for notice in of_parts if notice.resolved and notice.incident in told]
    return {notice.pk for notice in of_parts if not notice.delivery_id} - {notice.pk for notice in kept}
