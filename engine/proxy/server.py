"""The process of the link proxy."""

import argparse
import contextlib
import gc
import os
import socket
from pathlib import Path

from engine import proxy, state
from engine.errors import Refused
from engine.proxy import file_limit, succession
from engine.proxy.links.listening import listen_at, listen_on, name_of
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import Loop
from engine.proxy.orders import Orders
from engine.proxy.toxiproxy_api.api import Api
from engine.proxy.toxiproxy_api.proxies import Proxies
from engine.proxy.toxiproxy_api.responder import Responder

DEFAULT_API = "127.0.0.1:8474"  # as of Toxiproxy
NO_API = "none"


def main(folder: Path, api: str | None = None, *, stay: bool = False) -> None:
    """Serves the state directory `folder` until the process ends.

    The HTTP API listens on `api`, or by default on DEFAULT_API if that is free. If another proxy serves `folder`,
    this one returns, or with `stay` waits to take over. Raises Refused if it cannot listen on `api`.
    """
    lock = state.lock(folder / "proxy.lock", "link proxy", wait=stay)
    if isinstance(lock, str):
        print("A link proxy is already running for this state directory.")
        return
    with lock, contextlib.suppress(KeyboardInterrupt):
        loop = Loop()
        resolver = Resolver(loop)
        _serve_api(loop, Api(Proxies(loop, resolver)), api)
        _prepare()
        orders = Orders(folder, loop, resolver)
        orders.open_again()
        _run(loop, orders, listen_at(proxy.path(folder)))


def keep_links(folder: Path, inherited: int | None = None) -> None:
    """Serves `folder` without the HTTP API, as long as there is a link or a board.

    `inherited` is the file in which another program of the proxy has left its links; see `succession`.
    """
    before = succession.read(inherited) if inherited is not None else None
    lock = os.fdopen(before["lock"], "r+") if before else state.lock(folder / "proxy.lock", "link proxy")
    if isinstance(lock, str):
        print("A link proxy is already running for this state directory.")
        return
    with lock:
        loop = Loop()
        _prepare()
        listener = (
            succession.socket_from_descriptor(before["orders"]) if before else listen_at(proxy.path(folder))
        )
        orders = Orders(folder, loop, Resolver(loop), (lock.fileno(), listener.fileno()))
        if before:
            orders.restore(before["links"])
        else:
            orders.open_again()
        orders.end_when_idle()
        _run(loop, orders, listener)


def _run(loop: Loop, orders: Orders, listener: socket.socket) -> None:
    proxy.version()  # of the program that runs, not of the one that is installed later
    Responder(loop, listener, orders.answer)
    print("The link proxy is up.", flush=True)
    loop.run()


def _serve_api(loop: Loop, api: Api, address: str | None) -> None:
    if address == NO_API:
        return
    try:
        listener = listen_on(address or DEFAULT_API)
    except (OSError, ValueError) as error:
        why = error.strerror if isinstance(error, OSError) else error
        if address:
            raise Refused(
                f"The HTTP API cannot listen on {address}: {why}.", "Choose another --api."
            ) from None
        print(f"The HTTP API is not served: {DEFAULT_API}: {why}.", flush=True)
        return
    Responder(loop, listener, api.answer)
    print(f"The HTTP API is at http://{name_of(listener)}.", flush=True)


def _prepare() -> None:
    """Allows many open files, and turns off the garbage collector, whose pauses would delay the traffic."""
    file_limit.raise_limit()
    gc.collect()
    gc.disable()  # closed connections leave no reference cycles


if __name__ == "__main__":
    parser = argparse.ArgumentParser(
        description="Runs the link proxy for a state directory, without the HTTP API."
    )
    parser.add_argument("--state", type=Path, required=True)
    parser.add_argument("--succeed", type=int, metavar="FILE", help="go on with the links of another program")
    arguments = parser.parse_args()
    keep_links(arguments.state.absolute(), arguments.succeed)
