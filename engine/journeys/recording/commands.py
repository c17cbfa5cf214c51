"""The commands `init` and `record`: from an address to a file for `assess`."""

import json
import os
import shlex
import sys
from argparse import Namespace
from collections.abc import Iterable, Sequence
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path

from engine.errors import BadInput, Problem, Refused, Unreachable
from engine.exchange import browser
from engine.exchange.journeys import MAX_BYTES, Paste, proposal
from engine.exchange.journeys.calls import parse_json
from engine.exchange.journeys.draft import Draft
from engine.experiment.journey_reader import MAX_REQUESTS
from engine.formats import document
from engine.formats.json_object import Json
from engine.formats.text import count, join
from engine.inspection import discovery, pasted
from engine.inspection.access import SshOption, remote_nodes
from engine.inspection.checks import unreachable
from engine.inspection.dependencies import served_url
from engine.inspection.members import listing
from engine.journeys.recording import front_page, hidden_calls, survey, survey_file
from engine.journeys.recording.front_page import FrontPage
from engine.journeys.recording.script import PARTS
from engine.journeys.recording.suite import choice, exchanges, proving, running
from engine.journeys.recording.suite.choice import Suggestion
from engine.journeys.recording.survey import Behind, Played
from engine.records.causes import Cause, cause_of, subject_of
from engine.runtime.installation import ENGINE
from engine.runtime.terminal.init_options import OUTPUT
from engine.target import Target, urls

READY, FAILED, NOT_PLAYED = 0, 1, 2


def init(arguments: Namespace) -> int:
    output = _require_writable(arguments.output or OUTPUT, force=arguments.force)
    arguments.url = urls.resolve_argument(arguments.url)
    if not (arguments.source or arguments.store) and survey.is_store(arguments.url):
        return _write_cluster(arguments.url, output, _ssh(arguments), force=arguments.force)
    service, stores = _services(arguments)
    recorded = []
    if arguments.source:
        if wrong := [text for text in arguments.var if "=" not in text]:
            raise BadInput([Problem("--var", f"Write NAME=VALUE for {wrong[0]}.")])
        with arguments.source.open("rb") as file:
            source = file.read(MAX_BYTES + 1)
        if exchanges.is_of_tests(data := parse_json(source)):
            recorded = _suggest_journeys(data, service, stores)
        else:
            paste = survey.read(source, service, stores, dict(text.split("=", 1) for text in arguments.var))
            _check(paste, service, stores)
            recorded = [Suggestion(paste, "")]
    page = front_page.find(service, may_look_around=True, trusts_path=not recorded)
    return _write_file(page, recorded, stores, output, arguments)


def record(arguments: Namespace) -> int:
    """Records a browser or a test command, and writes its journeys. What can be refused is checked first."""
    har = arguments.har and _require_writable(arguments.har, force=arguments.force)
    output = (
        None
        if har and not arguments.output
        else _require_writable(arguments.output or OUTPUT, force=arguments.force)
    )
    if har and output and har.resolve() == output.resolve():
        raise BadInput([Problem("--har", "Use different files for --har and -o.")])
    words = arguments.words or []
    command = words[1:] if words[:1] == ["--"] else words
    if command:
        running.check(command)
    else:
        browser.find()
    service, stores = _services(arguments)
    page = front_page.find(service, may_look_around=True)
    with survey.learn_calls(page.service, stores) if output else nullcontext() as watched:
        data = _run_tests(command, page.service) if command else _browse(arguments.url)
    recording = json.dumps(data)
    if har:
        _write(har, recording, force=arguments.force, is_private=True)
        _say(f"Saved {har}. It contains your passwords and cookies in clear text.")
    if not output:
        return READY
    if command:
        return _write_file(page, _suggest_journeys(data, service, stores), stores, output, arguments, watched)
    recorded = [Suggestion(survey.read(recording, service, stores), "")]
    return _write_file(page, recorded, stores, output, arguments, watched)


def _run_tests(command: Sequence[str], service: Target) -> Json:
    _say(f"Recording the requests of {command[0]} to {service.nodes[0].address}.")
    data, notes = running.record(command, service)
    _say(f"Recorded {count(len(data['log']['entries']), 'request')}.")
    _print_notes(notes)
    return data


def _browse(url: str) -> Json:
    _say(
        "Recording. Log in and do one thing, such as placing an order. Then close the window or press Ctrl-C."
    )
    return browser.record(survey.whole_url(url))


def _suggest_journeys(recording: Json, service: Target, stores: Sequence[Target]) -> list[Suggestion]:
    found = choice.suggest(recording)
    _print_notes(found.notes)
    own = (one._replace(paste=proposal.for_service(one.paste, service, stores)) for one in found.journeys)
    if journeys := [one for one in own if one.paste.calls]:
        return journeys
    raise Refused(
        "Can't create a journey: the recorded tests sent no request that can be replayed.",
        "Run a passing test that creates or reads something.",
    )


