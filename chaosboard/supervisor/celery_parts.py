"""python -m chaosboard.supervisor.celery_parts worker|beat [OPTIONS]

Runs that command of Celery without its other commands, which load an interactive shell.
"""

import logging.config
import os
import sys

from celery import Celery
from celery.bin.base import CLIContext
from celery.bin.beat import beat
from celery.bin.worker import worker
from django.conf import settings

from chaosboard.celery import app


def main() -> None:
    name, *options = sys.argv[1:]
    # The checks have passed when the database was prepared; they load every page, which takes each process a second.
    os.environ["CELERY_SKIP_CHECKS"] = "true"
    command, application = (beat, _make_scheduler()) if name == "beat" else (worker, app)
    command.main(options, obj=CLIContext(application, no_color=False, workdir=None))


def _make_scheduler() -> Celery:
    """Returns a Celery app for beat that loads no tasks and no Django apps, since it sends tasks by name."""
    logging.config.dictConfig(settings.LOGGING)
    scheduler = Celery(app.main, fixups=[], config_source=settings, namespace="CELERY")
    scheduler.loader.default_modules = ()
    return scheduler


if __name__ == "__main__":
    main()
