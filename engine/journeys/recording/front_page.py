"""The page by which a web service is checked, found by GET requests of the address that a person gave."""

from dataclasses import replace
from functools import partial
from typing import NamedTuple
from urllib.parse import urljoin

from engine.errors import Unreachable
from engine.experiment import journeys
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host.processes import is_local
from engine.inspection.checks import unreachable
from engine.inspection.dependencies import served_url
from engine.journeys import templates, trial
from engine.journeys.expiry import names_login
from engine.journeys.passes import timeouts
from engine.journeys.recording import health_pages
from engine.journeys.sites import split_url
from engine.secrets import revealed_path, sealed_path
from engine.target import Target
from engine.wire.words import error_of, without_secrets

MAX_REDIRECTS = 10
GUESS_TIMEOUT, PORT_TIMEOUT = 5.0, 2.0  # seconds for a usual health page, and for one at another port
SLOW = 1.0  # seconds of a page whose checks need more than their default timeout


class FrontPage(NamedTuple):
    """`service` has the page in its connection. `request` gets it, and `is_good` says that it answers with 2xx."""

    service: Target
    request: Json
    is_good: bool
    notes: tuple[str, ...] = ()


def find(service: Target, *, may_look_around: bool, trusts_path: bool = False) -> FrontPage:
    """Finds the page by which to check the service, following its redirects. Raises Unreachable.

    With `may_look_around`, checks ask a usual health page if there is one. With `trusts_path`, a given page that works is
    the only one asked, unless it is the start page. Actuator's health page replaces the start page, and any page that
    fails.
    """
    notes: tuple[str, ...] = ()
    if service.connection.tls and is_local(service.nodes[0].host) and _has_unknown_certificate(service):
        service = with_connection(service, verify=False)
        notes = (
            f"The certificate of {service.name} is not trusted, so certificate verification is turned off.",
        )
    given = revealed_path(service.connection.path) or "/"
    path, answer = _follow_redirects(service, given)
    status = answer.status or 0
    if (given == "/" or status >= 300) and (pages := served_url.health_pages(service)):
        return _of_health_page(service, pages, path, status, notes)
    is_chosen = (
        "/" != given == path and status < 300 and (trusts_path or health_pages.looks_like_health_path(given))
    )
    if may_look_around and not is_chosen and (pages := _usual_health_page(service, given)):
        return _of_health_page(service, pages, path, status, notes)
    if status >= 500:
        said = f"{answer.url} answers {status}{f': {words}' if (words := _error_message(service, answer)) else ''}"
        raise Unreachable(f"{said.rstrip('.')}.", "Fix the application, or enter another page.")
    if status < 300:
        checked = with_connection(
            service, path=_without_secret_query(_path_for_checks(service, given, path, answer))
        )
        return FrontPage(_with_timeout(checked), _request(path), True, notes)
    note = f"{without_secrets(answer.url)} answers {status}, which counts as healthy. Set `path` to a better page."
    checked = with_connection(service, path=_without_secret_query(path), status=[str(status)])
    return FrontPage(checked, _request(path) | {"status": status}, False, (*notes, note))


def _error_message(service: Target, answer: trial.Exchange) -> str:
    return error_of(answer.body.encode(errors="replace"), {}) if service.quotable else ""


def _usual_health_page(service: Target, given: str) -> list[Json]:
    """Looks for a usual health page, also at the process's other ports, and returns it as connection fields."""
    if path := health_pages.find(partial(_get, service, timeout=GUESS_TIMEOUT), given):
        return [{"path": path}]
    node = service.nodes[0]
    for port in served_url.other_ports(service):
        beside = replace(service, nodes=(replace(node, address=f"{node.address.rpartition(':')[0]}:{port}"),))
        if path := health_pages.find_of_management(partial(_get, beside, timeout=PORT_TIMEOUT)):
            return [{"path": path, "port": port}]
    return []


def _path_for_checks(service: Target, given: str, path: str, answer: trial.Exchange) -> str:
    """Returns the path for health checks. It avoids a login page that an assessment would take for a health page."""
    if health_pages.is_login_page(path, answer) and ("?" in path or not names_login(path)):
        if given == "/" or 200 <= (_get(service, "/").status or 0) < 400:
            return "/"
        if names_login(bare := path.partition("?")[0]) and _get(service, bare).status == answer.status:
            return bare
    # A query, such as the way back from a login, may be valid only once.
    return given if "?" in path else path


def _with_timeout(service: Target) -> Target:
    """Gives a slow page's checks more time. It measures anew, as the first request may be a cold start."""
    connection = service.connection
    if connection.timeout or connection.port:
        return service
    took = _follow_redirects(service, revealed_path(connection.path))[1].took or 0.0
    return with_connection(service, timeout=f"{timeouts.timeout_for(took)}s") if took > SLOW else service


def _of_health_page(
    service: Target, pages: list[Json], path: str, status: int, notes: tuple[str, ...]
) -> FrontPage:
    best = pages[0]
    if others := [page["path"] for page in pages[1:] if page.get("port") == best.get("port")]:
        notes += (f"{service.name} is checked at {best['path']}. You can also set `path` to {join(others)}.",)
    is_health = status >= 300 and "port" not in best
    request = _request(best["path"] if is_health else path)
    is_good = is_health or status < 300
    return FrontPage(
        _with_timeout(with_connection(service, **best)),
        request if is_good else request | {"status": status},
        is_good,
        notes,
    )


def _request(path: str) -> Json:
    return {"get": templates.sealed_url(path.replace("{", "%7B").replace("}", "%7D"))}


def with_connection(service: Target, **values: object) -> Target:
    return replace(service, connection=service.connection.over(values))


def _has_unknown_certificate(service: Target) -> bool:
    return any(node.field == "ca" for node in unreachable(service, with_faults=False))


def _without_secret_query(path: str) -> str:
    """Drops a query that may have a secret which the connection would not seal."""
    sealed = sealed_path(path)
    return path if without_secrets(sealed) == templates.hide_secrets(sealed) else path.partition("?")[0]


def _follow_redirects(service: Target, path: str) -> tuple[str, trial.Exchange]:
    seen = [path]
    while True:
        answer = _get(service, seen[-1])
        if answer.status is None:
            raise Unreachable(
                f"Can't reach {answer.url}: {answer.error}.", "Check the address and try again."
            )
        further = _redirected_path(answer)
        if not further or further in seen or len(seen) > MAX_REDIRECTS:
            return seen[-1], answer
        seen.append(further)


def _redirected_path(answer: trial.Exchange) -> str:
    """Returns the path to which the answer redirects within its own site, or else ""."""
    location = next((value for name, value in answer.headers if name.lower() == "location"), "")
    try:
        origin, path = split_url(urljoin(answer.url, location))
    except ValueError:
        return ""
    return path if 300 <= (answer.status or 0) < 400 and origin == split_url(answer.url)[0] else ""


def _get(service: Target, path: str, timeout: float = timeouts.COLD) -> trial.Exchange:
    step = _request(path) | {"status": ["2xx", "3xx", "4xx", "5xx"]}
    journey = journeys.read({"name": "front page", "timeout": f"{timeout:g}s", "steps": [step]})
    tried = trial.try_once(journey, [service])
    if not tried.exchanges:
        raise Unreachable(f"Can't reach {service.nodes[0].address}: {tried.error}.", "Check the address.")
    return tried.exchanges[0]
