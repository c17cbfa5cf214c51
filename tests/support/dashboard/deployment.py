"""A board without the supervisor, with the commands and settings that its operator uses."""

import os
import subprocess
import sys
from pathlib import Path

from engine import ROOT


class Deployment:
    """`folder` gets the state directory and the logs; `version` is the directory of chaosboard."""

    def __init__(self, folder: Path, database: str, redis: str, version: Path = ROOT) -> None:
        self.version = version
        self.state = folder / "state"
        self.logs = folder
        self.environ = {
            **{k: v for k, v in os.environ.items() if not k.startswith(("DJANGO_", "CHAOSBOARD_"))},
            "CHAOSBOARD_STATE": str(self.state),
            "DATABASE_URL": database,
            "REDIS_URL": redis,
        }

    def manage(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run(
            [sys.executable, "manage.py", *arguments],
            cwd=self.version,
            env=self.environ,
            capture_output=True,
            text=True,
        )

    def run(self, code: str) -> str:
        """What `code` prints in a process of its own, with the models loaded."""
        setup = "import gc; gc.set_threshold(30_000); import django; django.setup(); "
        environ = {**self.environ, "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
        return subprocess.check_output(
            [sys.executable, "-c", setup + code], cwd=self.version, env=environ, text=True
        )
