"""Erlang's port mapper (epmd) for nodes behind link proxies: it answers with the port of a node's door.

    python -m engine.lab.serving.epmd HOST PORT NAME=PORT …

A node registers the port on which it listens, and stays registered as long as that connection is open. The answer
for NAME is the PORT given here, and for any other name the registered port. After "Distribution
Protocol" in the ERTS guide of Erlang/OTP, as far as nodes use it.
"""

import asyncio
import struct
import sys
from collections.abc import Mapping
from contextlib import suppress

# The first byte of a request, and of an answer
REGISTER, PORT_OF, NAMES = b"x", b"z", b"n"
REGISTERED, REGISTERED_OLD, PORT = b"v", b"y", b"w"
_ABOUT = struct.Struct("!HBBHHH")  # port, kind, protocol, highest and lowest version, length of the name
_LONG_CREATION = 6  # from this version on, the number that tells incarnations of a node apart has four bytes


class Mapper:
    """Speaks the epmd protocol. `doors` has the port to report for each node's name."""

    def __init__(self, port: int, doors: Mapping[str, int]) -> None:
        self._port = port
        self._doors = doors
        self._about: dict[str, bytes] = {}  # the request by which each node registered
        self._creation = 0

    async def serve_client(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, asyncio.IncompleteReadError, struct.error, UnicodeDecodeError):
            try:
                (length,) = struct.unpack("!H", await reader.readexactly(2))
                request = await reader.readexactly(length)
                kind, content = request[:1], request[1:]
                if kind == REGISTER:
                    await self._register(content, reader, writer)
                elif kind == PORT_OF:
                    writer.write(self._port_response(content.decode()))
                elif kind == NAMES:
                    writer.write(struct.pack("!I", self._port) + self._names().encode())
                await writer.drain()
            finally:
                writer.close()

    async def _register(
        self, about: bytes, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        """Keeps a node registered until its connection ends; refuses a name that is taken."""
        *_, highest, _, length = _ABOUT.unpack_from(about)
        name = about[_ABOUT.size : _ABOUT.size + length].decode()
        taken = name in self._about
        self._creation += 1
        form = (REGISTERED, "!BI") if highest >= _LONG_CREATION else (REGISTERED_OLD, "!BH")
        writer.write(form[0] + struct.pack(form[1], taken, self._creation))
        await writer.drain()
        if taken:
            return
        self._about[name] = about
        try:
            while await reader.read(1024):
                pass  # nodes send nothing more
        finally:
            del self._about[name]

    def _port_response(self, name: str) -> bytes:
        if name not in self._about:
            return PORT + b"\1"
        return PORT + b"\0" + struct.pack("!H", self._port_of(name)) + self._about[name][2:]

    def _port_of(self, name: str) -> int:
        return self._doors.get(name) or int.from_bytes(self._about[name][:2], "big")

    def _names(self) -> str:
        return "".join(f"name {name} at port {self._port_of(name)}\n" for name in self._about)


async def serve(host: str, port: int, doors: Mapping[str, int]) -> None:
    server = await asyncio.start_server(Mapper(port, doors).serve_client, host, port)
    async with server:
        await server.serve_forever()


def main(host: str, port: str, *doors: str) -> None:
    pairs = (door.partition("=") for door in doors)
    asyncio.run(serve(host, int(port), {name: int(at) for name, _, at in pairs}))


if __name__ == "__main__":
    main(*sys.argv[1:])
