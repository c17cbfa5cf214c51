"""Each write becomes an unknown command, whose error becomes READONLY.

So replies keep their order in a pipeline, and the server aborts a transaction as a replica would.
A script runs in its read-only form, and fails at its first write. Before Redis 7, each script fails.
"""

import re

from engine.proxy.read_only import UNKNOWN, Session
from engine.stores.redis import calls as redis

_UNKNOWN = b"*1\r\n$19\r\nCHAOSBOARD.READONLY\r\n"
_ITS_ERROR = re.compile(
    rb"-(ERR unknown command .(CHAOSBOARD\.READONLY|\w+_RO)|NOPERM [^\r]*'\w+_ro'|"
    rb"ERR Write commands are not allowed from read-only|ERR Can not execute a script with write flag)[^\r]*\r\n"
)
_UNFINISHED_ERROR = re.compile(rb"(?:\A|(?<=\r\n))-[^\n]{0,500}\Z")
_SCRIPTS = ("EVAL", "EVALSHA", "FCALL")
_WRITES = re.compile(  # the commands that Redis flags as writes
    r"(M|P|H|HM|L|GET)?SET(NX|EX|RANGE|BIT)?|APPEND|H?(IN|DE)CR(BY(FLOAT)?)?|ZINCRBY|(H?GET|H|X|XACK)?DEL(EX|IFEQ)?|"
    r"H?GETEX|UNLINK|H?P?EXPIRE(AT)?|H?PERSIST|RENAME(NX)?|COPY|MOVE|SWAPDB|MIGRATE|RESTORE|SORT|"
    r"[LR]PUSHX?|B?[LRSZ]M?POP(MIN|MAX|LPUSH)?|B?[LS]MOVE|LINSERT|[LX]TRIM|[LSZ]REM(RANGEBY\w+)?|"
    r"(S|Z|X|PF|GEO)ADD|\w+STORE|X(ACK|READGROUP|(AUTO)?CLAIM|GROUP|SETID)|PF(MERGE|DEBUG)|BIT(OP|FIELD)|"
    r"GEORADIUS(BYMEMBER)?|FLUSH(DB|ALL)|FUNCTION (LOAD|DELETE|FLUSH|RESTORE)|"
    r"JSON\.(M?SET|DEL|FORGET|MERGE|CLEAR|TOGGLE|NUM\w+BY|STRAPPEND|ARR(APPEND|INSERT|POP|TRIM))|"
    r"(BF|CF|TS|TOPK|CMS)\.(M?ADD(NX)?|INSERT(NX)?|(IN|DE)CRBY|DEL|RESERVE|CREATE)"
)


class Redis(Session):
    def __init__(self) -> None:
        super().__init__()
        self._rest = self._error = b""  # an incomplete command, and an incomplete error

    def sent(self, data: bytes) -> bytes:
        """Rewrites the client's writes so that the server rejects them, and returns the bytes to forward."""
        if self.why_unread:
            return data
        data, passed, at = self._rest + data, b"", 0
        self.asks_role = False
        for verb, key, end in redis.commands(data):
            if end > len(data):
                break
            self.asks_role |= verb == "ROLE" or (verb, key.lower()) == ("INFO", "replication")
            passed, at = passed + _disable_write(verb, data[at:end]), end
        self._rest = rest = data[at:]
        if rest[:1] not in (b"", b"*") or (rest.count(b"\n") >= 3 and not redis.Redis.begins(rest)):
            self.why_unread, passed, self._rest = UNKNOWN, passed + rest, b""
        return passed

    def answered(self, data: bytes) -> bytes:
        """Turns the errors for rewritten commands into READONLY, and returns the bytes for the client."""
        data, refused = _ITS_ERROR.subn(redis.READ_ONLY, self._error + data)
        self.refused += refused
        unfinished = _UNFINISHED_ERROR.search(data)
        self._error = unfinished[0] if unfinished else b""
        return data.removesuffix(self._error)


def _disable_write(verb: str, command: bytes) -> bytes:
    """Returns an unknown command for a write, the read-only form for a script, or else the command."""
    count, _, _, arguments = command.split(b"\r\n", 3)
    if verb in _SCRIPTS:
        return b"%b\r\n$%d\r\n%b_RO\r\n%b" % (count, len(verb) + 3, verb.encode(), arguments)
    if verb == "FUNCTION" and arguments:
        verb += " " + arguments.split(b"\r\n")[1].decode("latin-1").upper()
    return _UNKNOWN if _WRITES.fullmatch(verb) else command


def start_session(data: bytes, greeting: bytes) -> Session | None:
    return Redis() if redis.Redis.begins(data) else None