def _check(paste: Paste, service: Target, stores: Sequence[Target]) -> None:
    """Refuses a journey that has blanks or exceeds a limit, before anything is sent."""
    too_long = Refused(
        f"The file has {count(len(paste.calls), 'request')}, but a journey can have at most {MAX_REQUESTS} steps.",
        "Keep only the login and one action.",
    )
    if sum(Draft(call).writes for call in paste.calls) > 2 * MAX_REQUESTS:  # a proposal would take long
        raise too_long
    proposed = proposal.propose(paste, service, stores)
    notes = proposed.notes
    if any(len(proposed.document.get(part, ())) > MAX_REQUESTS for part in PARTS):
        raise too_long
    if blanks := [subject_of(note.message) for note in notes if cause_of(note.message) is Cause.BLANK]:
        remedy = "Add --var NAME=VALUE." if paste.kind == "postman" else "Write the value into the file."
        raise Refused(f"The file has no value for {join(blanks)}.", remedy)
    try:
        document.load(survey_file.text_of([(Played(proposed.document, "", ()), "")], Behind([service]), ""))
    except BadInput as error:
        why = error.problems[0].message.rstrip(".")
        raise Refused(f"The journey is too large: {why}.", "Leave out the largest requests.") from None


def _services(arguments: Namespace) -> tuple[Target, list[Target]]:
    found = survey.find(arguments.url)
    services = [found.service]
    for url in arguments.store:
        store = _store(url)
        services.append(
            replace(store, name=discovery.free_name(store.name, [each.name for each in services]))
        )
    _say(f"Found {found.service.name}: {found.about}")
    return services[0], services[1:]


def _store(url: str) -> Target:
    try:
        store = served_url.service_at_url(urls.resolve_argument(url)).service
    except BadInput:
        raise BadInput(
            [Problem("--store", "Enter a URL such as postgres://app:env:PASSWORD@localhost/shop.")]
        ) from None
    for node in unreachable(store, with_faults=False):
        raise Unreachable(
            f"Can't use the store at {node.address}: {node.answer.rstrip('.')}.", "Correct --store."
        )
    return store


def _ssh(arguments: Namespace) -> SshOption | None:
    user = getattr(arguments, "ssh", None)
    return None if user is None else SshOption(user, is_confirmed=arguments.yes)


def _write_cluster(url: str, output: Path, ssh: SshOption | None, *, force: bool) -> int:
    found = pasted.discover_at(url)
    notes = [f"{address}: {problem}" for address, problem in found.problems.items()]
    if found.is_out_of_reach:
        raise Refused(" ".join(found.problems.values()))
    if not (found.main and found.main.answers):
        if found.main and found.main.missing:
            needed = f"{found.main.service.name} needs its {join(found.main.missing)}."
            raise Refused(needed, "Enter a URL that includes the user and password.")
        raise Unreachable(" ".join(notes) or "The service is not responding.", "Check the address.")
    found = ssh.in_discovery(found) if ssh else found
    services = sorted(found.services, key=lambda one: one is not found.main)
    for one in services:
        _say("\n".join([f"Found {one.service.name}: {one.about or one.service.kind}", *listing.lines(one)]))
    _print_notes([*notes, *(one.advice for one in services if one.advice)])
    usable = [
        front_page.with_connection(one.service, port_only=True) if one.missing else one.service
        for one in services
    ]
    file = shlex.quote(str(output))
    _write(output, survey_file.text_of([], Behind(usable), file), force=force)
    needs_ssh = not ssh and any(not node.control for node in remote_nodes(usable[0]))
    _say(f"Wrote {file}. Next: {ENGINE} assess {file}{' --ssh' if needs_ssh else ''}")
    return READY


