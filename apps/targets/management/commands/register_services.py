from pathlib import Path
from typing import Any

from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.targets.services import register
from engine.errors import BadInput, EngineError, Problem
from engine.formats import document
from engine.formats.json_object import Json
from engine.target.local_paths import make_paths_absolute


class Command(BaseCommand):
    help = "Adds the services listed under `targets:` in a file. Those with the same name and environment are updated."
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("file", type=Path, help="a YAML file, as `lab up` writes it")
        parser.add_argument(
            "--force", action="store_true", help="also if that breaks experiments or schedules"
        )

    def handle(self, *args: Any, file: Path, force: bool, **options: Any) -> None:
        try:
            data, _ = document.load(file.read_text(encoding="utf-8"))
            services = data.get("targets") if isinstance(data, dict) else None
            if not isinstance(services, list):
                raise BadInput([Problem("targets", "is missing: a list of services")])
            saved = register(make_paths_absolute(_with_journeys(services, data)), may_break=force)
        except (OSError, UnicodeDecodeError) as error:
            raise CommandError(f"{file} cannot be read: {error}", returncode=3) from None
        except EngineError as error:
            raise CommandError(f"{file}: {error}", returncode=3) from None
        for target in saved:
            self.stdout.write(f"{target.name}: {target.nodes.count()} nodes")


def _with_journeys(services: list[Any], data: Json) -> list[Any]:
    """The services with the `journeys` that stand beside them in the file, as in an experiment."""
    by_name = {service.get("name"): service for service in services if isinstance(service, dict)}
    listed = data.get("journeys") or []
    for i, journey in enumerate(listed if isinstance(listed, list) else [None]):
        named = isinstance(journey, dict) and (
            journey.get("service") or data.get("target") or next(iter(by_name), "")
        )
        if not isinstance(named, str) or named not in by_name:
            raise BadInput([Problem(f"journeys.{i}", "must be a journey whose `service` is under `targets`")])
        if sum(isinstance(service, dict) and service.get("name") == named for service in services) > 1:
            raise BadInput(
                [Problem(f"journeys.{i}", f"Several services are named {named}. Move it under one.")]
            )
        by_name[named]["journeys"] = [*(by_name[named].get("journeys") or ()), journey]
    return services
