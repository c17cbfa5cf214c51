"""A reader of ELF files: the machine and the dynamic linker of a program, and the symbols of a library."""

import struct
from dataclasses import dataclass

MACHINES = {3: "x86", 40: "ARM", 62: "x86-64", 183: "ARM64", 243: "RISC-V"}
_LOAD, _DYNAMIC, _INTERP, _NOTE = 1, 2, 3, 4
_STRTAB, _SYMTAB, _RELA, _RELA_SIZE = 5, 6, 7, 8
Segment = tuple[int, int, int, int]  # kind, place in the file, virtual address, bytes in the file


@dataclass(frozen=True)
class Program:
    """`interpreter` is the dynamic linker, "" for a static program."""

    machine: str
    interpreter: str
    go: bool


def read(path: str) -> Program | None:
    """Describes the ELF program at `path`, or returns None for any other file. Raises OSError."""
    with open(path, "rb") as file:
        data = file.read()
    if data[:4] != b"\x7fELF":
        return None
    try:
        return _parse_program(data)
    except (struct.error, IndexError, ValueError):
        return None


def _parse_program(data: bytes) -> Program:
    wide, order = data[4] == 2, "<" if data[5] == 1 else ">"
    (number,) = struct.unpack_from(f"{order}H", data, 18)
    segments = _parse_segments(data, wide, order)
    named = [data[at : at + size].rstrip(b"\0").decode() for kind, at, _, size in segments if kind == _INTERP]
    return Program(
        MACHINES.get(number, f"machine {number}"),
        named[0] if named else "",
        any(kind == _NOTE and b"Go\0\0" in data[at : at + size] for kind, at, _, size in segments),
    )


def _parse_segments(data: bytes, wide: bool, order: str) -> list[Segment]:
    (table,) = struct.unpack_from(f"{order}Q" if wide else f"{order}I", data, 32 if wide else 28)
    size, count = struct.unpack_from(f"{order}HH", data, 54 if wide else 42)
    segments = []
    for i in range(count):
        if wide:
            kind, _, at, address, _, length = struct.unpack_from(f"{order}IIQQQQ", data, table + i * size)
        else:
            kind, at, address, _, length = struct.unpack_from(f"{order}IIIII", data, table + i * size)
        segments.append((kind, at, address, length))
    return segments


def symbols(data: bytes) -> dict[str, int]:
    """The addresses of the dynamic symbols of a 64-bit library, read from its image in memory."""
    tags = _dynamic_tags(data)
    table = data[tags[_SYMTAB] : tags[_STRTAB]]  # the names follow the symbols
    entries = struct.iter_unpack("<IBBHQQ", table[: len(table) // 24 * 24])
    return {_string_at(data, tags[_STRTAB] + name): value for name, _, _, _, value, _ in entries if name}


def find_variable_slot(data: bytes, names: tuple[str, ...]) -> int | None:
    """Returns where a loaded 64-bit library keeps its pointer to one of these variables, or None. The program may have
    taken the variable over.
    """
    segments, tags = _parse_segments(data, True, "<"), _dynamic_tags(data)
    table, entries, texts = (_file_offset(tags.get(tag, 0), segments) for tag in (_RELA, _SYMTAB, _STRTAB))
    for address, _, symbol, _ in struct.iter_unpack("<QIIq", data[table : table + tags.get(_RELA_SIZE, 0)]):
        if (
            symbol
            and _string_at(data, texts + struct.unpack_from("<I", data, entries + 24 * symbol)[0]) in names
        ):
            return int(address)
    return None


def _dynamic_tags(data: bytes) -> dict[int, int]:
    at, size = next((at, size) for kind, at, _, size in _parse_segments(data, True, "<") if kind == _DYNAMIC)
    return dict(struct.iter_unpack("<qQ", data[at : at + size - size % 16]))


def _file_offset(address: int, segments: list[Segment]) -> int:
    """The place in the file of the data that is loaded at `address`."""
    for kind, at, start, size in segments:
        if kind == _LOAD and start <= address < start + size:
            return at + address - start
    raise ValueError(f"nothing is loaded at {address}")


def _string_at(data: bytes, at: int) -> str:
    return data[at : data.index(b"\0", at)].decode()
