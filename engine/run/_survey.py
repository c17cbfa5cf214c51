"""From an address and a recording to an application that can be assessed. `init`, `record` and the first page share it."""

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import cache

from engine.errors import BadInput, EngineError, Problem
from engine.exchange import journeys as pastes
from engine.exchange.journeys import Call, Paste, _replay, proposal
from engine.experiment import journeys
from engine.host.processes import is_local
from engine.inspection import Discovered, _calls, _serving
from engine.journeys import templates, trial
from engine.json_object import Json
from engine.run import _front_page
from engine.target import Target, split_address
from engine.text import join
from engine.wire.words import without_secrets

PAGE_PASSES = 3  # of the journey that only GETs the address, while its calls are watched


@dataclass(frozen=True)
class Survey:
    """`services` begin with the entry service. `error` says why the journey is not proved.

    `outside` has, by their callers, the addresses on other hosts: `depends_on` lacks them until a person adds them.
    """

    services: tuple[Target, ...]
    outside: Mapping[str, tuple[str, ...]]
    journey: Json | None
    error: str
    notes: tuple[str, ...]


def find(url: str) -> Discovered:
    """The web service at this address, which may lack its scheme. Sends nothing. Raises BadInput."""
    found = _serving.serving(whole_url(url))
    if found.service.kind != "http":
        raise BadInput(
            [Problem("url", "Enter the address of a web application, such as http://localhost:8000.")]
        )
    return found


def whole_url(url: str) -> str:
    return url.strip() if "://" in url else f"http://{url.strip()}"


def read(
    source: str | bytes, service: Target, others: Sequence[Target], variables: Mapping[str, str] | None = None
) -> Paste:
    """The requests of a recording that `survey` would send. Raises BadInput."""
    paste = proposal.for_service(pastes.read(source, variables), service, others)
    if paste.kind == "openapi":
        message = (
            "An OpenAPI document is no recording. Use a HAR file, curl commands or a Postman collection."
        )
        raise BadInput([Problem("", message)])
    return paste


def line_of(call: Call) -> str:
    """The request as a person sees it before it is sent."""
    return f"{call.method} {without_secrets(call.url)}"


def survey(
    service: Target,
    paste: Paste | None = None,
    others: Sequence[Target] = (),
    *,
    admit: Callable[[Sequence[Target]], Sequence[Target]] = lambda services: services,
    tell: Callable[[str], None] = lambda text: None,
) -> Survey:
    """Plays `paste`, which changes data, and watches the calls. Without one, it only GETs the service's address.

    `others` are known services. `admit` gets the service and all behind it, and returns them as they may be used:
    no store is read before that. `tell` gets the progress. Raises EngineError, but not for a journey that fails.
    """
    with ExitStack() as watched:
        watch = watched.enter_context(_calls.watching(service, others))
        page = _front_page.find(service, may_look_around=paste is not None)
        watch.service = page.service

        @cache
        def learnt() -> Survey:
            watched.close()
            found = _placed(_calls.learn(watch))
            tell("Looking for effects" if paste else "Checking the dependencies")
            return replace(found, services=tuple(admit(found.services)))

        def stores() -> list[Target]:
            return [each for each in learnt().services[1:] if not each.connection.port_only]

        if paste:
            tell("Playing the journey")
            journey, error, notes = _proved(paste, page.service, others, stores)
        else:
            journey, error, notes = _browsed(page)
        found = learnt()
    named = {
        part.get("service") for key in ("setup", "steps", "effects") for part in (journey or {}).get(key, ())
    }
    listed = {each.name for each in found.services}
    services = (*found.services, *(other for other in others if other.name in named - listed))
    notes = [*page.notes, *found.notes, *notes, *_lacking(services)]
    return Survey(services, found.outside, journey, error, tuple(dict.fromkeys(notes)))


def _proved(
    paste: Paste, service: Target, others: Sequence[Target], stores: Callable[[], Sequence[Target]]
) -> tuple[Json, str, list[str]]:
    try:
        proof = asyncio.run(_replay.prove(paste, service, others))
    except EngineError as error:
        if paste.kind != "har":  # a paste is corrected and given again, but a recording may be the only one
            raise
        proposed = proposal.propose(paste, service, others)
        return proposed.document, str(error), list(map(str, proposed.notes))
    errors = [] if proof.ok else [each.error for each in proof.trials if each.error] or ["The passes differ."]
    return proof.document, errors[-1] if errors else "", list(map(str, proof.notes))


def _browsed(page: _front_page.FrontPage) -> tuple[Json | None, str, list[str]]:
    note = "No recording was given, so lost and duplicated requests are not tested."
    if not page.is_good:
        return None, "", [note]
    path = page.service.connection.path.replace("{", "%7B").replace("}", "%7D")
    journey = {"name": "browse", "steps": [{"get": templates.sealed_url(path)}]}
    tried = [trial.try_once(journeys.read(journey), [page.service]) for _ in range(PAGE_PASSES)]
    return journey, tried[-1].error, [note]


def _placed(learnt: _calls.Learnt) -> Survey:
    """Sets other hosts apart, and has the stores whose login is unknown checked by their ports."""
    locked = {one.service.name for one in learnt.found if one.missing or not one.answers}
    names = {service.name for service in learnt.services}
    unlisted = {(each.caller, each.name) for each in learnt.dependencies if not each.is_listed}
    services, outside = [], {}
    for service in learnt.services:
        new = [name for name in service.depends_on if name not in names and (service.name, name) in unlisted]
        if far := tuple(filter(_is_outside, new)):
            outside[service.name] = far
        service = replace(service, depends_on=tuple(name for name in service.depends_on if name not in far))
        is_locked = service.name in locked and service.kind != "tcp" and not service.nodes[0].portless
        services.append(_front_page.with_connection(service, port_only=True) if is_locked else service)
    return Survey(tuple(services), outside, None, "", learnt.notes)


def _is_outside(address: str) -> bool:
    with suppress(ValueError):
        return not is_local(split_address(address)[0])
    return False


def _lacking(services: Sequence[Target]) -> list[str]:
    notes = []
    if locked := [s.name for s in services if s.connection.port_only and s.kind != "http"]:
        notes.append(
            f"Without a login, only the port of {join(locked)} is checked, and no effect is read there."
        )
    if idle := [s.name for s in services if not all(node.control for node in s.nodes)]:
        notes.append(
            f"No process or container of {join(idle)} was found. Run chaosboard on its host, as root."
        )
    return notes
