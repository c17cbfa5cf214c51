import re
import struct

from engine.proxy.call_tracing.names import COMPRESSED, Named, Refusal, without_values
from engine.proxy.call_tracing.protocol import Protocol

OP_QUERY, OP_COMPRESSED, OP_MSG = 2004, 2012, 2013
MORE_TO_COME = 2  # a flag: the caller expects no reply
_HEADER = struct.Struct("<iiii")  # length, request, the request that it answers, operation
_FIRST_FIELD = re.compile(rb"([\x01-\x13])([A-Za-z]{1,30})\0(?:....([^\0]*))?", re.DOTALL)
_SETUP = ("hello", "ismaster", "saslstart", "saslcontinue", "authenticate", "endsessions", "buildinfo")
_WRITES = ("insert", "update", "delete", "findAndModify", "findandmodify", "bulkWrite", "commitTransaction")
_IN_TRANSACTION = b"\x08autocommit\0\0"
_TRANSACTION = (
    re.compile(rb"\x03lsid\0\x1e\0\0\0.{26}", re.DOTALL),
    re.compile(rb"\x12txnNumber\0.{8}", re.DOTALL),
)
_ABORT = 0x6368616F  # the number of the proxy's own request


class MongoDb(Protocol):
    _request = 0  # the number of the caller's latest

    @staticmethod
    def begins(data: bytes) -> bool:
        if len(data) <= _HEADER.size:
            return False
        _, _, answers, operation = _HEADER.unpack_from(data)
        return not answers and operation in (OP_QUERY, OP_COMPRESSED, OP_MSG)

    def read(self, data: bytes) -> Named | None:
        size, self._request, _, operation = _HEADER.unpack_from(data)
        if operation == OP_COMPRESSED:
            return Named(unread=COMPRESSED)
        if operation != OP_MSG:
            return None if operation == OP_QUERY else Named()
        at = _HEADER.size + 4
        while data[at] == 1:  # a sequence of documents may precede the command
            at += 1 + max(4, int.from_bytes(data[at + 1 : at + 5], "little"))
        if not (field := _FIRST_FIELD.match(data, at + 5)):
            return Named()
        if (command := field[2].decode()).lower() in _SETUP:
            return None
        collection = without_values((field[3] or b"").decode("latin-1"), ":") if field[1] == b"\x02" else ""
        fields = data[at + 5 : at + int.from_bytes(data[at + 1 : at + 5], "little")]
        refusal = None if data[_HEADER.size] & MORE_TO_COME else self._refusal(fields, size == len(data))
        return Named(f"{command} {collection}".strip(), "mongodb", command in _WRITES, refusal)

    def _refusal(self, fields: bytes, is_whole: bool) -> Refusal:
        """Returns how to fail the command. In a transaction, it also aborts that, as a real error would."""
        if not is_whole or _IN_TRANSACTION not in fields:
            return Refusal(self._error(), closes=not is_whole)
        which = b"".join(found for pattern in _TRANSACTION for found in pattern.findall(fields)[-1:])
        abort = _bson_int(b"abortTransaction", 1) + which + _IN_TRANSACTION + _bson_string(b"$db", b"admin")
        return Refusal(instead=_message(_ABORT, 0, abort), answers=self._replace_abort_reply)

    def _replace_abort_reply(self, data: bytes) -> bytes:
        return self._error() if data[8:16] == struct.pack("<ii", _ABORT, OP_MSG) else data

    def _error(self) -> bytes:
        fields = b"\x01ok\0" + struct.pack("<d", 0) + _bson_string(b"errmsg", b"operation was interrupted")
        return _message(
            0, self._request, fields + _bson_int(b"code", 11601) + _bson_string(b"codeName", b"Interrupted")
        )


def _message(request: int, answers: int, fields: bytes) -> bytes:
    body = bytes(5) + struct.pack("<i", len(fields) + 5) + fields + b"\0"
    return _HEADER.pack(_HEADER.size + len(body), request, answers, OP_MSG) + body


def _bson_int(name: bytes, value: int) -> bytes:
    return b"\x10%s\0" % name + struct.pack("<i", value)


def _bson_string(name: bytes, value: bytes) -> bytes:
    return b"\x02%s\0" % name + struct.pack("<i", len(value) + 1) + value + b"\0"


PROTOCOLS = (MongoDb,)
