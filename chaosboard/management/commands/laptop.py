import os
import sys
from typing import Any

from django.core.management.base import BaseCommand

from engine import ROOT


class Command(BaseCommand):
    help = "Runs all of chaosboard in one container, to test other containers on the same Docker engine."
    requires_system_checks = ()

    def handle(self, *args: Any, **options: Any) -> None:
        os.chdir(ROOT)
        os.execv(sys.executable, [sys.executable, "-m", "chaosboard.laptop"])
