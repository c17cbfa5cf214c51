"""Opens the sessions of the test clients: half of them keep their connection, and the others connect anew."""

import asyncio
import itertools
import time
from collections.abc import Callable, Sequence
from typing import TypedDict

from engine.clients import Dataset, Session, Unknown
from engine.clients.application import Access, ConnectsFirst, access_to
from engine.records.calls import Answer, Call
from engine.target import Target

RECONNECT_INTERVAL = 1.0  # seconds


class ConnectionState(TypedDict, total=False):
    """How the test clients connected, in dataset.json. See `engine.judge.result_parts.clients_result`."""

    words: str
    note: str
    url: str
    advice_for_kept: str
    advice_for_new: str
    advice_for_url: str
    limits_waiting: bool
    url_lost: int


class ApplicationClients:
    """The library and the route of one run's test clients."""

    def __init__(self, dataset: Dataset, coordinators: Sequence[Target]) -> None:
        self._dataset = dataset
        self._coordinators = coordinators
        self._access: Access | None = None
        self._replaced = ""  # why chaosboard's own client took the place of the library
        self._numbers = itertools.count()

    @property
    def access(self) -> Access:
        assert self._access
        return self._access

    async def choose(self, service: Target) -> None:
        """Chooses the library and the route to the service. It must be called before the first session."""
        self._access = await access_to(service, self._coordinators)

    def follow(self, service: Target) -> None:
        """Lets new sessions use the nodes' new addresses."""
        if self._access:
            moved = self._access.at_new_addresses(service)
            self._access = moved.with_own_client() if self._replaced else moved

    def use_own_client(self, error: str) -> bool:
        """Replaces a library that can't write with chaosboard's own client. Returns False if that is in use already.

        A library fails, for example, if this host can't reach the addresses that the nodes announce.
        """
        own = self.access.with_own_client()
        if own.words == self.access.words:
            return False
        self._replaced = f"The test could not use {self.access.words}: {error.rstrip('.')}."
        self._access = own
        return True

    def kept(self) -> Session:
        """Returns a session that keeps its connection, as a pool does."""
        return self.access.library.session(self._dataset, self.access.route, next(self._numbers))

    def reconnecting_session(self, timeout: float) -> Session:
        """Returns a session that connects anew about once a second."""
        return _Reconnecting(self.kept, timeout)

    def on_url(self) -> Session | None:
        """Returns a kept connection to the application's URL if the other test clients can't use that URL."""
        url = self.access.url
        return self.access.library.session(self._dataset, url, next(self._numbers)) if url else None

    def state(self) -> ConnectionState:
        access, library = self.access, self.access.library
        return {
            "words": access.words,
            "note": self._replaced or access.note,
            "url": access.url_hosts,
            "limits_waiting": access.limits_waiting,
            "advice_for_kept": library.advice_for_kept(access.route),
            "advice_for_new": library.advice_for_new(access.route),
            "advice_for_url": library.advice_for_url() if access.url else "",
        }


class WithoutTimeout(Session):
    """Lets each call wait without a limit, until the run ends."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self._limit: asyncio.Timeout | None = None  # of the open call

    def give_up_after(self, seconds: float) -> None:
        if self._limit:
            self._limit.reschedule(asyncio.get_running_loop().time() + seconds)

    async def call(self, call: Call) -> Answer:
        try:
            async with asyncio.timeout(None) as self._limit:
                return await self._session.call(call)
        except TimeoutError:
            raise Unknown("no answer until the run ended") from None
        finally:
            self.asked, self._limit = self._session.asked, None

    async def close(self) -> None:
        await self._session.close()


class _Reconnecting(Session):
    """Replaces its session a second after its first answer. A session without an answer lasts a second in all.

    Only the first call of a session may take longer than `timeout`, since that one connects.
    Where connecting is a step of its own, only that step may. Else a node that freezes during the first write would
    hold the client until the fault ends.
    """

    def __init__(self, open_session: Callable[[], Session], timeout: float) -> None:
        self._open, self._timeout = open_session, timeout
        self._session: Session | None = None
        self._since = 0.0  # monotonic seconds
        self._closing: set[asyncio.Task[None]] = set()

    async def call(self, call: Call) -> Answer:
        is_new = False
        if self._session is None or time.monotonic() - self._since >= RECONNECT_INTERVAL:
            self._discard()
            self._session, self._since, is_new = self._open(), time.monotonic(), True
        limit = None if is_new else self._timeout
        try:
            if is_new and isinstance(self._session, ConnectsFirst):
                await self._session.establish()
                limit = self._timeout
            async with asyncio.timeout(limit):
                answer = await self._session.call(call)
        except TimeoutError:
            raise Unknown(f"no answer within {self._timeout:g} s") from None
        finally:
            self.asked = self._session.asked
        self._since = time.monotonic() if is_new else self._since
        return answer

    def _discard(self) -> None:
        """Closes the session in the background, so that a silent node does not delay the next connection."""
        if self._session:
            closing = asyncio.create_task(self._session.close())
            self._closing.add(closing)
            closing.add_done_callback(self._closing.discard)
            self._session = None

    async def close(self) -> None:
        self._discard()
        await asyncio.gather(*self._closing, return_exceptions=True)
