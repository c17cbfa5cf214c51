"""Folds the notices of an incident's parts into that of the main incident, before they are sent."""

from collections.abc import Collection

from django.db.models import Exists, OuterRef

from apps.notifications.models import Notice

OWN_LINES = 2  # of an incident's text: its first error and its cause


def fold(main: int, parts: Collection[int], line: str) -> None:
    """A part is still told where the main incident is not, or is less severe. `line` names the parts."""
    notices = Notice._base_manager
    waiting = notices.filter(delivery=None)
    covering = notices.filter(route=OuterRef("route"), incident=main, severity__gte=OuterRef("severity"))
    waiting.filter(Exists(covering), incident__in=parts, resolved=False).delete()
    begun = notices.filter(route=OuterRef("route"), incident=OuterRef("incident"), resolved=False)
    waiting.filter(Exists(covering), ~Exists(begun), incident__in=parts, resolved=True).delete()
    for notice in waiting.filter(incident=main):
        own = notice.text.split("\n")[:OWN_LINES]
        notices.filter(pk=notice.pk).update(text="\n".join([*own, line]))
