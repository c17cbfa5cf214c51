"""Finds the commands in the parsers. One that needs no argument is run as it is, and the others as LINES says."""

import argparse
import shlex
from collections.abc import Iterator

from django.core.management import get_commands, load_command_class

from chaosboard.command import OF_BOARD
from engine.__main__ import _parser

SERVES = "It runs until it is stopped. `bench.idle` times the start of the dashboard."
RUNS = "Its runs take the time that their faults last."
HOSTS = "It needs other hosts."
LAB = "It starts or needs servers. `bench.lab` times that."

# Each may name the files that `_inputs.py` stores.
LINES = {
    "apply": ["application.yaml --dry-run"],
    "assess": ["assess.yaml --dry-run"],
    "check": ["history.jsonl --spec set"],
    "discover": ["compose.yaml"],
    "exec": ["-- true"],
    "export": ["{service}"],
    "halt": ["--reason Timed"],
    "import": ["chaostoolkit.json"],
    "manage": ["help"],
    "manage assess": ["vote --dry-run"],
    "manage export_experiment": ["{experiment}"],
    "manage export_report": ["{run} --format json --output report", "{run} --format pdf --output report"],
    "manage halt": ["--reason Timed"],
    "manage import_experiment": ["saved.yaml"],
    "manage recovery_report": ["{service} --format json --output report"],
    "manage register_services": ["services.yaml --force"],
    "manage run_experiment": ["{experiment} --dry-run"],
    "manage user": ["anna"],
    "run": ["experiment.yaml --dry-run"],
}
# Of these, only `--help` is timed.
ONLY_HELP = {
    **dict.fromkeys(("up", "demo", "mcp", "proxy", "manage agent", "manage monitor", "manage part"), SERVES),
    **dict.fromkeys(("search", "test", "chaostoolkit"), RUNS),
    **dict.fromkeys(("lab up", "lab down", "lab enter", "lab fetch"), LAB),
    **dict.fromkeys(("clean-hosts", "manage allow_hosts"), HOSTS),
    **dict.fromkeys(("init", "record"), "It waits for a person, and reads the processes of this host."),
    "manage copy_database": "It needs an empty second database for each call.",
    "manage laptop": "It is a step of `chaosboard up` in a container.",
}


def parsers() -> Iterator[tuple[str, argparse.ArgumentParser]]:
    yield from subcommands(_parser(others=OF_BOARD), "")
    for name, app in get_commands().items():
        if app.startswith(("apps.", "chaosboard")):
            yield f"manage {name}", load_command_class(app, name).create_parser("", name)


def subcommands(parser: argparse.ArgumentParser, name: str) -> Iterator[tuple[str, argparse.ArgumentParser]]:
    choices = [action.choices for action in parser._actions if isinstance(action, argparse._SubParsersAction)]
    if not choices or name in ONLY_HELP:
        yield name, parser
        return
    for word, command in choices[0].items():
        yield from subcommands(command, f"{name} {word}".strip())


def find_lines() -> dict[str, str]:
    """Returns the command lines, each with why it can't be timed if that is so. A halt comes last, before its end."""
    lines = {"--help": ""}
    for name, parser in sorted(parsers(), key=lambda each: (each[0].endswith("resume"), "halt" in each[0])):
        if name in ONLY_HELP:
            lines[f"{name} --help"] = ""
        elif name not in LINES and any(action.required and action.nargs != "*" for action in parser._actions):
            lines[name] = "LINES has no arguments for it"
        else:
            lines |= {f"{name} {arguments}".strip(): "" for arguments in LINES.get(name, [""])}
    return lines


def split_line(line: str, values: dict[str, object]) -> list[str]:
    return [word.format(**values) for word in shlex.split(line)]
