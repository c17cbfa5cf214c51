"""The process that is forked. Its standard input is a socket to its parent, and it ends when that closes."""

import fcntl
import gc
import json
import os
import runpy
import socket
import sys
import threading
import traceback
from collections.abc import Callable
from typing import NamedTuple

from engine.host.forking import label
from engine.runtime import garbage

READY = b"ready"
MAX_MESSAGE = 65536  # bytes
MAX_FILES = 8  # that one fork gets


class _Program(NamedTuple):
    argv: list[str]
    files: dict[int, int]  # each received descriptor, by the number that the program expects


def main(name: str, load: Callable[[], None], idle_timeout: float | None = None) -> None:
    """Imports the modules with `load`, and then forks on request. `load` must start no thread, and open no file or shared
    memory.
    """
    label.change(sys.orig_argv[:-1], name)
    with garbage.pause_collector():
        load()
        # A fork copies each page that it writes to: by a search for garbage, or by filling the gaps that one left.
        gc.freeze()
    if threading.active_count() > 1:
        sys.exit("Can't fork chaosboard's processes: a module has already started a thread.")
    with socket.socket(fileno=os.dup(0)) as parent, open(os.devnull, encoding="utf-8") as nothing:
        os.dup2(nothing.fileno(), 0)
        parent.settimeout(idle_timeout)
        program = _serve(parent)
    if program:
        _renumber_descriptors(program.files)
        _run_module(program.argv)


def _serve(parent: socket.socket) -> _Program | None:
    """Forks for each request. Returns the program to run in the new process, and None in the server at its end."""
    parent.send(READY)
    while True:
        try:
            message, files, _flags, _address = socket.recv_fds(parent, MAX_MESSAGE, MAX_FILES)
        except TimeoutError:
            return None
        if not message:
            return None
        request = json.loads(message)
        if not (between := os.fork()):
            _detach(parent, request["argv"], request["part"])
            return _Program(request["argv"], dict(zip(request["numbers"], files, strict=True)))
        for file in files:
            os.close(file)
        if os.waitpid(between, 0)[1]:
            return None
        parent.send(READY)  # the parent has adopted the fork now


def _detach(parent: socket.socket, argv: list[str], part: str) -> None:
    """Forks again, and returns only in the child. This process sends the child's pid and exits, so that the client adopts
    the child.
    """
    try:
        label.change(argv, part)
        if child := os.fork():
            parent.send(str(child).encode())
            os._exit(0)
    except OSError:
        traceback.print_exc()
        os._exit(1)
    os.setsid()


def _renumber_descriptors(files: dict[int, int]) -> None:
    """Gives each received descriptor its expected number. All move away first, since one may have the number that another
    needs.
    """
    above = max([*files, *files.values()]) + 1
    moved = {number: fcntl.fcntl(file, fcntl.F_DUPFD, above) for number, file in files.items()}
    for file in files.values():
        os.close(file)
    for number, file in moved.items():
        os.dup2(file, number)
        os.close(file)


def _run_module(argv: list[str]) -> None:
    """Does what Python does for `python … -m MODULE …`."""
    sys.orig_argv = argv
    sys.argv = argv[argv.index("-m") + 1 :]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
