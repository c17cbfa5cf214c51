"""Imports the board once, and starts each part as a fork: the parts share the modules' memory and import nothing twice.

Its standard input is a socket to the supervisor, see `forks.py`. It ends when that closes.
"""

import gc
import json
import os
import pkgutil
import runpy
import socket
import sys
import threading
import traceback
from importlib import import_module
from importlib.util import cache_from_source
from pathlib import Path

import django

from chaosboard.supervisor import label
from engine import garbage, state

NAME = "fork-server"
READY = b"ready"
MAX_MESSAGE = 65536  # bytes
# Modules that several parts need. Importing them must start no thread, and open no file or shared memory.
SHARED = (
    "chaosboard.urls",
    "celery.bin.celery",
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
    for name in ("checkers", "clients", "collectors", "drivers", "faults", "kinds", "probes", "workloads")
)


def main() -> None:
    label.change(sys.orig_argv[:-1], NAME)
    with garbage.paused():
        load()
        # A part copies each page that it writes to: by a search for garbage, or by filling the gaps that one left.
        gc.freeze()
    if threading.active_count() > 1:
        sys.exit("Can't fork chaosboard's processes: a module has already started a thread.")
    with socket.socket(fileno=os.dup(0)) as supervisor, open(os.devnull, encoding="utf-8") as nothing:
        os.dup2(nothing.fileno(), 0)
        argv = _serve(supervisor)
    if argv:
        _run(argv)


def load() -> None:
    keep_bytecode()
    django.setup()
    for module in SHARED:
        import_module(module)
    for family in map(
        import_module, FAMILIES
    ):  # not by their registries: other packages may not expect a fork
        for member in pkgutil.iter_modules(family.__path__, f"{family.__name__}."):
            if not member.name.rpartition(".")[2].startswith("_"):
                import_module(member.name)
    if os.geteuid() == 0:
        import_module("pyroute2")  # with it, pages and each run ask the kernel which faults it has


def keep_bytecode() -> None:
    """Keeps bytecode in the state directory if the libraries have none and Python can't or may not write it there."""
    source = Path(django.__file__).with_name("shortcuts.py")
    may_write = not sys.dont_write_bytecode and os.access(source.parent, os.W_OK)
    if not (may_write or Path(cache_from_source(str(source))).exists()):
        sys.pycache_prefix, sys.dont_write_bytecode = str(state.root() / "bytecode"), False


def _serve(supervisor: socket.socket) -> list[str] | None:
    """Returns the command line of a part in its new process, and None in this one when the supervisor has gone."""
    supervisor.send(READY)
    while True:
        message, outputs, _flags, _address = socket.recv_fds(supervisor, MAX_MESSAGE, 2)
        if not message:
            return None
        request = json.loads(message)
        if not (between := os.fork()):
            _detach(supervisor, request["argv"], request["part"], outputs)
            return list(request["argv"])
        for output in outputs:
            os.close(output)
        if os.waitpid(between, 0)[1]:
            return None
        supervisor.send(READY)  # the part is the supervisor's child now


def _detach(supervisor: socket.socket, argv: list[str], part: str, outputs: list[int]) -> None:
    """Returns in a child of this process. This one sends the child's pid and ends, so that the supervisor adopts it."""
    try:
        label.change(argv, part)
        if child := os.fork():
            supervisor.send(str(child).encode())
            os._exit(0)
    except OSError:
        traceback.print_exc()
        os._exit(1)
    os.setsid()
    for number, output in enumerate(outputs, 1):
        os.dup2(output, number)
        os.close(output)


def _run(argv: list[str]) -> None:
    """Does what Python does for `python … -m MODULE …`."""
    sys.orig_argv = argv
    sys.argv = argv[argv.index("-m") + 1 :]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)


if __name__ == "__main__":
    main()
