"""From an address and a recording to an application that can be assessed.

`play` is what the commands and the first page share. They differ in where the calls that it causes are kept.
"""

import asyncio
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache
from typing import NamedTuple

from engine.errors import BadInput, EngineError, Problem
from engine.exchange import journeys as pastes
from engine.exchange.journeys import Call, Paste, proposal
from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host.processes import is_local
from engine.inspection import Discovered, Discovery
from engine.inspection.access import remote_nodes
from engine.inspection.dependencies import call_learning, call_traffic, served_url
from engine.inspection.discovery import free_name
from engine.inspection.workloads import serving
from engine.journeys import trial
from engine.journeys.recording import replay
from engine.journeys.recording.front_page import FrontPage, with_connection
from engine.parameters import dump
from engine.target import Target, split_address, urls

VISITS = 5  # of the front page, where there is no recording
APART = 0.2  # seconds between them, since a stalled watcher misses every short connection meanwhile


class Played(NamedTuple):
    """`error` says why the journey is not proved."""

    journey: Json | None
    error: str
    notes: tuple[str, ...]
    sent: int = 0  # passes


@dataclass
class Behind:
    """The entry service and all that it calls. `outside` has, by their callers, the addresses on other hosts.

    `depends_on` lacks these until a person adds them, so that they get no fault.
    """

    services: list[Target] = field(default_factory=list)
    outside: dict[str, list[str]] = field(default_factory=dict)
    notes: list[str] = field(default_factory=list)
    advice: list[str] = field(default_factory=list)  # on the journeys, which the file repeats


def find(url: str) -> Discovered:
    """Returns the web service at this address, without sending anything. Raises BadInput."""
    found = served_url.service_at_url(whole_url(url))
    if found.service.kind != "http":
        examples = "such as http://localhost:8000, or of a store, such as nats://localhost?tls=true"
        raise BadInput([Problem("url", f"Enter the address of a web application, {examples}.")])
    return found


def is_store(url: str) -> bool:
    """Returns whether the address is that of a database or broker. Sends nothing. Raises BadInput.

    A URL that can't be read counts as one, since the search for its cluster says what is wrong.
    """
    kind = urls.kind_of(whole_url(url))
    if not kind or urls.is_store(kind):
        return True
    return served_url.is_data_store(served_url.service_at_url(whole_url(url)).service)


def in_cluster(service: Target) -> Discovery:
    """Finds the Kubernetes workload behind the service's address and all that it calls, by asking their pods."""
    return serving.behind(service.nodes[0])


def at_pods(page: FrontPage, workload: Target) -> FrontPage:
    """Moves the front page to the workload's pods. Checks ask that page too, unless the pods have a health path."""
    given = dump(page.service.connection)
    kept = ("user", "password", "token", *(() if workload.connection.path else ("path", "status")))
    connection = workload.connection.over({name: given[name] for name in kept if name in given})
    return page._replace(service=replace(workload, kind="http", connection=connection))


def with_logins(called: Sequence[Target], stores: Sequence[Target]) -> list[Target]:
    """Gives each named store's login to the called service at its address, and adds the other stores."""
    services = list(called)
    for store in stores:
        addresses = serving.aliases(store.nodes[0])
        for i, service in enumerate(services):
            if not addresses.isdisjoint(a for node in service.nodes_and_entry for a in serving.aliases(node)):
                services[i] = replace(service, kind=store.kind, connection=store.connection)
                break
        else:
            services.append(replace(store, name=free_name(store.name, [each.name for each in services])))
    return services


def whole_url(url: str) -> str:
    return url.strip() if "://" in url or ("=" in url and urls.is_url(url)) else f"http://{url.strip()}"


def read(
    source: str | bytes, service: Target, others: Sequence[Target], variables: Mapping[str, str] | None = None
) -> Paste:
    """Returns the requests of a recording that `play` would send. Raises BadInput."""
    paste = proposal.for_service(pastes.read(source, variables), service, others)
    if paste.kind == "openapi":
        message = (
            "An OpenAPI document is not a recording. Use a HAR file, curl commands or a Postman collection."
        )
        raise BadInput([Problem("", message)])
    return paste


def line_of(call: Call) -> str:
    """Returns the request's method and URL without secrets."""
    return f"{call.method} {call.masked(call.url)}"


