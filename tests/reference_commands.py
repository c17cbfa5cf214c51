"""The sections of docs/commands.md, from the parsers of the engine, the dashboard and its `manage` commands."""

import argparse
from collections.abc import Iterator

from django.core.management import BaseCommand, get_commands, load_command_class

from chaosboard.command import OF_BOARD
from chaosboard.management import application_files
from chaosboard.management.pipeline.command import make_parser
from chaosboard.supervisor.__main__ import parser_of
from engine.__main__ import _parser
from engine.formats.text import capitalize

OF_DJANGO = {"migrate"}  # ours only adds checks


def as_markdown(parser: argparse.ArgumentParser, name: str) -> Iterator[str]:
    """Yields the help of a command and its subcommands. The layout of `format_help` would depend on Python's version."""
    rows, below = [], []
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for listed in action._choices_actions:
                action.choices[listed.dest].description = listed.help
            below = sorted(action.choices.items())
        elif action.dest not in ("help", "state") and action.help != argparse.SUPPRESS:
            value = "" if action.nargs == 0 else str(action.metavar or action.dest.upper())
            choices = f"({', '.join(action.choices)})" if action.choices else ""
            cells = (
                f"`{' '.join([*action.option_strings[-1:], value]).strip()}`",
                f"{action.help or ''} {choices}",
            )
            rows.append("| " + " | ".join(cell.strip().replace("|", "\\|") for cell in cells) + " |\n")
    if name:
        yield f"\n## `{name}`\n\n{capitalize(parser.description or '')}.\n"
        if parser.epilog:
            yield f"{parser.epilog}\n"
        if rows:
            yield "\n| argument | description |\n|---|---|\n" + "".join(rows)
    for word, command in below:
        yield from as_markdown(command, f"{name} {word}".strip())


def commands_in_words() -> str:
    """Returns the help of every command of the engine, as Markdown."""
    return "".join(as_markdown(_parser(), ""))


def _of_board() -> Iterator[tuple[str, argparse.ArgumentParser]]:
    for name, about in OF_BOARD.items():
        if name in ("export", "apply"):
            parser = application_files.make_parser(name)
            parser.description = about
            yield name, parser
            continue
        parents = [parser_of(name)] if name in ("up", "demo") else []
        parents += [make_parser()] if name == "test" else []
        parser = argparse.ArgumentParser(description=about, parents=parents, add_help=False)
        parser.epilog = parents[0].epilog if name == "test" else None
        parser._actions = [action for action in parser._actions if action.dest != "demo"]
        yield name, parser
    common = {action.dest for action in BaseCommand().create_parser("", "")._actions}
    for name, app in get_commands().items():
        if app.startswith(("apps.", "chaosboard")) and name not in OF_DJANGO:
            parser = load_command_class(app, name).create_parser("", name)
            parser.description = parser.description.removesuffix(".")
            parser._actions = [action for action in parser._actions if action.dest not in common]
            yield f"manage {name}", parser


def sections() -> list[str]:
    of_board = "".join(part for name, parser in _of_board() for part in as_markdown(parser, name))
    parts = (commands_in_words() + of_board).replace("%%", "%").split("\n## ")[1:]
    return [f"## {part.strip()}" for part in sorted(parts, key=lambda part: part.split("`")[1])]
