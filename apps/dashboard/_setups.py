"""From an address to a service with its dependencies and a journey, as `chaosboard init` does it for a file.

A page adds the service, and a worker plays the recording. Nothing is ever played again by itself: it changes data.
"""

import base64
import logging
import threading
import zlib
from collections.abc import Collection, Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from itertools import compress

from celery import current_app
from django.contrib.auth.models import User
from django.db import DatabaseError, connection
from django.db.models import QuerySet
from django.utils import timezone

from apps import rights, sites
from apps.accounts.roles import Role, sight
from apps.accounts.visibility import Sight, seeing
from apps.audit.log import difference, record
from apps.audit.models import Entry
from apps.audit.origin import acting
from apps.dashboard.models import LOST_AFTER, Setup
from apps.journeys import services as journeys
from apps.journeys.models import Journey
from apps.live.answers import BROKER_ERRORS
from apps.targets import calls, discovery
from apps.targets.applications import with_workers
from apps.targets.dependencies import complete
from apps.targets.models import Target
from apps.targets.names import services_in
from engine import credentials
from engine.errors import BadInput, EngineError, Problem, Refused, Unreachable
from engine.exchange.journeys import Paste, proposal
from engine.formats.json_object import Json
from engine.inspection.discovery import Discovered, free_name
from engine.journeys.health_requests import asks_only_for_health
from engine.journeys.recording import front_page, survey
from engine.parameters import Privilege, privileges
from engine.target import Target as EngineTarget

MAX_REQUESTS = 2000  # of a recording
HEARTBEAT = 5.0  # seconds
NO_WORKER = "No worker picked up the job. Check Board status, and try again."
WORKER_LOST = "The worker stopped responding. Some requests may have been sent. Check Board status."
State = Setup.State

log = logging.getLogger(__name__)


def begin_setup(url: str, source: bytes | None, by: User, team: Json | None = None) -> Setup:
    """Starts a set-up: requests the URL, adds its service if new, and reads the recording `source`. Raises EngineError.

    `team` is merged into the document of each new service.
    """
    team = team or {}
    plain = survey.find(url)
    cluster = survey.in_cluster(plain.service)
    wanted = cluster.services or [plain]
    offered = discovery.offers(wanted)
    if not offered or offered[-1].discovered.service.nodes != wanted[-1].service.nodes:
        raise Refused(
            "This address belongs to a service that you are not allowed to change.", "Ask one of its owners."
        )
    found, target = offered[-1].discovered, offered[-1].registered
    if problems := rights.problems(privileges(plain.service.connection, "url"), by):
        raise BadInput(problems)
    if target and target.local and target.site not in sites.here():
        raise Refused(
            f"{target.name} is controlled from a different chaosboard host.",
            "Open the service's page, and select “Add journey”.",
        )
    service = target.to_engine() if target else found.service
    paste = _read_recording(source, service) if source else None
    notes = list(map(": ".join, cluster.problems.items()))
    if target is None and cluster.services:
        page = front_page.find(plain.service, may_look_around=True, trusts_path=paste is None)
        served = replace(found, service=survey.at_pods(page, found.service).service)
        target = _save_workloads(served, offered[:-1], by, team, notes)
    elif target is None:
        page = front_page.find(service, may_look_around=True, trusts_path=paste is None)
        target = calls.save_found(replace(found, service=page.service).document() | team, by, force=True)
    if (earlier := latest_setup(target, by)) and earlier.is_busy:
        raise Refused(f"A recording of {target.name} is being replayed.", "Wait until that ends.")
    Setup.objects.filter(target=target, requested_by=by.username).delete()
    has_health_page = cluster.services or asks_only_for_health(f"GET {target.to_engine().connection.path}")
    setup = Setup(
        target=target,
        requested_by=by.username,
        path=(plain.service.connection.path or "/") if has_health_page else "",
        notes=notes,
    )
    _offer_requests(setup, source, paste)
    return setup


def repeat_setup(setup: Setup, source: bytes | None = None) -> None:
    """Replaces the journey of a finished set-up by a recording, or else searches for its data again."""
    paste = _read_recording(source, setup.target.to_engine()) if source else None
    setup.state, setup.error, setup.notes = State.CHOOSING, "", []
    _offer_requests(setup, source, paste)


