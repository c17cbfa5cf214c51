"""Learns what a service calls from its traffic, and adds that to the map."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace

from apps import rights, sites
from apps.accounts.visibility import everything
from apps.rights import By
from apps.targets import team_choice
from apps.targets.dependencies import add_dependency, complete
from apps.targets.models import Target
from apps.targets.names import distinct_names
from apps.targets.seen import seen_calls
from apps.targets.seen.seen_calls import Call, End
from apps.targets.services import save_target
from engine.errors import BadInput, EngineError, Refused
from engine.formats.json_object import Json
from engine.inspection.dependencies import call_learning
from engine.target import Target as EngineTarget

FRESH = 300.0  # seconds in which a plan does not watch again
LOGIN = ("user", "password", "database")
LOGIN_FIELDS = {f"connection.{name}" for name in LOGIN}
NOT_WATCHED = (
    "Some calls could not be observed, because chaosboard can't find the calling processes on this host."
)


@contextmanager
def record_calls(target: Target) -> Iterator[call_learning.Watch]:
    """Watches the calls of the service during the block, and stores them. A known service is not offered twice."""
    with everything():
        names, rows = distinct_names(target.environment.name), complete()
        here = (row for row in rows if row.pk == target.pk or _is_here(row))
        known = {row.pk: replace(watchable_service(row), name=names.get(row.pk, row.name)) for row in here}
    with call_learning.watch_calls(known.pop(target.pk), list(known.values())) as watch:
        yield watch
    learnt = call_learning.learn(watch)
    notes = (
        NOT_WATCHED if note.startswith(call_learning.UNSEEN) else note for note in learnt.notes
    )  # it has names
    seen_calls.store(target, replace(learnt, notes=tuple(notes)))


def _is_here(row: Target) -> bool:
    return row.site in sites.here() or not row.local


def watchable_service(row: Target) -> EngineTarget:
    """Converts a service for the engine, without its nodes if they are another host's or their driver is forbidden."""
    service = row.to_engine()
    try:
        return (
            service
            if _is_here(row) and not rights.problems(row.privileges(), "")
            else replace(service, nodes=())
        )
    except BadInput:
        return replace(service, nodes=())


def is_fresh(target: Target) -> bool:
    return bool(target.seen_calls.get("at", 0) > time.time() - FRESH)


def offers(target: Target) -> list[Call]:
    """Returns the seen calls that are not on the map."""
    return [call for call in seen_calls.calls(target) if not call.is_listed and not call.called.is_foreign]


def add(target: Target, id: str, by: By, login: Json | None = None) -> None:
    """Adds a suggested call to the map, with the calls that lead to it. Raises BadInput or Refused.

    `login` is for a new service that needs one. An empty one adds it with a check of its port.
    """
    every = offers(target)
    if not (wanted := [call for call in every if call.id == id]):
        raise Refused("This call is no longer in the list of suggestions.", "Reload the page.")
    for call in wanted:
        start = call.called if call.is_worker and not call.caller.row else call.caller
        wanted += [
            other for other in every if other.called == start and not other.is_worker and other not in wanted
        ][:1]
    rows: dict[str, Target] = {}
    for call in reversed(wanted):
        for end in (call.caller, call.called):
            if end.row and not Target.objects.filter(pk=end.row.pk).exists():
                raise Refused(
                    f"You don't have permission to change {end.name}.", "Ask an owner of that service."
                )
        for end in (call.called, call.caller):
            if end.id not in rows:
                rows[end.id] = end.row or _save_called_service(
                    end, target, by, login if end == wanted[0].called else {}
                )
        add_dependency(rows[call.caller.id], rows[call.called.id])


def add_all(target: Target, by: By, only: Callable[[Call], bool] = bool) -> list[str]:
    """Adds all suggested calls, and returns why any failed. A service that needs a login gets a port check."""
    problems: list[str] = []
    tried: set[str] = set()
    while call := next((call for call in offers(target) if call.id not in tried and only(call)), None):
        tried.add(call.id)
        try:
            add(target, call.id, by, {})
        except EngineError as error:
            problems.append(f"{call.caller.name} → {call.called.name} was not added: {error}")
    return problems


def _save_called_service(end: End, beside: Target, by: By, login: Json | None) -> Target:
    """Adds one end of a call as a service. If its usual check fails and no login can help, only its port is checked."""
    assert end.document
    place = {"environment": beside.environment.name} | team_choice.of_service(beside)
    document, connection = end.document | place, end.document.get("connection", {})
    try:
        return save_found(document | {"connection": connection | (login or {})}, by, force=not end.is_found)
    except BadInput as error:
        if login or (login is None and needs_login(error)):
            raise
    return save_found(document | {"connection": connection | {"port_only": True}}, by, force=False)


def save_found(document: Json, by: By, *, force: bool) -> Target:
    """Saves a discovered service, without its driver if that is refused. Raises BadInput."""
    try:
        return save_target(document, by=by, force=force)
    except BadInput as error:
        is_of_driver = all(".driver" in p.where or p.where.startswith("selector") for p in error.problems)
        if not (is_of_driver and all(node.get("address") for node in document["nodes"])):
            raise
    pods = document.get("selector", {}).get("kubernetes", {})
    if way := next((key for key in ("agents", "image") if key in pods), ""):
        # The API alone can still delete pods.
        selector = {"kubernetes": {key: value for key, value in pods.items() if key != way}}
        return save_found(document | {"selector": selector}, by, force=force)
    nodes = [{"name": node["name"], "address": node["address"]} for node in document["nodes"]]
    return save_target(document | {"nodes": nodes, "selector": {}}, by=by, force=force)


def needs_login(error: EngineError) -> bool:
    return isinstance(error, BadInput) and any(p.where in LOGIN_FIELDS for p in error.problems)
