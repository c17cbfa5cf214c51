from pathlib import Path
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.applications import lookup
from apps.applications.recovery.files import FILES
from apps.applications.recovery.report import Report
from apps.hours.periods import read_period
from apps.spreadsheet import save_file
from engine.errors import EngineError


class Command(BaseCommand):
    help = "Writes the recovery report of an application for a period"
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("application", help="its name, ENVIRONMENT/NAME or its id")
        parser.add_argument(
            "--from", metavar="DATE", help="the first day, such as 2026-10-01; default: this quarter"
        )
        parser.add_argument("--to", metavar="DATE", help="the last day; default: today")
        parser.add_argument("--format", choices=[*FILES], help="default: the ending of the file, or json")
        parser.add_argument("-o", "--output", metavar="FILE", required=True, help="the file to write")

    def handle(self, *args: Any, **options: Any) -> None:
        file = Path(options["output"])
        ending = file.suffix.removeprefix(".").lower()
        form = options["format"] or (ending if ending in FILES else "json")
        try:
            period = read_period(options["from"], options["to"])
            report = Report.from_present_figures(lookup.find(options["application"]).entry, period)
            save_file(file, FILES[form].write(report, False))
        except EngineError as error:
            raise CommandError(str(error), returncode=3) from None
        except OSError as error:
            raise CommandError(f"Can't write {file}: {error.strerror}.", returncode=3) from None
        self.stdout.write(f"{file}: {report.document['headline']} ({period})")
