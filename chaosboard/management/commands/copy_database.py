from typing import Any

from django.conf import settings
from django.core.management.base import BaseCommand, CommandError, CommandParser

from chaosboard import database_copy, environment
from engine import state
from engine.errors import Refused


class Command(BaseCommand):
    help = "Copies all data into an empty database, such as from SQLite to PostgreSQL. The old database is not changed."
    requires_system_checks = []

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("url", help=f"the new database, such as {environment.DATABASE}")

    def handle(self, *args: Any, **options: Any) -> None:
        if state.board_runs(settings.CHAOSBOARD_STATE):
            raise CommandError("chaosboard is running. Stop it first: later changes would not be copied.")
        rows: dict[str, int] = {}
        try:
            database_copy.copy(options["url"], rows.__setitem__)
        except Refused as error:
            raise CommandError(str(error)) from None
        for table, count in sorted(rows.items()):
            if count:
                self.stdout.write(f"{table:<40}{count:>12,}")
        self.stdout.write(f"Copied {sum(rows.values()):,} rows. Now set DATABASE_URL to the new database.")
