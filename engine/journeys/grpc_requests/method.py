"""Calls one method with JSON, and gives its answer as a response of HTTP."""

from collections.abc import Iterable, Sequence
from functools import partial
from typing import Any

import orjson
from google.protobuf import empty_pb2, json_format
from google.protobuf.descriptor import Descriptor
from google.protobuf.message import DecodeError, EncodeError
from google.protobuf.message_factory import GetMessageClass

from engine.clients.grpc import Channel, Code, Reply, metadata_of
from engine.errors import Refused
from engine.journeys.grpc_requests.schema import BadDescriptors, Schema, Signature, Unfit
from engine.journeys.grpc_requests.sources import MAKE_FILE, NotReflected, Reflection, Send, read_file
from engine.runtime.clock import now_ns
from engine.wire import WireError
from engine.wire.http_body import Response

# As in google/rpc/code.proto. The other codes are 500.
STATUSES = {
    "OK": 200,
    "INVALID_ARGUMENT": 400,
    "FAILED_PRECONDITION": 400,
    "OUT_OF_RANGE": 400,
    "UNAUTHENTICATED": 401,
    "PERMISSION_DENIED": 403,
    "NOT_FOUND": 404,
    "ALREADY_EXISTS": 409,
    "ABORTED": 409,
    "RESOURCE_EXHAUSTED": 429,
    "CANCELLED": 499,
    "UNIMPLEMENTED": 501,
    "UNAVAILABLE": 503,
    "DEADLINE_EXCEEDED": 504,
}


class Method:
    """`path` is `/shop.Cart/Add`. Without descriptor files, the first call asks the server. Raises Refused."""

    def __init__(self, path: str, files: Sequence[str]) -> None:
        self._path = path
        _, self._service, self._name = path.split("/")
        self._reflection = Reflection()
        schema = self._reflection.schema
        for file in files:
            schema.add(read_file(file))
        try:
            self._signature = schema.signature(self._service, self._name) if files else None
        except Unfit as why:
            raise Refused(f"{', '.join(files)}: {why}.", f"Create the file with {MAKE_FILE}.") from None

    async def call(
        self, channel: Channel, headers: Iterable[tuple[str, str]], body: bytes, host: str
    ) -> Response:
        """Calls the method with a JSON body, in which a stream is a list of messages. Raises Unfit or WireError."""
        try:
            send = partial(channel.call, metadata=metadata_of(headers), host=host)
            signature = self._signature or await self._reflect(send)
            encode = partial(
                _encode_messages, signature, orjson.loads(body or b"{}"), AnyTypes(self._reflection.schema)
            )
            messages = await self._reflection.complete(send, encode)
        except NotReflected as refusal:
            return _response(refusal.reply, None, 0)
        except BadDescriptors as why:
            raise Unfit(f"{why}. Set `descriptors` to a file from {MAKE_FILE}") from None
        except Refused as error:
            raise Unfit(str(error)[0].lower() + str(error)[1:].rstrip(".")) from None
        began = now_ns()
        reply = await send(self._path, messages)
        took = now_ns() - began
        answers = await self._read(send, signature.answer, reply.messages)
        return _response(reply, answers if signature.server_streaming else next(iter(answers), {}), took)

    async def _reflect(self, send: Send) -> Signature:
        """Gets the method's types by reflection. A failed attempt keeps nothing, as the server may be updated."""
        reflection = Reflection()
        await reflection.load_service(send, self._service)
        signature = await reflection.complete(
            send, partial(reflection.schema.signature, self._service, self._name)
        )
        self._reflection, self._signature = reflection, signature
        return signature

    async def _read(self, send: Send, kind: Descriptor, messages: Sequence[bytes]) -> list[Any]:
        """Converts the answers to JSON. An `Any` of an unknown type must not fail or repeat the call."""
        schema = self._reflection.schema
        try:
            return await self._reflection.complete(
                send, partial(_decode_messages, kind, messages, AnyTypes(schema))
            )
        except (BadDescriptors, NotReflected, WireError):
            return _decode_messages(kind, messages, AnyTypes(schema, fallback=empty_pb2.Empty.DESCRIPTOR))


class AnyTypes:
    """Takes the place of the pool in which `json_format` looks up the type of an `Any`."""

    def __init__(self, schema: Schema, fallback: Descriptor | None = None) -> None:
        self._schema, self._fallback = schema, fallback

    def FindMessageTypeByName(self, name: str) -> Descriptor:
        try:
            return self._schema.message(name)
        except BadDescriptors:
            if self._fallback is None:
                raise
            return self._fallback


def _encode_messages(signature: Signature, data: Any, types: AnyTypes) -> list[bytes]:
    message = GetMessageClass(signature.request)
    items = data if signature.client_streaming and isinstance(data, list) else [data]
    try:
        return [
            json_format.ParseDict(item, message(), descriptor_pool=types).SerializeToString()
            for item in items
        ]
    except (json_format.ParseError, EncodeError, TypeError, ValueError) as error:
        why = " ".join(str(error).split()).rstrip(".")
        raise Unfit(f"the JSON is not a valid {signature.request.full_name}: {why}") from None


def _decode_messages(kind: Descriptor, messages: Sequence[bytes], types: AnyTypes) -> list[Any]:
    """Converts messages to JSON. An empty list stays in it, since a data check may select from it."""
    as_json = partial(
        json_format.MessageToDict, always_print_fields_with_no_presence=True, descriptor_pool=types
    )
    try:
        return [as_json(GetMessageClass(kind).FromString(message)) for message in messages]
    except (DecodeError, json_format.Error, ValueError):
        raise Unfit(
            f"the response is not a valid {kind.full_name}. Check that the descriptors are current"
        ) from None


def _response(reply: Reply, content: Any, took: int) -> Response:
    code, status = reply.code.name, STATUSES.get(reply.code.name, 500)
    if reply.code is not Code.OK:
        content = {"code": code, "message": reply.summary}
    texts = [(name, value) for name, value in reply.metadata if not name.startswith("content-")]
    head = "\r\n".join([f"HTTP/2 {status} {code}", *(f"{name}: {value}" for name, value in texts)])
    return Response(
        status, orjson.dumps(content), took=took, content_type=b"application/json", head=head.encode()
    )
