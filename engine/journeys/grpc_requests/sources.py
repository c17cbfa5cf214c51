"""Gets descriptors from a file, or from the server's reflection."""

from collections.abc import Awaitable, Callable, Sequence
from os.path import expanduser
from pathlib import Path
from typing import TypeVar

from google.protobuf import empty_pb2, wrappers_pb2
from google.protobuf.descriptor_pb2 import FileDescriptorProto, FileDescriptorSet
from google.protobuf.message import DecodeError
from google.protobuf.unknown_fields import UnknownFieldSet

from engine.clients.grpc import Code, Reply
from engine.errors import Refused
from engine.journeys.grpc_requests.schema import BadDescriptors, Schema, UnknownType

MAX_FILE = 16 << 20  # bytes
MAX_QUESTIONS = 1000  # to the reflection, for one method
PATHS = [f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo" for version in ("v1", "v1alpha")]
BY_NAME, BY_SYMBOL = 3, 4  # fields of ServerReflectionRequest
FILES = 4  # the field of ServerReflectionResponse, which is encoded as a FileDescriptorSet is
MAKE_FILE = "`protoc --include_imports --descriptor_set_out=FILE`"

Send = Callable[[str, Sequence[bytes]], Awaitable[Reply]]
T = TypeVar("T")


class NotReflected(Exception):
    """The server has answered the reflection with an error that a request could get as well."""

    def __init__(self, reply: Reply) -> None:
        self.reply = reply


def read_file(file: str) -> list[FileDescriptorProto]:
    """Returns the descriptors in a file from protoc. Raises Refused if it can't be read."""
    remedy = f"Create it with {MAKE_FILE}."
    try:
        path = Path(expanduser(file))
        if not path.is_file() or path.stat().st_size > MAX_FILE:
            raise Refused(f"{file} is missing or larger than {MAX_FILE >> 20} MiB.", remedy)
        return list(FileDescriptorSet.FromString(path.read_bytes()).file)
    except OSError as error:
        raise Refused(f"Can't read {file}: {error.strerror}.", "Check its path and permissions.") from None
    except DecodeError:
        raise Refused(f"{file} is not a descriptor file.", remedy) from None
    except ValueError:
        raise Refused(f"{file!r} is not a valid path.", "Correct `descriptors`.") from None


class Reflection:
    """Adds what the server knows to a schema. Its methods raise Unfit, NotReflected and WireError."""

    def __init__(self) -> None:
        self.schema = Schema()
        self._asked: set[tuple[int, str]] = set()

    async def load_service(self, send: Send, service: str) -> None:
        reply = await self._ask(send, BY_SYMBOL, service)
        if reply.code is Code.UNIMPLEMENTED:
            raise BadDescriptors(f"the server has no reflection ({reply.summary})")

    async def complete(self, send: Send, attempt: Callable[[], T]) -> T:
        """Calls `attempt` until it succeeds, and each time asks the server for the type that it lacks."""
        while True:
            try:
                return attempt()
            except UnknownType as unknown:
                questions = [(BY_SYMBOL, name) for name in unknown.candidates]
                questions += [(BY_NAME, name) for name in self.schema.missing_imports()]
                new = [question for question in questions if question not in self._asked]
                if not new or len(self._asked) >= MAX_QUESTIONS:
                    raise
            await self._ask(send, *new[0])

    async def _ask(self, send: Send, field: int, text: str) -> Reply:
        with_length = wrappers_pb2.StringValue(value=text).SerializeToString()[1:]
        for path in PATHS:
            reply = await send(path, [bytes([field << 3 | 2]) + with_length])
            if reply.code is not Code.UNIMPLEMENTED:
                break
        if reply.code not in (Code.OK, Code.NOT_FOUND, Code.UNIMPLEMENTED):
            raise NotReflected(reply)
        self._asked.add((field, text))
        try:
            for message in reply.messages:
                for part in UnknownFieldSet(empty_pb2.Empty.FromString(message)):
                    if part.field_number == FILES:
                        self.schema.add(FileDescriptorSet.FromString(part.data).file)
        except (DecodeError, TypeError):
            raise BadDescriptors("the server's reflection response is not valid") from None
        return reply
