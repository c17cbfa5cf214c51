"""Orders of the board and of faults, one JSON line each. `engine.proxy` lists them."""

import json
import os
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from engine import proxy, state
from engine.errors import Refused
from engine.proxy import Answer, OpenLink, Order, marks, succession
from engine.proxy.links.link import Link
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import Loop
from engine.proxy.toxiproxy_api.proxies import PROTOCOLS
from engine.target import UDP, split_address
from engine.wire import json_line

IDLE_TIMEOUT = 10.0  # seconds without a link, a board or an order after which the proxy ends


class Orders:
    """The links of one state directory. A file keeps them, so that the next proxy opens them again.

    `files` are those of the proxy's lock and of the socket for orders; without them, another program cannot succeed it.
    """

    def __init__(
        self, folder: Path, loop: Loop, resolver: Resolver, files: tuple[int, int] | None = None
    ) -> None:
        self._folder = folder
        self._loop = loop
        self._resolver = resolver
        self._files = files
        self._links: dict[str, Link] = {}
        self._retries: dict[str, float] = state.read(folder / "retries.json") or {}  # `retry_for` by link
        self._ordered = time.monotonic()  # when the last order came

    def end_when_idle(self) -> None:
        """Exits this process once it has had no link, no dashboard and no order for IDLE_TIMEOUT."""
        if self._links or state.board_runs(self._folder):
            self._ordered = time.monotonic()
        if time.monotonic() - self._ordered > IDLE_TIMEOUT:
            print("The link proxy is exiting because it has no links left.", flush=True)
            raise SystemExit
        self._loop.after(IDLE_TIMEOUT / 4, self.end_when_idle)

    def restore(self, links: Sequence[succession.LinkState]) -> None:
        """Takes over the links of the proxy's predecessor."""
        for link_state in links:
            link = self._build_link(link_state["listen"], link_state["upstream"])
            link.restore(link_state)
            self._links[link.name] = link

    def open_again(self) -> None:
        """Opens the links that an earlier proxy has saved in the state directory."""
        for listen, upstream in (state.read(self._folder / "links.json") or {}).items():
            try:
                self._open(listen, upstream)
            except (OSError, ValueError) as error:
                print(f"{listen} could not be reopened: {error}", flush=True)

    def answer(self, received: bytearray) -> tuple[bytes, bool] | None:
        answer = json_line.answer(received, self._handle)
        return None if answer is None else (answer, True)

    def _handle(self, line: bytes) -> Answer:
        message: Any = None
        self._ordered = time.monotonic()
        try:
            message = json.loads(line)
            return self._carry_out(message)
        except Refused as error:
            return {"error": str(error)}
        except OSError as error:
            return {"error": f"Can't listen on {message.get('listen')}: {error.strerror or error}."}
        except (ValueError, KeyError, TypeError, AttributeError, RecursionError) as error:
            return {"error": f"The link proxy does not understand the command: {error!r}."}

    def _carry_out(self, message: Order) -> Answer:
        what, listen = message["do"], message.get("listen", "")
        if what == "hello":
            return {"links": self._upstreams(), "pid": os.getpid(), "version": proxy.version()}
        if what == "links":
            return {"links": [self._describe(link) for link in self._links.values()]}
        if what == "succeed":
            return self._succeed(message["command"], message["folder"])
        if what == "open":
            opened = self._open(listen, message["upstream"])
            if "retry_for" in message:
                self._retries[listen] = self._links[listen].retry_for = float(message["retry_for"])
            self._save()
            return {"marks": self._marks(listen), "opened": opened}
        if listen not in self._links:
            return {"error": f"There is no link at {listen}."}
        if what == "close":
            self._links.pop(listen).stop()
            self._save()
            return {"marks": []}
        if what == "tell_apart":
            self._tell_apart(self._links[listen], message)
            return {"marks": self._marks(listen)}
        return marks.answer(self._loop, self._links[listen], message)

    def _open(self, listen: str, upstream: str) -> bool:
        """Opens a link, or gives an open one another upstream address. Returns whether it is new."""
        link, known = self._build_link(listen, upstream), self._links.get(listen)
        if known is None:
            link.start()
            self._links[listen] = link
        elif known.protocol != link.protocol:
            raise ValueError(f"{listen} is a link of {known.protocol} already")
        else:
            known.upstream = link.upstream
        return known is None

    def _build_link(self, listen: str, upstream: str) -> Link:
        link_type = PROTOCOLS["udp" if upstream.startswith(UDP) else "tcp"]
        address = upstream.removeprefix(UDP)
        split_address(address)
        split_address(listen)
        link = link_type(listen, listen, address, self._loop, self._resolver)
        link.retry_for = self._retries.get(listen, 0.0)
        return link

    def _succeed(self, command: Sequence[str], folder: str) -> Answer:
        """Replaces this process's program by `command`, which takes over the links, as soon as this order is answered."""
        if self._files is None:
            raise Refused(
                "This link proxy was started by hand, so chaosboard won't replace it.", "Start it again."
            )
        if not self._loop.priority.usual:
            raise Refused("A fault is active on a link.", "Try again when it is rolled back.")
        lock, orders = self._files
        upstreams = self._upstreams()

        def execute() -> None:
            links: list[succession.LinkState] = [
                {**link.state(), "upstream": upstreams[name]} for name, link in self._links.items()
            ]
            try:
                succession.execute(command, folder, {"lock": lock, "orders": orders, "links": links})
            except Refused as error:
                print(error, flush=True)

        self._loop.soon(execute)
        return {}

    def _describe(self, link: Link) -> OpenLink:
        return {
            "listen": link.name,
            "upstream": self._upstreams()[link.name],
            "seconds": (time.monotonic_ns() - link.began) / 1e9,
            "connections": len(link.connections),
            "marks": self._marks(link.name),
        }

    def _tell_apart(self, link: Link, message: Order) -> None:
        link.tell_apart({name: tuple(processes) for name, processes in message["members"].items()})

    def _marks(self, listen: str) -> list[str]:
        return marks.active_marks(self._links[listen])

    def _save(self) -> None:
        state.write(self._folder / "links.json", self._upstreams())
        if self._retries:
            self._retries = {name: seconds for name, seconds in self._retries.items() if name in self._links}
            state.write(self._folder / "retries.json", self._retries)

    def _upstreams(self) -> dict[str, str]:
        """Returns each link's upstream address by its listening address, as the order `open` takes them."""
        return {
            name: (UDP if link.protocol == "udp" else "") + link.upstream
            for name, link in self._links.items()
        }
