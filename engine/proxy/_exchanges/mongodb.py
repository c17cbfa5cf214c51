import re
import struct

from engine.proxy._exchanges.names import Named, Refusal, without_values
from engine.proxy._exchanges.protocol import Protocol

OP_QUERY, OP_MSG = 2004, 2013
_HEADER = struct.Struct("<iiii")  # length, request, the request that it answers, operation
_FIRST_FIELD = re.compile(rb"([\x01-\x13])([A-Za-z]{1,30})\0(?:....([^\0]*))?", re.DOTALL)
_SETUP = ("hello", "ismaster", "saslstart", "saslcontinue", "authenticate", "endsessions", "buildinfo")
_WRITES = ("insert", "update", "delete", "findAndModify", "findandmodify", "bulkWrite", "commitTransaction")
_MESSAGE = b"operation was interrupted\0"
_FIELDS = (
    (b"\x01ok\0" + struct.pack("<d", 0) + b"\x02errmsg\0" + struct.pack("<i", len(_MESSAGE)) + _MESSAGE)
    + b"\x10code\0"
    + struct.pack("<i", 11601)
)


class MongoDb(Protocol):
    @staticmethod
    def begins(data: bytes) -> bool:
        return len(data) > _HEADER.size and _HEADER.unpack_from(data)[2:] in ((0, OP_QUERY), (0, OP_MSG))

    def read(self, data: bytes) -> Named | None:
        size, request, _, operation = _HEADER.unpack_from(data)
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
        body = b"\0\0\0\0\0" + struct.pack("<i", len(_FIELDS) + 5) + _FIELDS + b"\0"
        reply = _HEADER.pack(_HEADER.size + len(body), 0, request, OP_MSG) + body
        return Named(
            f"{command} {collection}".strip(),
            "mongodb",
            command in _WRITES,
            Refusal(reply, size != len(data)),
        )
