"""What the process does with its orders: those of `engine.proxy.in_container`, and `hello`."""

import contextlib
import socket
import time
from functools import partial

from engine.errors import EngineError
from engine.host.namespaces import enter_network
from engine.host.network import segments
from engine.proxy import Answer, Order, file_limit, in_container, marks
from engine.proxy.links.connection import Connection
from engine.proxy.links.link import Link
from engine.proxy.links.upstream import Resolver
from engine.proxy.loop import Loop, Timer
from engine.proxy.metering.meter import Meter
from engine.proxy.outgoing.addresses import Addresses
from engine.proxy.outgoing.caller import Caller
from engine.proxy.outgoing.calls import Call
from engine.proxy.outgoing.packets import Disturbance, needs_proxy
from engine.proxy.outgoing.tap import Tap
from engine.runtime.clock import NS
from engine.target import split_address

_ORIGINAL_DST = 80  # SO_ORIGINAL_DST, of IPv4 and of IPv6


class _Link(Link):
    """Forwards each connection to the address that the caller asked for."""

    def _connect(self, connection: Connection) -> None:
        try:
            host, port = _original_destination(connection.client)
        except OSError:  # it has ended
            host, port = "", 0
        if port in (0, split_address(self.listen)[1]):  # not redirected
            connection.abort()
            return
        self.upstream = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        super()._connect(connection)


def _original_destination(client: socket.socket) -> tuple[str, int]:
    if len(segments.pack_address(client.getsockname()[0]) or b"") == 4:
        name, address = client.getsockopt(socket.IPPROTO_IP, _ORIGINAL_DST, 16), slice(4, 8)
    else:
        name, address = client.getsockopt(socket.IPPROTO_IPV6, _ORIGINAL_DST, 28), slice(8, 24)
    return segments.text_of(name[address]), int.from_bytes(name[2:4], "big")


class Work:
    """Carries out the orders on a node's outgoing calls. With `proxied`, new calls pass a link, and open ones are reset
    at the start.
    """

    def __init__(self, mark: str, caller: Caller, to: Addresses, *, proxied: bool, serves: str) -> None:
        file_limit.raise_limit()
        self.loop = Loop()
        self.tap: Tap | None = None
        self._mark, self._caller, self._to, self._serves = mark, caller, to, serves
        self._link = _Link(mark, ":0", "", self.loop, Resolver(self.loop)) if proxied else None
        self._meter = Meter()
        self._active: dict[str, Disturbance] = {}  # on packets, by mark
        self._ends: dict[str, Timer] = {}  # of these

    def enter(self, place: str) -> None:
        """Moves the work into the network namespace at `place`, with the disturbances that are active."""
        self.stop()
        enter_network(place)
        if self._link:
            in_container.announce_link(self._mark)
            self._link.listen = ":0"
            self._link.start()
        self.tap = Tap(
            self.loop,
            self._mark,
            caller=self._caller,
            to=self._to,
            meter=self._meter,
            active=self._active,
            proxy_port=split_address(self._link.listen)[1] if self._link else 0,
            opened=self._on_new_call,
        )
        self._update()

    def adopt(self, *, reset: bool = False) -> None:
        """Starts following the node's open calls. With `reset`, it resets them, so that they reconnect through the link."""
        for call in self.tap.adopt() if self.tap else ():
            if reset and self._link:
                self._reset_call(call)

    @property
    def resets(self) -> list[Call]:
        """The calls whose reset is under way."""
        return [call for call in self.tap.packets.doomed if not call.closed] if self.tap else []

    def _reset_call(self, call: Call) -> None:
        if self.tap:
            self.tap.queue_all(wanted=True)
            self.tap.packets.doom(call)

    def _on_new_call(self, call: Call) -> None:
        for mark, disturbance in self._active.items():
            self._plan_reset(mark, disturbance, call)

    def _plan_reset(self, mark: str, disturbance: Disturbance, call: Call) -> None:
        def reset() -> None:
            if self._active.get(mark) is disturbance and not call.closed:
                disturbance.hits += 1
                self._reset_call(call)

        if after := disturbance.how.get("reset"):
            self.loop.at(max(call.began, disturbance.began) + int(after * NS), reset)
        elif after is not None:
            reset()

    def _break_open_calls(self, tap: Tap, mark: str, disturbance: Disturbance) -> None:
        for call in tap.established():
            disturbance.hits += disturbance.unit == "connection"
            if "half_open" in disturbance.how:
                self._meter.silences.append(tap.half_open.add(mark, call))
            else:
                self._reset_call(call)

    def answer(self, order: Order) -> Answer:
        if "trace" in order and self._link:
            return marks.trace(self._link, order)
        if order["do"] == "close":
            self.stop()
        elif order["do"] == "hello":
            return {"serves": self._serves if self.tap else "", "proxied": self._link is not None}
        elif order["do"] == "disturb":
            self._disturb(order)
        elif order["do"] == "clear":
            self._clear(order["mark"])
        on_link = marks.answer(self.loop, self._link, {"do": "read", "count": True}) if self._link else {}
        hits = {mark: (d.hits, d.unit) for mark, d in self._active.items()} | on_link.get("hits", {})
        answer: Answer = {"marks": list(hits), "hits": hits, "obstacles": on_link.get("obstacles", {})}
        lookups = {
            mark: {"lookups": d.lookups} for mark, d in self._active.items() if "until_lookup" in d.how
        }
        answer["figures"] = lookups | on_link.get("figures", {})
        if order.get("calls"):
            answer["calls"] = self._meter.reading(self.loop.now)
        return answer

    def _disturb(self, order: Order) -> None:
        """Starts a disturbance, on packets or on the link. A second order with the same mark only moves its end."""
        mark, how = order["mark"], order["how"]
        if self._caller.pids and self._to.add(order.get("to", ()), self._caller.pids[0]) and self.tap:
            self.tap.aim()
            self.adopt()
        if self._link and needs_proxy(how):
            marks.disturb(self.loop, self._link, order)
            return
        if mark in self._active:
            self._ends[mark].cancel()
        else:
            self._active[mark] = disturbance = Disturbance(how, self.loop.now)
            self._update()
            for call in list(self.tap.calls.all.values()) if self.tap else ():
                self._plan_reset(mark, disturbance, call)
            if self.tap and how.keys() & {"half_open", "disconnect"}:
                self._break_open_calls(self.tap, mark, disturbance)
        self._ends[mark] = self.loop.after(order["until"] - time.time(), partial(self._clear, mark))

    def _clear(self, mark: str) -> None:
        if self._link:
            marks.clear(self._link, mark)
        if self._active.pop(mark, None):
            self._ends.pop(mark).cancel()
            if self.tap and not self._active:
                self.tap.packets.doomed.clear()
            if self.tap:
                self.tap.release()
            self._update()

    def _update(self) -> None:
        self.loop.priority.update(self, self.tap is not None)  # each new connection waits for this process
        if self.tap:
            self.tap.queue_all(wanted=bool(self._active or self.resets))
            self.tap.fail_lookups(
                [d for d in self._active.values() if d.how.keys() & {"fail_lookups", "until_lookup"}]
            )

    def renew(self) -> None:
        if self.tap:
            self.tap.renew()
            for call in self.resets:  # the kernel answers only some stray packets
                self.tap.packets.doom(call)
            self._update()

    def stop(self) -> None:
        """Closes the link's connections while the kernel still translates their packets, so that the caller notices."""
        tap, self.tap = self.tap, None
        if tap:
            with contextlib.suppress(EngineError):  # the table is gone
                tap.queue_all(wanted=False)
        if self._link:
            self._link.stop()
        if tap:
            tap.close()
