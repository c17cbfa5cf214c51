"""The base of the commands whose exit status is a verdict."""

from contextlib import suppress

from django.core.management.base import BaseCommand

from apps.live import presence
from apps.live.answers import BROKER_ERRORS
from engine.runtime.crash import usage_as_bad_input

NO_WORKER = "No worker is running. Start chaosboard."


def has_worker() -> bool:
    with suppress(*BROKER_ERRORS):
        return any(process.alive and "runs" in process.queues for process in presence.processes())
    return False


class VerdictCommand(BaseCommand):
    requires_system_checks = ["settings"]  # the others would import all pages

    def run_from_argv(self, argv: list[str]) -> None:
        self._called_from_command_line = True  # the parser then prints its usage, and raises no CommandError
        with usage_as_bad_input():
            self.create_parser(argv[0], argv[1]).parse_args(argv[2:])
        super().run_from_argv(argv)
