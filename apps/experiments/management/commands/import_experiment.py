import sys
from contextlib import nullcontext
from pathlib import Path
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.experiments import foreign
from apps.experiments.services import import_experiment
from engine.errors import EngineError
from engine.formats import document


class Command(BaseCommand):
    help = "Imports an experiment from a file, including files of other tools. If the name exists, it saves a new version."
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("file", help="the file, or - for standard input")
        parser.add_argument("--environment", default="", help="the environment of its service")

    def handle(self, *args: Any, file: str, environment: str, **options: Any) -> None:
        try:
            with nullcontext(sys.stdin.buffer) if file == "-" else Path(file).open("rb") as stream:
                text = document.read_text(stream, "")
        except (OSError, EngineError) as error:
            raise CommandError(f"{file} cannot be read: {error}", returncode=3) from None
        try:
            imported = foreign.read_or_describe(text, environment)
            experiment = import_experiment(text, by="the command line", environment=environment)
        except EngineError as error:
            raise CommandError(f"{file}: {error}", returncode=3) from None
        for problem in imported.left_out if imported else ():
            self.stderr.write(f"Not carried over: {problem}")
        self.stdout.write(f"{experiment.name}: version {experiment.current.number}")
