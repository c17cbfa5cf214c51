"""The stores in a set-up: a cluster from the address of one node, and the login of an application's database."""

from collections.abc import Sequence
from dataclasses import replace

from apps.rights import By
from apps.targets import access, calls, discovery, team_choice
from apps.targets.dependencies import add_dependency
from apps.targets.models import Target
from apps.targets.services import change_target, check_target
from engine import inspection, kinds
from engine.errors import BadInput, EngineError, Problem, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.journeys.recording import survey
from engine.parameters import dump
from engine.runtime import extras
from engine.target import urls
from engine.target.connection import Connection

__all__ = ["add_cluster", "example_url", "is_store", "save_login", "stores_without_login"]


def is_store(address: str) -> bool:
    """Returns whether the address is not that of a web application. Sends nothing. Raises BadInput."""
    return survey.is_store(address) or urls.kind_of(survey.whole_url(address)) != "http"


def add_cluster(address: str, by: By, team: Json | None = None) -> tuple[Target, list[str]]:
    """Adds the cluster at the address, and any service that elects its leader. Returns the cluster and notes for the
    user.

    `team` is merged into the cluster's document. The other services join its team.
    """
    with discovery.use_rights(address, by):
        extras.install([urls.kind_of(address)])
        found = inspection.discover_at(address)
    notes = list(map(": ".join, found.problems.items()))
    if (main := found.main) and main.missing:
        hosts = main.service.connection.url_hosts or [main.service.nodes[0].address]
        example = example_url(main.service.kind, hosts[0])
        raise Refused(
            f"{main.service.name} needs the right {join(main.missing)}.", f"Enter a URL such as {example}."
        )
    if found.is_out_of_reach and not main:
        raise Refused(" ".join(found.problems.values()))
    if not (main and main.answers):
        raise Unreachable(" ".join(notes) or "The service is not responding.", "Check the address.")
    offered = discovery.offers(found.services)
    own = next((one for one in offered if one.discovered.service.nodes == main.service.nodes), None)
    if own is None:
        raise Refused(
            "This address belongs to a service that you are not allowed to change.", "Ask one of its owners."
        )
    rows = {own.name: _find_or_save_service(own, by, team or {})}
    access.remember_election(rows[own.name], main.election)
    if own.registered:
        notes += _update_selector(own.registered, main.document(), by)
        notes += _update_clients(own.registered, main.service.connection, urls.has_login(address), by)
    for offer in (one for one in offered if one is not own):
        try:
            rows[offer.name] = _find_or_save_service(offer, by, team_choice.of_service(rows[own.name]))
        except EngineError as error:
            notes.append(f"{offer.name} is not added: {error}")
    for offer in (one for one in offered if one.name in rows):
        for name in rows.keys() & offer.needs:
            add_dependency(rows[offer.name], rows[name])
    notes += [f"{member} is not added: {why}" for member, why in main.unreached.items()]
    return rows[own.name], [*notes, *(one.advice for one in found.services if one.advice)]


def _find_or_save_service(offer: discovery.Offer, by: By, team: Json) -> Target:
    if offer.registered:
        return offer.registered
    document = offer.discovered.document() | team | {"depends_on": []}
    if offer.discovered.missing:
        document["connection"] = document.get("connection", {}) | {"port_only": True}
    row = calls.save_found(document, by, force=True)
    check_target(row)  # so that the next page knows the leader
    return row


def _update_selector(store: Target, found: Json, by: By) -> list[str]:
    """Adds newly found pods or agents to a known store, as after a chart upgrade. Returns a note if that fails."""
    known, pods = store.to_engine(), found.get("selector", {}).get("kubernetes", {})
    if pods and not any(node.control for node in known.nodes):
        changes = {"selector": found["selector"], "entry": found.get("entry", ""), "nodes": found["nodes"]}
    elif (own := known.selector.get("kubernetes")) and pods.get("agents") and not own.get("agents"):
        changes = {"selector": {"kubernetes": own | {"agents": True}}}
    else:
        return []
    try:
        change_target(store, {**known.to_dict(), **changes}, by)
    except EngineError as error:
        return [f"{store.name} keeps its earlier nodes: {error}"]
    return []


def _update_clients(store: Target, found: Connection, has_login: bool, by: By) -> list[str]:
    """Updates a known store with the URL's hosts, options and login. Returns a note if anything differs."""
    wanted = known = store.to_engine().connection
    if found.url_hosts:
        options = known.options | found.options
        wanted = replace(known, url_hosts=found.url_hosts, url_options=found.url_options, options=options)
    if has_login:
        login = {"user": found.user, "password": found.password, "token": found.token, "port_only": False}
        wanted = wanted.over(login | {"database": found.database or known.database})
    if wanted == known:
        return []
    parts = "login, hosts and options" if has_login else "hosts and options"
    try:
        _save_connection(store, dump(wanted), by)
    except EngineError as error:
        return [f"{store.name} keeps its earlier {parts}: {error}"]
    return [f"{store.name} was added earlier. It now has the {parts} of this URL."]


def _save_connection(store: Target, connection: Json, by: By) -> None:
    change_target(store, {**store.to_engine().to_dict(), "connection": connection}, by)


def stores_without_login(services: Sequence[Target]) -> list[Target]:
    """Returns the stores whose data could be checked with a login, those with data on disk first."""
    locked = [row for row in services if row.connection.get("port_only") and kinds.facts_of(row.kind).stores]
    fronts = {row.entry for row in services if row.entry}  # their stores get the login
    locked = [
        row for row in locked if row.entry or fronts.isdisjoint(node.address for node in row.nodes.all())
    ]
    return sorted(locked, key=lambda row: kinds.facts_of(row.kind).in_memory)


def example_url(kind: str, address: str) -> str:
    facts = kinds.facts_of(kind)
    user, database = "USER" if facts.has_users else "", "/DATABASE" if facts.has_databases else ""
    return f"{next(iter(facts.schemes), 'http')}://{user}:PASSWORD@{address}{database}"


def save_login(store: Target, url: str, by: By) -> None:
    """Saves the URL's login for the store. Raises BadInput if the login fails.

    Ignores the URL's host, which an application may know by another name.
    """
    service = store.to_engine()
    wanted = f"Enter a URL such as {example_url(store.kind, service.nodes[0].address)}."
    try:
        read = urls.read(url)
    except ValueError as error:
        raise BadInput([Problem("", str(error) if urls.kind_of(url) else wanted)]) from None
    if kinds.facts_of(read.kind).stores != kinds.facts_of(store.kind).stores:
        raise BadInput([Problem("", f"This URL is for another type of service. {wanted}")])
    login = {name: value for name, value in read.connection.items() if name != "sentinel"}
    _save_connection(store, store.connection | login | {"port_only": False}, by)