def _offer_requests(setup: Setup, source: bytes | None, paste: Paste | None) -> None:
    """Saves the recording's requests for the user to select. Starts at once if none changes data."""
    setup.requests = _list_requests(paste) if paste else []
    setup.recording = credentials.seal(base64.b64encode(zlib.compress(source, 1)).decode()) if source else ""
    setup.save()
    if not any(request["changes_data"] for request in setup.requests):
        queue_replay(setup, range(len(setup.requests)))


def _save_workloads(
    served: Discovered, behind: Sequence[discovery.Offer], by: User, team: Json, notes: list[str]
) -> Target:
    """Adds the service `served`, after the services that it calls. A refused one gets a note."""
    refused: set[str] = set()

    def save(found: Discovered) -> Target:
        needed = [name for name in found.service.depends_on if name not in refused]
        document, pods = (
            found.document() | team | {"depends_on": needed},
            dict(found.service.selector.get("kubernetes", {})),
        )
        if "image" in pods and (why := rights.problems([Privilege("", "program", pods.pop("image"))], by)):
            notes.append(f"Can't inject faults inside the pods of {found.service.name}: {why[0].message}.")
            document["selector"] = {"kubernetes": pods}
        return calls.save_found(document, by, force=True)

    for offer in behind:
        try:
            if not offer.registered:
                save(offer.discovered)
        except EngineError as error:
            refused.add(offer.name)
            notes.append(f"{offer.name} was not added: {error}")
    return save(served)


def _list_requests(paste: Paste) -> list[Json]:
    """Returns the requests to choose from. All are preselected, except a Postman collection's writes.

    A recording is one action, while a collection may have each operation of an API.
    """
    return [
        {
            "line": survey.line_of(call),
            "changes_data": call.changes_data,
            "chosen": paste.kind != "postman" or not call.changes_data,
        }
        for call in paste.calls
    ]


def _other_services(service: EngineTarget) -> list[EngineTarget]:
    others = services_in(service.environment, rows=complete().exclude(name=service.name))
    return [other.to_engine() for other in others.values()]


def _read_recording(source: bytes, service: EngineTarget) -> Paste:
    try:
        paste = survey.read(source, service, _other_services(service))
    except BadInput as error:
        raise BadInput(Problem("recording", str(problem)) for problem in error.problems) from None
    if len(paste.calls) > MAX_REQUESTS:
        raise BadInput(
            [
                Problem(
                    "recording",
                    f"The recording has more than {MAX_REQUESTS:,} requests. Record a shorter visit.",
                )
            ]
        )
    return paste


def latest_setup(target: Target, by: User) -> Setup | None:
    """Returns the user's latest set-up of the service. Resets it with an error if its worker is silent."""
    own = Setup.objects.filter(target=target, requested_by=by.username)
    found: Setup | None = own.defer("recording").last()
    if found and found.is_busy and found.heard_at < timezone.now() - LOST_AFTER:
        error = NO_WORKER if found.state == State.WAITING else WORKER_LOST
        own.filter(heard_at=found.heard_at).update(state=State.CHOOSING, error=error)
        found.refresh_from_db()
    return found


def queue_replay(setup: Setup, chosen: Collection[int]) -> None:
    """Has a worker send the requests with the `chosen` numbers. A second click starts nothing."""
    if setup.requests and not chosen:
        raise Refused("Select at least one request.")
    requests = [request | {"chosen": i in chosen} for i, request in enumerate(setup.requests)]
    row = Setup.objects.filter(pk=setup.pk)
    fresh = {
        "state": State.WAITING,
        "requests": requests,
        "error": "",
        "progress": "",
        "heard_at": timezone.now(),
    }
    if not row.filter(state=State.CHOOSING).update(**fresh):
        return
    if changing := [request["line"] for request in requests if request["chosen"] and request["changes_data"]]:
        record(Entry.Action.STARTED, "recording", setup.target.name, difference({}, {"requests": changing}))
    try:
        current_app.send_task("dashboard.set_up", args=[setup.pk], queue=sites.queue("runs", ""), retry=False)
    except BROKER_ERRORS:
        row.update(state=State.CHOOSING, error=NO_WORKER)


