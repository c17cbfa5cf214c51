"""Builds message types from descriptors that may have gaps.

Servers often omit imported files, rename them, or use a type without importing it. So types are found by name, whatever
the imports say, and a message is built from only the definitions that it uses.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from graphlib import CycleError, TopologicalSorter
from importlib import import_module
from typing import Any, NamedTuple

from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor_pb2 import DescriptorProto, FieldDescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool

from engine.errors import suggest

STANDARD_FILES = [
    FileDescriptorProto.FromString(import_module(f"google.protobuf.{name}_pb2").DESCRIPTOR.serialized_pb)
    for name in ("any", "descriptor", "duration", "empty", "field_mask", "struct", "timestamp", "wrappers")
]
SECTIONS = ("message_type", "enum_type", "extension", "service")


class Unfit(Exception):
    """The request does not fit the server's methods. The text says why, and may quote a value."""


class BadDescriptors(Unfit):
    """Other descriptors would help."""


class UnknownType(BadDescriptors):
    """`candidates` are the full names that `name` may stand for."""

    def __init__(self, name: str, candidates: list[str]) -> None:
        super().__init__(f"the type {name.lstrip('.')} is unknown")
        self.candidates = candidates


class Signature(NamedTuple):
    request: Descriptor
    answer: Descriptor
    client_streaming: bool
    server_streaming: bool


@dataclass(eq=False)
class Definition:
    """A message, enum, extension or service at the top level of a file."""

    file: FileDescriptorProto
    section: str
    proto: Any


class Schema:
    def __init__(self) -> None:
        self._files: dict[str, FileDescriptorProto] = {}
        self._definitions: dict[str, Definition] = {}  # a nested name has the definition that contains it
        self._extensions: dict[str, list[Definition]] = {}  # by the name of the extended message
        self._built: dict[str, Descriptor] = {}
        self.add(STANDARD_FILES)

    def add(self, files: Iterable[FileDescriptorProto]) -> None:
        """Adds the definitions of these files. The first definition of a name wins."""
        for file in files:
            if self._files.get(file.name, file) != file:  # two projects may both have a common.proto
                file.name += f" ({len(self._files)})"
            self._files[file.name] = file
            for section in SECTIONS:
                for proto in getattr(file, section):
                    self._define(Definition(file, section, proto))

    def _define(self, definition: Definition) -> None:
        parts = dict(_parts(definition.file.package, definition.proto))
        if parts.keys().isdisjoint(self._definitions.keys()):
            self._definitions |= dict.fromkeys(parts, definition)
            for part in parts.values():
                if isinstance(part, FieldDescriptorProto):
                    self._extensions.setdefault(part.extendee.lstrip("."), []).append(definition)

    def missing_imports(self) -> list[str]:
        return [name for file in self._files.values() for name in file.dependency if name not in self._files]

    def signature(self, service: str, name: str) -> Signature:
        """Returns the request and answer types of a method. Raises Unfit if it is unknown."""
        definition = self._definitions.get(service)
        if not definition or definition.section != "service":
            raise Unfit(f"there is no service {service}. Write its name with its package")
        methods = {method.name: method for method in definition.proto.method}
        if (method := methods.get(name)) is None:
            raise Unfit(f"{service} has no method {name}; {suggest(name, list(methods))}")
        request, answer = (
            self.message(self._resolve(used, definition.file.package))
            for used in (method.input_type, method.output_type)
        )
        return Signature(request, answer, method.client_streaming, method.server_streaming)

    def message(self, name: str) -> Descriptor:
        """Builds the message type of this name from only the definitions it uses. Raises BadDescriptors."""
        if name not in self._built:
            files, pool = self._files_for(self._definitions[self._resolve(name, "")]), DescriptorPool()
            imports = {file.name: file.dependency for file in files.values()}
            try:
                for file_name in TopologicalSorter(imports).static_order():
                    pool.Add(files[file_name])
                self._built[name] = pool.FindMessageTypeByName(name)
            except (CycleError, KeyError, TypeError) as error:
                raise BadDescriptors(f"the descriptors are not valid: {error.args[0]}") from None
        return self._built[name]

    def _files_for(self, root: Definition) -> dict[str, FileDescriptorProto]:
        """Returns descriptor files that hold only the definitions that `root` needs, with their imports."""
        files: dict[str, FileDescriptorProto] = {}
        waiting, seen = [root], {root}
        for definition in waiting:
            file = files.setdefault(definition.file.name, _empty_copy(definition.file))
            getattr(file, definition.section).append(definition.proto)
            for name, part in _parts(file.package, definition.proto):
                used = [self._definitions[self._resolve(other, name)] for other in _references(part)]
                file.dependency.extend({other.file.name for other in used} - {file.name, *file.dependency})
                for other in (*used, *self._extensions.get(name, ())):
                    if other not in seen:
                        seen.add(other)
                        waiting.append(other)
        return files

    def _resolve(self, name: str, scope: str) -> str:
        """Returns the full name. A name without a leading dot is looked up from the innermost scope outward."""
        scopes = scope.split(".") if scope and not name.startswith(".") else []
        candidates = [".".join([*scopes[:depth], name.lstrip(".")]) for depth in range(len(scopes), -1, -1)]
        for candidate in candidates:
            if candidate in self._definitions:
                return candidate
        raise UnknownType(name, candidates)


def _parts(scope: str, proto: Any) -> Iterator[tuple[str, Any]]:
    """Yields a definition and all that is nested in it, with their full names."""
    name = f"{scope}.{proto.name}".lstrip(".")
    yield name, proto
    if isinstance(proto, DescriptorProto):
        for nested in (*proto.nested_type, *proto.enum_type, *proto.extension):
            yield from _parts(name, nested)


def _references(proto: Any) -> list[str]:
    fields = [proto] if isinstance(proto, FieldDescriptorProto) else getattr(proto, "field", ())
    return [name for field in fields for name in (field.type_name, field.extendee) if name]


def _empty_copy(file: FileDescriptorProto) -> FileDescriptorProto:
    kept = ("name", "package", "syntax", "edition", "options")
    return FileDescriptorProto(**{name: getattr(file, name) for name in kept if file.HasField(name)})
