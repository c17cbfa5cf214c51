"""A real gRPC server whose methods take bytes, and whose reflection may have gaps."""

from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any

import grpc
from google.protobuf import text_format
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from grpc_reflection.v1alpha.reflection_pb2 import ServerReflectionRequest, ServerReflectionResponse

from engine.experiment import journeys
from engine.journeys.trial import perform
from engine.target import Target
from tests.support.databases.logins import service
from tests.support.harness.deadline import DEADLINE

Answer = Callable[[bytes, Any], bytes]
SERVING, NOT_SERVING = b"\x08\x01", b"\x08\x02"


def proto_file(name: str, package: str, text: str, syntax: str = "proto3") -> FileDescriptorProto:
    return text_format.Parse(text, FileDescriptorProto(name=name, package=package, syntax=syntax))


def mail_file(field: str = "type: TYPE_INT32", more: str = "", syntax: str = "proto3") -> FileDescriptorProto:
    """Has the method mail.Box/Get, which takes and returns a message with the field `part`."""
    text = f"""
        message_type {{name: "Letter" field {{name: "part" number: 1 {field}}}}}
        service {{name: "Box" method {{name: "Get" input_type: "Letter" output_type: "Letter"}}}}
    """
    return proto_file("mail.proto", "mail", text + more, syntax)


class Server(grpc.GenericRpcHandler):
    """Gives `answer` to every method, including the health check."""

    def __init__(self, answer: Answer, files: Sequence[FileDescriptorProto], **options: Any) -> None:
        self.answer, self.files, self.asked = answer, files, list[str]()
        self.grpc = grpc.server(ThreadPoolExecutor(8), [self], **options)
        self.port = self.grpc.add_insecure_port("127.0.0.1:0")

    def service(self, details: Any) -> Any:
        if details.method.startswith("/grpc.reflection."):
            return grpc.unary_unary_rpc_method_handler(self.reflect) if self.files else None
        return grpc.unary_unary_rpc_method_handler(self.answer)

    def reflect(self, data: bytes, context: Any) -> bytes:
        request, response = ServerReflectionRequest.FromString(data), ServerReflectionResponse()
        self.asked.append(wanted := request.file_by_filename or request.file_containing_symbol)
        response.error_response.error_code = grpc.StatusCode.NOT_FOUND.value[0]
        for file in self.files:
            symbols = [f"{file.package}.{part.name}" for part in (*file.service, *file.message_type)]
            if wanted in (file.name, *symbols):
                response.file_descriptor_response.file_descriptor_proto.append(file.SerializeToString())
        return response.SerializeToString()


@contextmanager
def serving(
    *files: FileDescriptorProto, answer: Answer = lambda data, _: data, **options: Any
) -> Iterator[Server]:
    server = Server(answer, files, **options)
    server.grpc.start()
    try:
        yield server
    finally:
        server.grpc.stop(0).wait()


async def error_of(port: int, connection: dict[str, Any] | None = None, **step: Any) -> str:
    """The error of a journey that calls mail.Box/Get, or "" if it passes."""
    journey = journeys.read({"name": "mail", "timeout": "60s", "steps": [{"grpc": "mail.Box/Get", **step}]})
    assert journeys.read(journey.to_dict()) == journey
    target = Target.from_dict(service("grpc", port, **connection or {}))
    return (await perform(journey, [target], wait=DEADLINE)).error
