"""Finds the calls on a connection, from its bytes alone and from any point on.

A call is a request of HTTP/1, a command of Redis, or else a turn: what the caller sends until the other side speaks.
TLS handshakes, and the logins and farewells of Redis, PostgreSQL and MySQL, are no calls.
"""

import re

from engine.proxy import http1
from engine.proxy.http1 import Head
from engine.proxy.metering.tls import Records

TURN = Head("", "")  # a call whose content is not known
COMMAND = Head("", "", "command")
BLOCKING = Head("", "", "blocking command")  # a command that waits on purpose
MAX_GAP = 100_000_000  # ns between two pieces of one turn

_INTERIM = re.compile(rb"(?:HTTP/1\.1 10[0234][^\n]*\n(?:[^\r\n]+\r\n)*\r\n)+\Z")
_COMMAND = re.compile(rb"\*(\d{1,7})\r\n\$\d{1,3}\r\n([A-Za-z_.]+)\r\n")
_ARGUMENT = re.compile(rb"\$(\d{1,10})\r\n")
_MAX_COMMAND_START = 64  # bytes
_REDIS_SETUP = frozenset((b"AUTH", b"CLIENT", b"HELLO", b"QUIT", b"READONLY", b"SELECT"))
_REDIS_BLOCKING = re.compile(rb"B[LRZ]M?(POP|MOVE)|XREAD|WAIT|[PS]?SUBSCRIBE", re.IGNORECASE)
_POSTGRES_START = re.compile(rb"\0\0..(?:\0\x03\0.|\x04\xd2\x16.)", re.DOTALL)  # also of TLS, or to cancel
_FAREWELLS = (b"X\0\0\0\x04", b"\x01\0\0\0\x01")  # of PostgreSQL and MySQL
_MYSQL_TLS_REQUEST = 36  # bytes, which the handshake follows without a turn
_POSTGRES_TLS_REQUEST = b"\0\0\0\x08\x04\xd2\x16\x2f"
_POSTGRES_LOGIN_TURNS = 3  # with SCRAM
_POSTGRES_WELCOME = 200  # bytes: its settings, which end a login, are longer, and its challenges are shorter
_MYSQL_SCRAMBLES = (46, 53, 58, 65)  # bytes of the answer to another login method, in TLS 1.3 or 1.2


class Calls:
    def __init__(self) -> None:
        self.tls: Records | None = None
        self._reader: http1.Requests | _Commands | None = None
        self._spoke: int | None = None  # when the caller last sent in its turn; None: it is not its turn
        self._counted = False  # this turn is a call already
        self._login: _Login | None = None

    @property
    def logs_in(self) -> bool:
        """Whether a login inside TLS is under way."""
        return self._login is not None

    @property
    def is_known(self) -> bool:
        """Returns whether the connection's protocol was recognized as HTTP/1, Redis or TLS."""
        return self._reader is not None or self.tls is not None

    def sent(self, data: bytes, now: int) -> list[Head]:
        """Reads data from the caller, and returns the calls that begin in it. `now` is in nanoseconds."""
        if self._spoke is None or now - self._spoke > MAX_GAP:
            self._counted = False
        self._spoke = now
        if not self.is_known and not self._counted:
            self._recognize_protocol(data)
        if self._reader is not None:
            return self._read(self._reader, data)
        is_call = self.tls.sent(data) if self.tls else not _is_setup(data)
        if is_call and self._login:
            if self.tls and self._login.includes(data):
                return []
            self._login = None
        if self._counted or not is_call:
            return []
        self._counted = True
        return [TURN]

    def received(self, data: bytes) -> bool:
        """Reads data from the server, and returns whether it may be an answer. `100 Continue` and a TLS handshake are
        not.
        """
        if isinstance(self._reader, http1.Requests) and _INTERIM.match(data):
            return False
        self._spoke = None
        is_answer = self.tls.received() if self.tls else True
        if is_answer and self._login and self._login.ends_with(data):
            self._login = None
        return is_answer

    def _recognize_protocol(self, data: bytes) -> None:
        if data == _POSTGRES_TLS_REQUEST or data.startswith(b"\x20\0\0\x01"):
            self._login = _Login(postgres=data == _POSTGRES_TLS_REQUEST)
        if http1.begins(data):
            self._reader = http1.Requests()
        elif _COMMAND.match(data):
            self._reader = _Commands()
        elif Records.begin(data):
            self.tls = Records()
        elif Records.begin(data[_MYSQL_TLS_REQUEST:]) and data.startswith(b"\x20\0\0\x01"):
            self.tls = Records(_MYSQL_TLS_REQUEST)

    def _read(self, reader: "http1.Requests | _Commands", data: bytes) -> list[Head]:
        if isinstance(reader, _Commands):
            heads = reader.read(data)
        else:
            heads = [head for head, _ in reader.cut(data) if head and head.method != "CONNECT"]
        if reader.lost:
            self._reader, self._counted = None, True
        return heads


def _is_setup(data: bytes) -> bool:
    """Returns whether a client's data belongs to a login or a logout of PostgreSQL or MySQL."""
    size = len(data)
    if int.from_bytes(data[:4], "big") == size:
        return bool(_POSTGRES_START.match(data))
    if data[:1] == b"p" and int.from_bytes(data[1:5], "big") == size - 1:
        return True
    is_mysql_login = size > 4 and int.from_bytes(data[:3], "little") == size - 4 and data[3] > 0
    return is_mysql_login or data in _FAREWELLS


class _Login:
    """A login of PostgreSQL or MySQL inside TLS, known by the number and the sizes of its turns."""

    def __init__(self, *, postgres: bool) -> None:
        self._postgres = postgres
        self._turns = 0

    def includes(self, sent: bytes) -> bool:
        self._turns += 1
        if self._postgres:
            return self._turns <= _POSTGRES_LOGIN_TURNS
        return self._turns == 1 or (self._turns == 2 and len(sent) in _MYSQL_SCRAMBLES)

    def ends_with(self, received: bytes) -> bool:
        return self._postgres and self._turns > 0 and len(received) >= _POSTGRES_WELCOME


class _Commands:
    """The commands in what a client of Redis sends (RESP)."""

    def __init__(self) -> None:
        self.lost = False
        self._rest = b""  # an incomplete beginning of a command or an argument
        self._arguments = 0  # that are still to come
        self._left = 0  # bytes of the current argument

    def read(self, data: bytes) -> list[Head]:
        data, at, heads = self._rest + data, self._left, []
        while at < len(data) and (match := (_ARGUMENT if self._arguments else _COMMAND).match(data, at)):
            if self._arguments:
                at, self._arguments = match.end() + int(match[1]) + 2, self._arguments - 1
            else:
                at, self._arguments = match.end(), max(0, int(match[1]) - 1)
                if match[2].upper() not in _REDIS_SETUP:
                    heads.append(BLOCKING if _REDIS_BLOCKING.match(match[2]) else COMMAND)
        self._rest, self._left = data[at:], max(0, at - len(data))
        self.lost = len(self._rest) > _MAX_COMMAND_START or self._rest[:1] not in (b"", b"*", b"$")
        return heads
