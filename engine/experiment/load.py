"""A command as the load of an experiment, such as k6 or Locust."""

from dataclasses import dataclass

from engine.host.commands import CommandLine
from engine.parameters import param


@dataclass(frozen=True)
class LoadCommand(CommandLine):
    """Run a command from the baseline on. Its exit status counts in the verdict."""

    wait: float = param(
        60.0,
        unit="duration",
        least=0,
        most=3600,
        help="How long to wait for the command to end after the recovery. After that, it is interrupted.",
    )
