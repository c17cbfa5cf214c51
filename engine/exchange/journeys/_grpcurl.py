"""The call of a `grpcurl` command."""

import json
import re
from collections.abc import Sequence

import orjson

from engine.errors import BadInput, Problem
from engine.exchange.journeys.calls import VARIABLE, Call, Paste
from engine.exchange.journeys.shell import Command
from engine.journeys import GRPC
from engine.wire import grpc_methods

PROGRAM = re.compile(r"(?:.*[/\\])?grpcurl(?:\.exe)?", re.IGNORECASE)
NOT_SPACE = re.compile(r"\S")
HEADERS = ("H", "rpc-header")
OF_THE_CONNECTION = ("cacert", "cert", "insecure", "key", "servername")
WITH_VALUE = {
    *HEADERS, "d", "authority", "cacert", "cert", "connect-timeout", "format", "import-path", "keepalive-time", "key",
    "max-msg-sz", "max-time", "proto", "proto-out-dir", "protoset", "protoset-out", "reflect-header", "servername",
    "user-agent", "alts-handshaker-service", "alts-target-service-account",
}  # fmt: skip
SAME_REQUEST = {
    *HEADERS,
    "d",
    "plaintext",
    "protoset",
    "import-path",
    "emit-defaults",
    "format",
    "format-error",
    "v",
    "vv",
}


def calls(source: Command, words: Sequence[str], paste: Paste) -> list[Call]:
    """Returns the call of a grpcurl command, whose `words` follow the program. Raises BadInput."""
    place, (options, rest) = f"Line {source.line}", _parse_flags(words)
    given = dict(options)
    if {"list", "describe"} & {*rest[:2]}:
        paste.note(place, "Left out: it calls no method.")
        return []
    if len(rest) != 2 or not (path := grpc_methods.path_of(rest[1])):
        raise _refusal(
            source, "grpcurl needs its options, then an address, then a method such as shop.Cart/Add."
        )
    body = source.input if given.get("d") == "@" else given.get("d") or "{}"
    if body is None:
        raise _refusal(source, "-d @ reads the standard input. Write the JSON into the command.")
    if given.get("format", "json") != "json":
        raise _refusal(
            source, "Journeys need gRPC messages in JSON. Remove -format, and convert the message."
        )
    for name in sorted(given.keys() - SAME_REQUEST):
        paste.note(place, _why_left_out(name))
    url = f"{'http' if 'plaintext' in given else 'https'}://{rest[0]}{path}"
    files = [value for name, value in options if name == "protoset"]
    descriptors = files if len(files) > 1 else given.get("protoset", "")
    return [Call(place, GRPC, url, _headers(options), _as_one_value(body, source), descriptors=descriptors)]


def _headers(options: Sequence[tuple[str, str]]) -> dict[str, str]:
    values: dict[str, list[str]] = {}
    for name, _, value in (line.partition(":") for option, line in options if option in HEADERS):
        values.setdefault(name.strip(), []).append(value.strip())
    return {name: ", ".join(texts) for name, texts in values.items()} | {"Content-Type": "application/json"}


def _as_one_value(body: str, source: Command) -> str:
    """Joins the messages of a stream, which grpcurl takes as one JSON value after another, into a list."""
    plain = VARIABLE.sub(
        lambda variable: "0".ljust(len(variable[0])), body
    )  # valid within quotes and without
    decoder, messages, end = json.JSONDecoder(), list[str](), 0
    while found := NOT_SPACE.search(plain, end):
        try:
            _, end = decoder.raw_decode(plain, start := found.start())
            orjson.loads(plain[start:end])  # stricter, as the reader of the journey is
        except (ValueError, RecursionError):
            why = f"Message {len(messages) + 1} of -d is not valid JSON."
            raise _refusal(source, f"{why} Use double quotes, and put no comma between messages.") from None
        if VARIABLE.match(body, start):
            raise _refusal(source, "-d takes a message from a variable. Write the JSON into the command.")
        messages.append(body[start:end])
    if len(messages) > 1:
        return f"[{', '.join(messages)}]"
    return messages[0] if messages else "{}"


def _parse_flags(words: Sequence[str]) -> tuple[list[tuple[str, str]], list[str]]:
    """Splits flags from the other words as Go does: with one dash or two, up to the first other word."""
    options, rest = [], list(words)
    while rest and rest[0].startswith("-"):
        name, equals, value = rest.pop(0).lstrip("-").partition("=")
        if name in WITH_VALUE and not equals and rest:
            value = rest.pop(0)
        if name in WITH_VALUE or value != "false":
            options.append((name, value))
    return options, rest


def _why_left_out(option: str) -> str:
    if option == "authority":
        return "-authority is left out. Set `host` in the service’s connection, or the header Host."
    if option == "proto":
        return (
            "-proto is left out. If the server has no gRPC reflection, "
            "set `descriptors` to a file from `protoc --descriptor_set_out`."
        )
    return (
        f"-{option} is left out{': the service’s connection sets it' if option in OF_THE_CONNECTION else ''}."
    )


def _refusal(source: Command, message: str) -> BadInput:
    return BadInput([Problem("", message, source.line)])
