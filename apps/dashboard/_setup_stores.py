"""The stores in a set-up: a cluster from the address of one node, and the login of an application's database."""

import re
from collections.abc import Sequence

from django.contrib.auth.models import User

from apps.targets import calls, discovery
from apps.targets.models import Target
from apps.targets.services import check_target, save_target
from engine import extras, inspection, kinds
from engine._recording import survey
from engine.errors import BadInput, EngineError, Problem, Refused, Unreachable
from engine.inspection._dependencies import served_url
from engine.target.connection import read_url
from engine.text import join


def is_store(address: str) -> bool:
    """Whether it is not the address of a web application. Sends nothing. Raises BadInput."""
    service = served_url.serving(survey.whole_url(address)).service
    return service.kind != "http" or served_url.is_data_store(service)


def add_cluster(address: str, by: User) -> tuple[Target, list[str]]:
    """Adds all its nodes, and what elects its leader. Returns the service with the data, and what is incomplete."""
    discovery.require_rights(address, by)
    extras.install([read_url(survey.whole_url(address))[0]])
    found = inspection.discover_at(address)
    notes = list(map(": ".join, found.problems.items()))
    if (main := found.main) and main.missing:
        example = example_url(main.service.kind, main.service.nodes[0].address)
        raise Refused(
            f"{main.service.name} needs the right {join(main.missing)}.", f"Enter a URL such as {example}."
        )
    if not (main and main.answers):
        raise Unreachable(" ".join(notes) or "The service is not responding.", "Check the address.")
    offered = discovery.offers(found.services)
    own = next((one for one in offered if one.discovered.service.nodes == main.service.nodes), None)
    if own is None:
        raise Refused(
            "This address belongs to a service that you are not allowed to change.", "Ask one of its owners."
        )
    rows = {own.name: _saved(own, by)}
    for offer in (one for one in offered if one is not own):
        try:
            rows[offer.name] = _saved(offer, by)
        except EngineError as error:
            notes.append(f"{offer.name} is not added: {error}")
    for offer in (one for one in offered if one.name in rows):
        rows[offer.name].depends_on.add(*(rows[name] for name in offer.needs if name in rows))
    notes += [f"{member} is not added: {why}" for member, why in main.unreached.items()]
    return rows[own.name], [*notes, *(one.advice for one in found.services if one.advice)]


def _saved(offer: discovery.Offer, by: User) -> Target:
    if offer.registered:
        return offer.registered
    document = offer.discovered.document() | {"depends_on": []}
    if offer.discovered.missing:
        document["connection"] = document.get("connection", {}) | {"port_only": True}
    row = calls.save_found(document, by, force=True)
    check_target(row)  # so that the next page knows the leader
    return row


def without_login(services: Sequence[Target]) -> list[Target]:
    """The stores whose data could be checked with a login. Those that keep it on disk come first."""
    locked = [row for row in services if row.connection.get("port_only") and kinds.of(row.kind).stores]
    return sorted(locked, key=lambda row: kinds.of(row.kind).in_memory)


def example_url(kind: str, address: str) -> str:
    facts = kinds.of(kind)
    user, database = "USER" if facts.has_users else "", "/DATABASE" if facts.has_databases else ""
    return f"{next(iter(facts.schemes), 'http')}://{user}:PASSWORD@{address}{database}"


def save_login(store: Target, url: str, by: User) -> None:
    """Ignores the URL's host, which an application may know by another name. Raises BadInput if the login fails."""
    service = store.to_engine()
    wanted = f"Enter a URL such as {example_url(store.kind, service.nodes[0].address)}."
    without_library = re.sub(r"^(\w+)\+\w+://", r"\1://", url.strip())  # as in postgresql+psycopg://
    try:
        kind, _, login = read_url(without_library)
    except ValueError:
        raise BadInput(
            [Problem("", f"{wanted} Percent-encode special characters in the password.")]
        ) from None
    if kinds.of(kind).stores != kinds.of(store.kind).stores:
        raise BadInput([Problem("", f"This URL is for another type of service. {wanted}")])
    unchanged = dict.fromkeys(("max_down", "depends_on", "optional"))
    connection = store.connection | login | {"port_only": False}
    document = {**service.to_dict(), **unchanged, "description": store.description, "connection": connection}
    save_target(document, instance=store, by=by)
