"""Imports the board once, and starts each part as a fork: the parts share the modules' memory and import nothing twice.

Its standard input is a socket to the supervisor, see `forks.py`. It ends when that closes.
"""

import os
import sys
from importlib import import_module
from importlib.util import cache_from_source
from pathlib import Path

import django

from engine import state
from engine.host.forking import server

NAME = "fork-server"
# Modules that several parts need. Importing them must start no thread, and open no file or shared memory.
SHARED = (
    "chaosboard.urls",
    "chaosboard.tasks",
    "chaosboard.mcp.http",
    "chaosboard.serving.pages_in_threads",
    "apps.monitors.process",
    "apps.runs.tasks",
    "channels.auth",
    "django.db.models.sql.compiler",
    "uvicorn.protocols.http.auto",
    "uvicorn.protocols.websockets.auto",
    "celery.bin.beat",
    "celery.bin.worker",
    "celery.app.log",
    "celery.worker.components",
    "celery.apps.worker",
    "celery.apps.beat",
    "celery.app.amqp",
    "celery.app.control",
    "celery.backends.base",
    "celery.concurrency.prefork",
    "celery.events",
    "celery.worker.consumer",
    "engine.undo.warden",
    "kombu.transport.redis",
    "uvloop",
)
FAMILIES = tuple(
    f"engine.{name}"
    for name in (
        "checkers",
        "clients",
        "collectors",
        "drivers",
        "faults",
        "kinds",
        "managers",
        "probes",
        "workloads",
    )
)


def main() -> None:
    server.main(NAME, load)


def load() -> None:
    """Imports all modules that the parts share, before the first fork."""
    keep_bytecode()
    django.setup()
    for module in SHARED:
        import_module(module)
    import_module("chaosboard.celery").app.finalize()
    for family in FAMILIES:  # only the built-in members, because other packages may not expect a fork
        for member in import_module(family).REGISTRY.modules.values():
            import_module(member)
    if os.geteuid() == 0:
        import_module("pyroute2")  # with it, pages and each run ask the kernel which faults it has


def keep_bytecode() -> None:
    """Keeps bytecode in the state directory if the libraries have none and Python can't or may not write it there."""
    source = Path(django.__file__).with_name("shortcuts.py")
    may_write = not sys.dont_write_bytecode and os.access(source.parent, os.W_OK)
    if not (may_write or Path(cache_from_source(str(source))).exists()):
        sys.pycache_prefix, sys.dont_write_bytecode = str(state.root() / "bytecode"), False


if __name__ == "__main__":
    main()