def _write_file(
    page: FrontPage,
    recorded: Sequence[Suggestion],
    stores: Sequence[Target],
    output: Path,
    arguments: Namespace,
    watched: Behind | None = None,
) -> int:
    """Proves the journeys, writes the file for `assess`, and returns the exit status.

    `watched` is what the application called while it was recorded.
    """
    pastes = [each.paste for each in recorded]
    is_declined = bool(pastes and not _is_allowed(pastes, ask=not arguments.yes and sys.stdin.isatty()))
    cluster = survey.in_cluster(page.service)
    if cluster.services:
        *called, served = cluster.services
        _say(f"Found {served.service.name} in Kubernetes: {served.about}")
        page = survey.at_pods(page, served.service)
        stores = survey.with_logins([each.service for each in called], stores)
        watched = None  # the process at that address only forwards to the cluster
    elif watched:
        stores = hidden_calls.without_calls(watched)
    page = page._replace(notes=(*page.notes, *map(": ".join, cluster.problems.items())))
    if recorded and not is_declined:
        journeys, behind = proving.prove(page, recorded, stores, _print_progress)
    else:
        visited, behind = survey.play(
            page, None, stores, survey.learn_calls(page.service, stores), _print_progress
        )
        why = "The journey was not replayed."
        journeys = [
            (survey.propose_without_replay(one.paste, page.service, stores, why), one.source)
            for one in recorded
        ]
        journeys = proving.give_distinct_names(journeys[: choice.MAX_JOURNEYS]) or [(visited, "")]
    behind.outside |= {each.service.name: list(each.elsewhere) for each in cluster.services if each.elsewhere}
    if ssh := _ssh(arguments):
        before, behind.services = behind.services, ssh.in_services(behind.services)
        journeys = [
            (survey.with_new_drivers(one, before, behind.services), source) for one, source in journeys
        ]
    hidden = hidden_calls.add(behind, watched) if watched else {}
    if proved := [played for played, _ in journeys if not played.error]:
        behind.advice += hidden_calls.notes(hidden, proved)
    file = shlex.quote(str(output))
    _write(output, survey_file.text_of(journeys, behind, file), force=arguments.force)
    _report([played for played, _ in journeys], behind)
    _print_notes(behind.advice)
    if error := journeys[0][0].error:
        _say(f"Wrote {file}. Check the journey in that file before you start an assessment.")
        print(f"error: The journey could not be verified. {error}", file=sys.stderr)
        return NOT_PLAYED if is_declined else FAILED
    _say(f"Wrote {file}. Next: {ENGINE} assess {file}")
    return READY


def _is_allowed(pastes: Sequence[Paste], *, ask: bool) -> bool:
    """Lists the requests that change data, and returns whether to send them. Without `ask`, they are sent."""
    calls = [call for paste in pastes for call in paste.calls]
    changing = [call for call in calls if call.changes_data]
    if pastes[1:]:
        _say(f"The tests suggest {len(pastes)} journeys. Each is replayed at least twice.")
    else:
        _say(f"The journey has {count(len(calls), 'request')}, and is replayed at least twice.")
    if not changing:
        return True
    _say("These requests change data, and chaosboard does not clean up afterwards:")
    _say("\n".join(f"  {line}" for line in dict.fromkeys(map(survey.line_of, changing))))
    try:
        return not ask or input("Send them? [y/N] ").strip().lower() in ("y", "yes")
    except (EOFError, KeyboardInterrupt):
        _say("")
        return False


def _report(journeys: Sequence[Played], behind: Behind) -> None:
    _print_notes(note for played in journeys for note in played.notes)
    for service in behind.services:
        if service.depends_on:
            _say(f"{service.name} calls {join(service.depends_on)}")
        for address in behind.outside.get(service.name, ()):
            _say(
                f"{service.name} calls {address} on another host, which gets no fault until you uncomment it"
            )
    if not behind.outside and not behind.services[0].depends_on:
        _say(f"No calls from {behind.services[0].name} to other services were seen.")
    if any(map(survey.needs_login, behind.services)):
        _say("To let chaosboard log in to a data store, add --store URL or edit the file.")
    for journey in (played.journey for played in journeys if played.journey and not played.error):
        effects = [effect["name"] for effect in journey.get("effects", ())]
        steps = count(len(journey["steps"]), "step")
        _say(f"Journey {journey['name']} works: {steps}, data checks: {join(effects) if effects else 'none'}")


def _print_notes(notes: Iterable[str]) -> None:
    for note in dict.fromkeys(notes):
        print(f"note: {note}", file=sys.stderr)


def _print_progress(progress: str) -> None:
    _say(f"{progress} …")


def _say(text: str) -> None:
    print(text, flush=True)


def _require_writable(file: Path, *, force: bool) -> Path:
    if file.is_dir():
        raise Refused(f"{file} is a folder.", "Enter the path of a file instead.")
    if os.path.lexists(file) and not force:
        raise Refused(f"{file} exists already.", "Name another file, or add --force.")
    if not os.access(file if file.exists() else file.parent, os.W_OK):
        raise Refused(f"Can't write {file}: its folder is missing or read-only.", "Name another file.")
    return file


def _write(file: Path, text: str, *, force: bool, is_private: bool = False) -> None:
    def open_with_mode(path: str, flags: int) -> int:
        return os.open(path, flags, 0o600 if is_private else 0o666)

    with open(file, "w" if force else "x", encoding="utf-8", opener=open_with_mode) as written:
        if is_private and file.is_file():
            file.chmod(0o600)  # of an overwritten one
        written.write(text)
