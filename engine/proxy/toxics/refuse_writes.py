from typing import ClassVar

from engine import stores
from engine.proxy.links import chain
from engine.proxy.links.flow import Flow
from engine.proxy.read_only import Session
from engine.proxy.toxics import MS, Attributes, Stage, Toxic
from engine.proxy.trust import UNREAD

_REMEDY = "Give the store a login, so that the fault read-only can be used"
KEPT_AFTER = 3  # refusals on one connection


class RefuseWrites(Stage):
    """Resets the open connections. Those of the next `lasts` milliseconds refuse writes for as long as they are open.

    They are reset when the toxic is removed.
    """

    attributes: ClassVar[Attributes] = {"lasts": 3000}
    protocols: ClassVar[tuple[str, ...]] = ("tcp",)
    streams: ClassVar[tuple[str, ...]] = ("upstream",)
    unit: ClassVar[str] = "request"
    flow: Flow
    _back: "_Back | None" = None
    _session: Session | None = None
    _greeting = b""  # what the server has sent before the client spoke
    _counted = 0

    def start(self, before: Stage | None) -> None:
        connection, hits = self.flow.connection, self.toxic.hits
        hits.figures.setdefault("kept", 0)
        if connection.began < hits.since:
            self.flow.loop.soon(connection.abort)
        elif self._is_early(connection.began):
            down = connection.flows()[1]
            assert isinstance(down, Flow)
            self._back = _Back(down, self)
            chain.insert(down, self._back)

    def _is_early(self, moment: int) -> bool:
        return bool(moment < self.toxic.hits.since + self.toxic.attributes["lasts"] * MS)

    def take(self, data: bytes) -> None:
        if self._back is None:
            return self.next.take(data)
        self._session = self._session or _start_session(data, self._greeting)
        passed = self._session.sent(data)
        if self._session.asks_role and not self._is_early(self.flow.loop.now):
            return self.flow.connection.abort()  # the true answer would make the client close it
        self._count(self._session)
        return self.next.take(passed) if passed else None

    def answered(self, data: bytes) -> bytes:
        """Passes data from the dependency through the session, and returns what the caller is to get."""
        if self._session:
            data = self._session.answered(data)
            self._count(self._session)
        else:
            self._greeting = self._greeting or data
        return data

    def _count(self, session: Session) -> None:
        hits = self.toxic.hits
        hits.count += session.refused - self._counted
        hits.figures["kept"] += self._counted < KEPT_AFTER <= session.refused
        self._counted = session.refused
        if session.why_unread:
            remedy = (
                _REMEDY if session.has_setting else "Test against an address that speaks plain Redis or SQL"
            )
            hits.obstacle = f"{UNREAD} the calls: {session.why_unread}. {remedy}"

    def release(self) -> None:
        if self._back and not (self._session and self._session.why_unread and not self._session.refused):
            self.flow.loop.soon(self.flow.connection.abort)
        self.stop()

    def stop(self) -> None:
        if self._back:
            self.toxic.hits.figures["kept"] -= self._counted >= KEPT_AFTER
            self._back.stop()
            self._back = None


class _Back(Stage):
    fixed: ClassVar[bool] = True

    def __init__(self, flow: Flow, refusing: RefuseWrites) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self._refusing: RefuseWrites | None = refusing

    def take(self, data: bytes) -> None:
        if shown := self._refusing.answered(data) if self._refusing else data:
            self.next.take(shown)

    def stop(self) -> None:
        self._refusing = None


def _start_session(data: bytes, greeting: bytes) -> Session:
    """Chooses the protocol by the first bytes of the client, and by what the server has sent before them."""
    sessions = (store.start_session(data, greeting) for store in stores.load_parts("refused_writes"))
    return next(filter(None, sessions), Session())
