"""The output of a container, from the engine's API."""

import struct
from collections.abc import Iterable, Iterator
from datetime import datetime
from typing import Any

from engine.drivers.docker import engine as containers
from engine.drivers.docker import refusals
from engine.drivers.logs.stream import CATCH_UP, LogStream, lines_of
from engine.errors import Refused

_HEADER = struct.Struct(">BxxxI")  # before each message of a container without a terminal: stream and length


def follow_output(api: Any, attrs: containers.Attrs, url: str, stream: LogStream) -> None:
    name, config = containers.name_of(attrs), attrs["Config"]
    if refusals.why_protected(attrs, url):
        raise Refused(f"Container {name} is protected, so its log is not read.")
    if (attrs["HostConfig"].get("LogConfig") or {}).get("Type") == "none":
        raise Refused(f"Container {name} keeps no log.", "Start it with `--log-driver local`.")
    stream.root = config.get("WorkingDir") or "/"
    stream.environment = dict(entry.partition("=")[::2] for entry in config.get("Env") or [])

    def read(**query: int) -> None:
        answer = api.get(
            f"{api.base_url}/v{api.api_version}/containers/{attrs['Id']}/logs",
            params={"stdout": 1, "stderr": 1, "timestamps": 1, **query},
            stream=True,
            timeout=(containers.READ_TIMEOUT, None),
        )
        split = lines_of if config.get("Tty") else _split_messages
        stream.write_stamped(split(f"container {name}", stream.body(containers.check_response(answer).raw)))

    if stream.cursor is None:
        read(tail=1)
    since = int(datetime.fromisoformat(stream.cursor).timestamp()) if stream.cursor else 0
    read(follow=1, tail=stream.history or CATCH_UP, since=since)


def _split_messages(source: str, body: Iterable[bytes]) -> Iterator[tuple[str, bytes]]:
    """Splits Docker's log stream into (source, message), so that stdout can't break up a traceback."""
    buffer = bytearray()
    for data in body:
        buffer += data
        while len(buffer) >= _HEADER.size:
            descriptor, length = _HEADER.unpack_from(buffer)
            if len(buffer) < (end := _HEADER.size + length):
                break
            yield f"{source} (stderr)" if descriptor == 2 else source, bytes(buffer[_HEADER.size : end])
            del buffer[:end]
