"""The commands `export` and `apply`, for this host's dashboard or the one at CHAOSBOARD_URL."""

import getpass
import os
import sys
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict
from pathlib import Path

from chaosboard import api_client
from chaosboard.paths import STATE
from engine.errors import EngineError, Refused
from engine.formats.document import read_text
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.runtime.crash import BAD_INPUT, usage_as_bad_input
from engine.runtime.installation import MANAGE
from engine.runtime.terminal.help_text import exit_codes
from engine.state import keep_private

SIGNS = {"add": "+", "change": "~", "remove": "-"}
SWITCHES = {
    "dry_run": "print the changes without making them",
    "prune": "also remove the tests, journeys, schedule, settings and services that the file lacks",
    "allow_unreachable": "also add nodes that don't answer",
    "force": "also if that breaks other experiments or schedules",
}


def make_parser(name: str) -> ArgumentParser:
    what = "Print the file of an application" if name == "export" else "Make the dashboard match a file"
    parser = ArgumentParser(
        prog=f"chaosboard {name}",
        description=f"{what}. With CHAOSBOARD_TOKEN, use the dashboard at CHAOSBOARD_URL.",
        epilog=exit_codes("done", "", "internal error", "bad input or refused"),
    )
    add = parser.add_argument
    if name == "export":
        add("application", help="its name, ENVIRONMENT/NAME, or the name or ID of its entry service")
        add(
            "--environment",
            default="",
            metavar="NAME",
            help="if several environments have such an application",
        )
        return parser
    add("file", type=Path, help="as `export` or `init` writes it; - for standard input")
    add("--environment", default="", metavar="NAME", help="in place of the one that the file names")
    for switch, text in SWITCHES.items():
        add(f"--{switch.replace('_', '-')}", action="store_true", help=text)
    return parser


def main(name: str, argv: Sequence[str]) -> int:
    with usage_as_bad_input():
        arguments = make_parser(name).parse_args(argv)
    try:
        print(_export(arguments) if name == "export" else _apply(arguments), end="", flush=True)
    except EngineError as error:
        print(*(f"error: {line}" for line in str(error).splitlines()), sep="\n", file=sys.stderr)
        return BAD_INPUT
    return 0


def _export(arguments: Namespace) -> str:
    if api_client.is_asked_for():
        return str(api_client.call("GET", "/applications/export", params=vars(arguments))["yaml"])
    with _local_dashboard("export"):
        from apps.applications import lookup
        from apps.applications.files import exporting

        return exporting.export_application(lookup.find(arguments.application, arguments.environment))


def _apply(arguments: Namespace) -> str:
    from engine.assessment.lists import variables

    text = _read(arguments.file)
    values = variables.used_in(text, os.environ)
    options: Json = {key: getattr(arguments, key) for key in ("environment", *SWITCHES)}
    if api_client.is_asked_for():
        answer = api_client.call(
            "POST", "/applications/apply", json={"yaml": text, "variables": values, **options}
        )
    else:
        with _local_dashboard("apply"):
            from apps.applications.files import applying

            done = applying.apply(text, values, getpass.getuser(), **options)
        answer = {
            "environment": done.file.environment,
            "changes": [*map(asdict, done.made)],
            "notes": done.notes,
        }
    return "".join(f"{line}\n" for line in _describe_changes(answer, arguments.dry_run))


def _read(path: Path) -> str:
    if str(path) == "-":
        return read_text(sys.stdin.buffer, "standard input")
    try:
        with path.open("rb") as file:
            return read_text(file, str(path))
    except OSError as error:
        raise Refused(f"Can't read {path}: {error.strerror}.") from None


@contextmanager
def _local_dashboard(name: str) -> Iterator[None]:
    import django
    from django.db import OperationalError

    os.environ.setdefault("DJANGO_SETTINGS_MODULE", "chaosboard.settings")
    keep_private(STATE)
    django.setup()
    from apps.audit.origin import acting

    try:
        with acting(getpass.getuser(), f"chaosboard {name}", is_background=False):
            yield
    except OperationalError as error:
        why = str(error).partition("\n")[0]
        raise Refused(
            f"Can't use the database: {why}.", f"Check DATABASE_URL, and run `{MANAGE} migrate`."
        ) from None


def _describe_changes(answer: Json, is_dry_run: bool) -> Iterator[str]:
    for change in answer["changes"]:
        yield f"{SIGNS[change['action']]} {change['kind']} {change['name']}"
        yield from (f"    {detail}" for detail in change["details"])
    yield from (f"note: {note}" for note in dict.fromkeys(answer["notes"]))
    changes = count(len(answer["changes"]), "change") if answer["changes"] else "No changes"
    yield f"{changes} in {answer['environment']}." + (" Dry run: nothing was saved." if is_dry_run else "")
