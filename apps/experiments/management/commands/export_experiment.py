import json
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.experiments.foreign import to_chaos_toolkit
from apps.experiments.models import Experiment
from apps.experiments.services import export_experiment
from apps.targets.names import find_row
from engine.errors import EngineError
from engine.formats import document
from engine.runtime import terminal


class Command(BaseCommand):
    help = "Writes the YAML of an experiment's newest version to standard output."
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("name", help="name of the experiment, or ENVIRONMENT/NAME")
        parser.add_argument(
            "--chaostoolkit", action="store_true", help="as JSON for `chaos run` on this host"
        )

    def handle(self, *args: Any, name: str, chaostoolkit: bool = False, **options: Any) -> None:
        try:
            experiment = find_row(Experiment.objects.all(), name)
        except EngineError as error:
            raise CommandError(str(error), returncode=3) from None
        if experiment is None:
            raise CommandError(f"there is no experiment called {name!r}", returncode=3)
        if not chaostoolkit:
            text = export_experiment(experiment)
            if terminal.escape(text) != text:  # YAML reads escapes only within double quotes
                text = document.dump(document.load(text)[0])
            self.stdout.write(text, ending="")
            return
        try:
            self.stdout.write(json.dumps(to_chaos_toolkit(experiment), indent=2, ensure_ascii=False))
        except EngineError as error:
            raise CommandError(f"{name} can't be exported: {error}", returncode=3) from None