def perform_setup(pk: int) -> None:
    """Replays a set-up's recording with its user's present rights. A repeated or late call does nothing."""
    now, row = timezone.now(), Setup.objects.filter(pk=pk)
    if not row.filter(state=State.WAITING, heard_at__gt=now - LOST_AFTER).update(
        state=State.PLAYING, heard_at=now
    ):
        return
    setup, held = row.get(), row.filter(state=State.PLAYING)
    try:
        by = User.objects.filter(username=setup.requested_by, is_active=True).first()
        with (
            _send_heartbeats(held),
            acting(setup.requested_by, "page", is_background=False),
            seeing(sight(by, Role.OWNER) if by else Sight()),
        ):
            if not (by and (target := complete().filter(pk=setup.target_id).first())):
                raise Refused("You no longer have permission to change this service.")
            if setup.journey and not setup.recording:
                held.update(progress="Looking for the stored data")
                result = _search_again(setup.journey, target, by)
            else:
                result = _replay_and_save(setup, target, by, held)
        held.update(state=State.DONE, recording="", **result)
    except BadInput as error:  # its places are those of a journey that the person has not seen
        held.update(state=State.CHOOSING, error="\n".join(problem.message for problem in error.problems))
    except EngineError as error:
        held.update(state=State.CHOOSING, error=str(error))
    except Exception:  # the page must show an end, and the log has the cause
        log.exception("setup %s failed", pk)
        held.update(state=State.CHOOSING, error="chaosboard crashed. Report this with the worker's log.")


@contextmanager
def _send_heartbeats(held: QuerySet[Setup]) -> Iterator[None]:
    ended = threading.Event()

    def beat() -> None:
        while not ended.wait(HEARTBEAT):
            with suppress(DatabaseError):
                held.update(heard_at=timezone.now())
        connection.close()

    threading.Thread(target=beat, name="setup", daemon=True).start()
    try:
        yield
    finally:
        ended.set()


def _page_of_users(service: EngineTarget, entered_path: str) -> front_page.FrontPage:
    """Returns the page at `entered_path` if it works, and otherwise the page that the service's health check uses."""
    with suppress(Unreachable):
        entered = front_page.with_connection(service, path=entered_path)
        if entered_path and (page := front_page.find(entered, may_look_around=False)).is_good:
            return page
    return front_page.find(service, may_look_around=False)


def _replay_and_save(setup: Setup, target: Target, by: User, held: QuerySet[Setup]) -> dict[str, object]:
    """Replays the recording, saves the journey that it gives, and returns the set-up's new fields."""
    service, paste, named = target.to_engine(), None, []
    if setup.recording:
        paste = _read_chosen_requests(setup, service)
        # It may name secrets of the host. Stores that it neither names nor calls are not read.
        checked = journeys.check(
            proposal.propose(paste, service, _other_services(service)).document, target, by
        )
        named = [other.to_engine() for other in checked.others]
    page = _page_of_users(service, setup.path)._replace(service=service)
    played, _ = survey.play(
        page, paste, named, _discover_dependencies(target, by), lambda text: held.update(progress=text)
    )
    journey, taken = None, {row.name for row in target.journeys.all() if row != setup.journey}
    if played.journey and (paste or not taken):
        name = free_name(played.journey["name"], taken)
        journey = journeys.save(played.journey | {"name": name}, target, by, setup.journey)
    logged = journeys.logged_errors(journey.document, target, by) if journey and not played.error else ()
    return {
        "journey": journey,
        "error": played.error,
        "notes": [*setup.notes, *played.notes],
        "log_errors": logged,
    }


def _search_again(journey: Journey, target: Target, by: User) -> dict[str, object]:
    """Searches anew for the data that the journey stores, and returns the set-up's new fields."""
    checked = journeys.check(journeys.documents([journey])[0], target, by)
    proof = journeys.prove(checked, target, is_proposed=True, by=by)
    journeys.save(proof.document, target, by, journey)
    return {
        "error": proof.error,
        "notes": list(map(str, proof.notes)),
        "log_errors": proof.trials[-1].log_errors,
    }


def _read_chosen_requests(setup: Setup, service: EngineTarget) -> Paste:
    paste = _read_recording(zlib.decompress(base64.b64decode(credentials.reveal(setup.recording))), service)
    if list(map(survey.line_of, paste.calls)) != [request["line"] for request in setup.requests]:
        raise Refused("The services have changed in the meantime.", "Enter the address again to start over.")
    return replace(paste, calls=list(compress(paste.calls, (one["chosen"] for one in setup.requests))))


@contextmanager
def _discover_dependencies(target: Target, by: User) -> Iterator[survey.Behind]:
    """Watches the service's calls during the block, and adds the called services on this host."""
    behind = survey.Behind()
    with closing(connection):  # the replay ends this block in a thread, which has a connection of its own
        with calls.record_calls(target):
            yield behind
        behind.notes += calls.add_all(target, by, only=lambda call: call.is_on_this_host)
        behind.services += [each.to_engine() for each in with_workers(target)]
