from pathlib import Path
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.reports.files.exports import FORMATS
from apps.runs.models import Run
from apps.spreadsheet import save_file
from engine.errors import EngineError


class Command(BaseCommand):
    help = "Writes the report of a run into a file."
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("run", type=int, help="number of the run")
        parser.add_argument(
            "--format",
            choices=[*FORMATS],
            default="json",
            help="pdf is a summary, and pdf-full has all evidence; default: json",
        )
        parser.add_argument("-o", "--output", metavar="FILE", required=True, help="the file to write")

    def handle(self, *args: Any, **options: Any) -> None:
        run = Run.objects.select_related("version__experiment", "target").filter(pk=options["run"]).first()
        if run is None:
            raise CommandError(f"There is no run {options['run']}.", returncode=3)
        if not run.done:
            raise CommandError(f"Run {run.pk} is still active. Export it after it ends.", returncode=3)
        try:
            save_file(Path(options["output"]), FORMATS[options["format"]].content(run))
        except EngineError as error:
            raise CommandError(str(error), returncode=3) from None
        except OSError as error:
            raise CommandError(
                f"{options['output']} cannot be written: {error.strerror}", returncode=3
            ) from None
        self.stdout.write(f"{options['output']}: {run.verdict}: {run.headline}")
