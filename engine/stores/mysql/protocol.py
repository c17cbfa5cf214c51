"""A connection to MySQL or MariaDB by asyncmy, which never connects or sends again by itself."""

import ssl
from functools import cache
from typing import Any, NamedTuple, Self

from engine.wire import NO_TLS, WANTS_PASSWORD, WANTS_TLS, WRONG_PASSWORD, Lost, Options, reason
from engine.wire.errors import handshakes

ACCESS_DENIED, INSECURE_TRANSPORT = 1045, (3159,)
# Refusals that another account mends: no access to the database (1044) or from this host (1130), a plug-in that does
# not fit (1251, 1524, 1698), an expired password (1820, 1862), and a locked or blocked account (the others).
LOGIN_REFUSED = (1044, 1130, 1251, 1524, 1698, 1820, 1862, 3118, 3955, 4150, 4151)
CLIENT_ERRORS = range(2000, 3000)  # the client's own: the connection
Rows = list[tuple[Any, ...]]


class ServerError(Exception):
    """The server answered with an error."""

    def __init__(self, message: str, code: int) -> None:
        super().__init__(message)
        self.code = code


class Reply(NamedTuple):
    rows: Rows
    columns: tuple[str, ...]
    changed: int  # rows
    insert_id: int  # an AUTO_INCREMENT value, or the argument of LAST_INSERT_ID(); 0 for neither


class Mysql:
    """One connection. Its methods raise ServerError or Lost."""

    def __init__(self, connection: Any) -> None:
        self._connection = connection

    @classmethod
    async def connect(cls, options: Options) -> Self:
        """Opens a connection. Raises ServerError for a refused login, and Lost for other failures."""
        import asyncmy  # not above: it is an extra

        address = options["host"], options["port"]
        await handshakes.wait_for_room(address)
        try:
            connection: Any = asyncmy.Connection(**options)  # type: ignore[no-untyped-call]
            await handshakes.complete(address, connection.connect(), lambda: connection._transport)
            return cls(connection)
        except (asyncmy.errors.Error, OSError, EOFError, RuntimeError) as error:
            raise _translate_error(error) from None

    async def execute(self, query: str, *values: Any) -> Reply:
        import asyncmy

        try:
            async with self._connection.cursor(_quiet_cursor()) as cursor:
                changed = await cursor.execute(query, values or None)
                columns = tuple(column[0] for column in cursor.description or ())
                rows = list(await cursor.fetchall()) if columns else []
                return Reply(rows, columns, int(changed), cursor.lastrowid or 0)
        except (asyncmy.errors.Error, OSError, EOFError, RuntimeError) as error:
            raise _translate_error(error) from None

    async def ask(self, query: str, *values: Any) -> Rows:
        return (await self.execute(query, *values)).rows

    @property
    def is_open(self) -> bool:
        """Whether the connection is usable, by the same check that asyncmy's pool makes."""
        return not self._connection._stream_broken

    @property
    def in_transaction(self) -> bool:
        return bool(self._connection.get_transaction_status())

    def close(self) -> None:
        """Closes the connection. A pending call raises Lost, and the server rolls its transaction back."""
        self._connection.close()


@cache
def _quiet_cursor() -> type:
    """Returns a cursor class that skips asyncmy's extra round trip for each statement's warnings."""
    from asyncmy.cursors import Cursor

    async def ignore(cursor: object, connection: object) -> None:
        pass

    return type("QuietCursor", (Cursor,), {"_show_warnings": ignore})


def _translate_error(error: Exception) -> ServerError | Lost:
    code = error.args[0] if error.args and not isinstance(error, OSError) else None
    if isinstance(code, int) and code >= 1000 and code not in CLIENT_ERRORS:
        return ServerError(describe_error(error), code)
    return Lost(describe_error(error))


def describe_error(error: BaseException) -> str:
    """Returns advice for a known login or TLS error, or else the error's first line."""
    code, text = (error.args[0] if error.args else 0), str(error.args[-1] if error.args else "")
    if code == ACCESS_DENIED:
        return (WANTS_PASSWORD if "using password: NO" in text else WRONG_PASSWORD).quoting(text)
    if code in LOGIN_REFUSED:
        return WRONG_PASSWORD.quoting(text)
    if code in INSECURE_TRANSPORT or "insecure transport" in text:
        return WANTS_TLS.quoting(text)
    if "doesn't support SSL" in text:
        return NO_TLS
    cause = error.__cause__ or error.__context__
    if isinstance(cause, ssl.SSLError | OSError):
        return reason(cause)
    if isinstance(error, ssl.SSLError | OSError):
        return reason(error)
    return (text.strip().splitlines() or ["the connection was lost"])[0]