def play(
    page: FrontPage,
    paste: Paste | None,
    others: Sequence[Target],
    learning: AbstractContextManager[Behind],
    tell: Callable[[str], object],
) -> tuple[Played, Behind]:
    """Replays the recording `paste`, which changes data, or else GETs the front page. Returns the journey and the
    services called.

    `learning` watches the calls until the search for data begins. `tell` gets the progress. Raises EngineError, but not
    for a journey that fails.
    """
    with ExitStack() as watched:
        behind = watched.enter_context(learning)

        @cache
        def stores() -> list[Target]:
            time.sleep(call_traffic.JOB_TIME)  # a worker may connect only once it has a job
            watched.close()
            tell("Looking for the stored data")
            return [each for each in behind.services if not each.connection.port_only]

        tell("Playing the journey" if paste else "Watching the calls")
        played = _prove_paste(paste, page.service, others, stores) if paste else _visit_front_page(page)
    notes = (*page.notes, *behind.notes, *played.notes, *_notes_on_missing_access(behind.services))
    return played._replace(notes=tuple(dict.fromkeys(notes))), behind


def _prove_paste(paste: Paste, service: Target, others: Sequence[Target], stores: replay.Stores) -> Played:
    try:
        proof = asyncio.run(replay.prove(paste, service, others, stores))
    except EngineError as error:
        if paste.kind != "har":  # a paste is corrected and given again, but a recording may be the only one
            raise
        return propose_without_replay(paste, service, others, str(error))
    return Played(proof.document, proof.error, tuple(map(str, proof.notes)), proof.sent)


def propose_without_replay(paste: Paste, service: Target, others: Sequence[Target], why: str) -> Played:
    proposed = proposal.propose(paste, service, others)
    return Played(proposed.document, why, tuple(map(str, proposed.notes)))


def _visit_front_page(page: FrontPage) -> Played:
    journey = {"name": "browse", "steps": [page.request]}
    for visit in range(VISITS):
        time.sleep(APART if visit else 0)  # nothing tells when the watcher has caught up
        tried = trial.try_once(journeys.read(journey), [page.service])
    notes = ("Without a recording, chaosboard can't test whether requests are lost or duplicated.",)
    return Played(journey, tried.error, notes) if page.is_good else Played(None, "", notes)


def with_new_drivers(played: Played, before: Sequence[Target], services: Sequence[Target]) -> Played:
    """Updates the notes on what the services lack, after more of their nodes have got a driver."""
    outdated = _notes_on_missing_access(before)
    kept = tuple(note for note in played.notes if note not in outdated)
    return (
        played
        if kept == played.notes
        else played._replace(notes=(*kept, *_notes_on_missing_access(services)))
    )


def _notes_on_missing_access(services: Sequence[Target]) -> list[str]:
    notes = []
    if locked := [each.name for each in services if needs_login(each)]:
        notes.append(
            f"Without a login, only the port of {join(locked)} is checked, and its data is not read."
        )
    if idle := [each.name for each in services if not all(node.control for node in each.nodes)]:
        is_remote = any(not node.control for each in services for node in remote_nodes(each))
        notes.append(
            f"No process or container of {join(idle)} was found, so faults can't be injected into its nodes."
            + (" For nodes on other hosts, add --ssh." if is_remote else "")
        )
    return notes


def needs_login(service: Target) -> bool:
    return service.connection.port_only and service.kind != "http"


def is_outside(address: str) -> bool:
    """Returns whether a `host:port` is on another host."""
    with suppress(ValueError):
        return not is_local(split_address(address)[0])
    return False


@contextmanager
def learn_calls(service: Target, others: Sequence[Target]) -> Iterator[Behind]:
    """Watches what the service calls during the block, and then fills the result. All `others` are kept."""
    behind = Behind()
    with call_learning.watch_calls(service, others) as watch:
        yield behind
    learnt = call_learning.learn(watch)
    locked = {one.service.name for one in learnt.found if one.missing or not one.answers}
    names = {each.name for each in learnt.services}
    for each in learnt.services:
        if far := [name for name in each.depends_on if name not in names and is_outside(name)]:
            behind.outside[each.name] = far
        if each.name in locked and each.kind != "tcp" and not each.nodes[0].portless:
            each = with_connection(each, port_only=True)
        behind.services.append(replace(each, depends_on=tuple(n for n in each.depends_on if n not in far)))
    behind.services += [other for other in others if other.name not in names]
    behind.notes += learnt.notes
