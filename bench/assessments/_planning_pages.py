"""Prints the seconds of the pages *Assess* and *Start assessment*: `FILE ROUNDS`. It also runs on a release's code."""

import json
import sys
import time
from pathlib import Path

import django
from django.core.management import call_command
from django.db import transaction
from django.test import Client


def main(file: str, rounds: str) -> None:
    django.setup()
    from django.contrib.auth.models import User

    from apps.targets.services import register

    call_command("migrate", verbosity=0, skip_checks=True)
    described = json.loads(Path(file).read_text())
    (entry,) = (row for row in register(described["targets"], "ada") if row.name == described["target"])
    client = Client(headers={"Host": "localhost"})
    client.force_login(User.objects.create_superuser("ada"))

    def seconds(method: str) -> float:
        with transaction.atomic():  # rolled back, so that no run starts
            began = time.monotonic()
            page = getattr(client, method)(f"/services/{entry.pk}/assess/", follow=True)
            assert page.status_code == 200, page.content
            transaction.set_rollback(True)
            return time.monotonic() - began

    print(json.dumps([[seconds(method) for _ in range(int(rounds))] for method in ("get", "post")]))


if __name__ == "__main__":
    main(*sys.argv[1:])
