"""Adds the services that a recording's traffic has shown."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import replace

from django.contrib.auth.models import User

from apps import sites
from apps.targets import discovery
from apps.targets.models import Target
from apps.targets.services import complete, save_target
from engine.errors import BadInput, EngineError, Refused
from engine.inspection import Discovered
from engine.json_object import Json
from engine.run import _survey


def add(document: Json, by: User) -> Target:
    """Without its driver where that is refused, as for a process of another user. Raises BadInput."""
    with suppress(BadInput):
        return save_target(document, by=by, force=True)
    nodes = [{"name": node["name"], "address": node["address"]} for node in document["nodes"]]
    return save_target({**document, "nodes": nodes, "selector": {}}, by=by, force=True)


@contextmanager
def learning(target: Target, by: User) -> Iterator[_survey.Behind]:
    """For `_survey.play`. Services that `by` may not change are left out, with all behind them."""
    if target.local and target.site not in sites.here():
        raise Refused(f"{target.name} runs on another host of chaosboard.", "Use Add journey on its page.")
    behind = _survey.Behind()
    with _survey.learning(replace(target.to_engine(), depends_on=(), optional=()), ()) as seen:
        yield behind
    offered = discovery.offers([Discovered(service, "", "") for service in seen.services])
    behind.notes += [*seen.notes, *_add_all(target, offered, by)]
    if len(offered) < len(seen.services):
        behind.notes.append("Calls to services that you may not change are left out.")
    names = {service.name for service in seen.services}
    plain = [name for service in seen.services for name in service.depends_on if name not in names]
    for address in dict.fromkeys([*plain, *(one for far in seen.outside.values() for one in far)]):
        behind.notes.append(f"{address} is called, and gets no fault until you add it as a dependency.")
    behind.services += [each.to_engine() for each in reached(target)]


def _add_all(target: Target, offered: list[discovery.Offer], by: User) -> Iterator[str]:
    """Yields what can't be added. `offered` begins with `target`."""
    near = offered[:1]
    for offer in near:
        workers = [o for o in offered if o.discovered.service.nodes[0].portless and offer.name in o.needs]
        near += [o for o in offered if (o.name in offer.needs or o in workers) and o not in near]
    place = {"environment": target.environment.name, "team": target.team.name if target.team else None}
    rows = {}
    for offer in near:
        try:
            rows[offer.name] = offer.registered or add(
                offer.discovered.document() | place | {"depends_on": []}, by
            )
        except EngineError as error:
            yield f"{offer.name} is not added: {error}"
    for offer in (offer for offer in near if offer.name in rows):
        for called in (rows[name] for name in offer.needs if name in rows):
            if rows[offer.name] not in reached(called):
                rows[offer.name].depends_on.add(called)


def reached(target: Target) -> list[Target]:
    """The service, and all that it depends on directly or through others."""
    found = [target]
    for service in found:
        found += [other for other in complete().filter(needed_by=service) if other not in found]
    return found
