"""Carries the journey generator's orders to the proxies on other hosts. Only the runner has connections to these.

The two processes exchange lines of JSON over a socket pair. Times in them are this host's monotonic ns.
"""

import asyncio
import socket
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import count
from pathlib import Path

import orjson

from engine import undo
from engine.errors import EngineError, raise_from_answer, to_answer
from engine.formats.json_object import Json
from engine.runtime.clock import now_ns
from engine.runtime.crash import log_defect

MAX_LINE = 2**24  # bytes
MAX_DRIFT = 1e-4  # of two clocks, in seconds for each second
TIMES = ("began", "ended", "hit")  # of an exchange; 0 stands for none


class Clocks:
    """How far the clock of each other host is ahead of ours.

    An answer was made before it arrived, so each estimate is a lower bound, and the highest is the best.
    A call may therefore seem a little late, but never earlier than the request that caused it.
    """

    def __init__(self) -> None:
        self._leads: dict[str, tuple[int, int]] = {}  # each with the time of its estimate

    def note(self, clock: str, reading: int, arrived: int) -> None:
        lead, since = self._leads.get(clock, (reading - arrived, arrived))
        self._leads[clock] = max(reading - arrived, lead - int(MAX_DRIFT * abs(arrived - since))), arrived

    def lead(self, clock: str) -> int:
        return self._leads[clock][0]


class Relay:
    """The runner's end. It serves until the other end is closed."""

    def __init__(self, state: Path) -> None:
        self._state, self._clocks = state, Clocks()
        self._clock_of: dict[str, str] = {}  # by the id of an undo record
        self._lock = threading.Lock()

    def open(self) -> int:
        """Starts serving in a thread, and returns the descriptor of the other end, which the caller closes."""
        own, other = socket.socketpair()
        threading.Thread(target=self._serve, args=[own], name="relay", daemon=True).start()
        return other.detach()

    def _serve(self, own: socket.socket) -> None:
        def reply(message: Json) -> None:
            try:
                answer: Json = {"exchanges": self._carry_order(message["record"], message["order"])}
            except Exception as error:  # the generator would wait in vain
                answer = dict(
                    to_answer(
                        error
                        if isinstance(error, EngineError)
                        else EngineError(log_defect("The relay of calls", error))
                    )
                )
            with self._lock, suppress(OSError):
                own.sendall(orjson.dumps({"n": message["n"], **answer}) + b"\n")

        with (
            own,
            own.makefile("rb") as lines,
            ThreadPoolExecutor(undo.MAX_PARALLEL) as pool,
            suppress(OSError),
        ):
            for line in lines:
                pool.submit(reply, orjson.loads(line))

    def _carry_order(self, id: str, order: Json) -> list[Json]:
        """Sends an order to the host of an undo record, and returns its calls with times on this host's clock."""
        if not (record := undo.record_of(self._state, id)):
            return []
        if "since" in order:
            if id not in self._clock_of:
                self._carry_order(id, {})
            order = {**order, "since": order["since"] + self._clocks.lead(self._clock_of[id])}
        answer = undo.parts(record)[1].ask({"do": "trace", "id": id, "order": order})
        with self._lock:
            self._clocks.note(answer["clock"], answer["now"], now_ns())
            self._clock_of[id] = answer["clock"]
        lead = self._clocks.lead(answer["clock"])
        estimate = {"clock": answer["clock"], "lead": lead}
        return [each | _shift_times_back(each, lead) | estimate for each in answer["exchanges"]]


def align_clocks(exchanges: Sequence[Json]) -> None:
    """Gives the calls of one host the same estimate of its clock, which keeps their order.

    The estimate improves with each answer, so two answers may have been corrected by different leads.
    """
    remote = [each for each in exchanges if "clock" in each]
    best = {each["clock"]: each["lead"] for each in sorted(remote, key=lambda each: each["lead"])}
    for each in remote:
        lead = best[each["clock"]]
        each.update(_shift_times_back(each, lead - each["lead"]), lead=lead)


def _shift_times_back(exchange: Json, by: int) -> Json:
    return {key: exchange[key] - by for key in TIMES if exchange[key]}


class RelayClient:
    """The journey generator's end."""

    def __init__(self, fd: int) -> None:
        self._connected = asyncio.ensure_future(
            asyncio.open_unix_connection(sock=socket.socket(fileno=fd), limit=MAX_LINE)
        )
        self._numbers = count()
        self._waiting: dict[int, asyncio.Future[Json]] = {}
        self._reading = asyncio.create_task(self._read())

    async def ask(self, record: str, order: Json) -> list[Json]:
        """Returns the exchanges that the order asks for. Raises the EngineError of the other host."""
        _, writer = await self._connected
        self._waiting[number := next(self._numbers)] = waiting = asyncio.get_running_loop().create_future()
        writer.write(orjson.dumps({"n": number, "record": record, "order": order}) + b"\n")
        raise_from_answer(answer := await waiting)
        return list(answer["exchanges"])

    async def _read(self) -> None:
        reader, _ = await self._connected
        async for line in reader:
            answer = orjson.loads(line)
            if not (waiting := self._waiting.pop(answer["n"])).cancelled():
                waiting.set_result(answer)
