from typing import Any

from django.contrib.auth.models import User
from django.core.management.base import BaseCommand, CommandError, CommandParser

from apps.accounts import two_factor
from apps.accounts.roles import Role
from apps.accounts.services import save_user
from engine.errors import EngineError


class Command(BaseCommand):
    help = "Adds a user and prints the password, or changes the rights of an existing one."
    requires_system_checks = ["settings"]  # the others would import all pages

    def add_arguments(self, parser: CommandParser) -> None:
        parser.add_argument("name", help="user name")
        parser.add_argument(
            "--role",
            choices=[name.lower() for name in Role.names],
            default="",
            help="default for a new user: owner",
        )
        parser.add_argument(
            "--reset-second-factor", action="store_true", help="sign in with the password alone"
        )
        parser.add_argument(
            "--use-host",
            choices=("yes", "no"),
            help="whether chaosboard runs programs and logs in to hosts for this user, as docs/security.md describes",
        )

    def handle(
        self,
        *args: Any,
        name: str,
        use_host: str | None,
        role: str,
        reset_second_factor: bool,
        **options: Any,
    ) -> None:
        try:
            password = save_user(name, use_host=None if use_host is None else use_host == "yes", role=role)
        except EngineError as error:
            raise CommandError(str(error), returncode=3) from None
        if reset_second_factor:
            two_factor.reset(User.objects.get(username=name))
        self.stdout.write(
            f"login: {name}  password: {password}" if password else f"User {name} already exists."
        )
