"""Deletes rows so that they can be restored for 30 seconds. They wait in the session of who deleted them."""

from collections.abc import Callable
from datetime import timedelta
from itertools import chain, product

from django.contrib import messages
from django.core import serializers
from django.db import DEFAULT_DB_ALIAS, IntegrityError, models, transaction
from django.db.models.deletion import Collector, ProtectedError
from django.http import HttpRequest
from django.utils import timezone

from apps.rights import By
from engine.errors import Refused

SECONDS = 30
MINUTES_TO_RENAME = 5  # after a restore that a name in use has prevented
KEY = "deleted"
UNDO = "undo"  # tag of the message that offers it
ON_UNDO: list[Callable[[models.Model, By], None]] = []  # apps add what follows for each row that comes back


def delete(request: HttpRequest, row: models.Model, act: Callable[[], str] | None = None) -> None:
    """Deletes `row`, or lets `act` do it, which returns the message, and offers to undo it. Raises what `act` raises."""
    until = (timezone.now() + timedelta(seconds=SECONDS)).isoformat()
    kept = serializers.serialize("json", _affected(row))
    name = str(row)
    if act is None:
        row.delete()
    message = act() if act else f"{name} deleted."
    request.session[KEY] = {"rows": kept, "until": until, "name": name}
    messages.success(request, message, extra_tags=UNDO)


def restore(request: HttpRequest) -> str:
    """Brings back what was deleted last, and returns its name. Raises Refused."""
    deleted = request.session.pop(KEY, None)
    if deleted is None or timezone.now().isoformat() > deleted["until"]:
        raise Refused(f"Not restored: more than {SECONDS} s have passed.")
    try:
        with transaction.atomic():
            rows = list(serializers.deserialize("json", deleted["rows"]))
            for row in rows:
                row.save(save_m2m=False)  # the rows that link it to others are in the list themselves
            for row, follow in product(rows, ON_UNDO):
                follow(row.object, request.user)
    except IntegrityError:
        until = timezone.now() + timedelta(minutes=MINUTES_TO_RENAME)
        request.session[KEY] = deleted | {"until": until.isoformat()}
        raise Refused(
            f"{deleted['name']} was not restored: its name is in use.",
            f"Rename the new one in another tab, then select Undo within {MINUTES_TO_RENAME} min.",
        ) from None
    return str(deleted["name"])


def _affected(row: models.Model) -> list[models.Model]:
    """The row with all that is deleted with it; the row alone where others protect it, as it is archived then."""
    collector = Collector(using=DEFAULT_DB_ALIAS, origin=row)
    try:
        collector.collect([row])
    except ProtectedError:
        return [row]
    return [*chain(*collector.data.values()), *chain(*collector.fast_deletes)]
