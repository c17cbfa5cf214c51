"""How an application uses a store, so that the workload of an assessment can do the same. Nothing here writes.

A client names its `Reader` in `_usage_reader`.
"""

import pkgutil
from dataclasses import replace
from typing import Any

from engine import extras, kinds
from engine.calls import DataSpec
from engine.clients import REGISTRY
from engine.clients._usage.asking import ask_nodes
from engine.clients._usage.reader import Reader, Usage, Volatile
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.parameters import build
from engine.target import Target
from engine.target._http import DataRequests
from engine.target.clients import refuse_forbidden

__all__ = ["Usage", "Volatile", "containers", "usage_of"]

URL_REMEDY = "Correct it in the URL, or in the options of the service's connection."


def usage_of(service: Target, like: str = "", *, live: bool = True) -> Usage:
    """`like` names an existing topic, stream, queue or index. Raises Refused if no workload can run.

    It installs nothing. While the client library is missing, it asks no node.
    """
    reader = _reader_of(service, like)
    if like and not reader.noun:
        why = f"{service.name} has no topics, streams, queues or indexes. Leave this out."
        raise BadInput([Problem("like", why)])
    if (missing := extras._missing(service.kind)) and not missing.is_installable:
        raise missing
    usage = reader.usage(_answers(reader) if live else {})
    if reader.like and not reader.has_copied:
        usage = replace(usage, words=f"{usage.words} (the {reader.noun} {reader.like} was not read)")
    _refuse_unusable(service, usage)
    return usage


def containers(service: Target) -> tuple[str, list[str]]:
    """Returns the noun for what `like` names, and the existing names. Both are empty if the kind has none."""
    noun = ""
    try:
        reader = _reader_of(service, "")
        noun, reader.like = reader.noun, ""
        answers = _answers(reader) if noun else {}
    except EngineError:
        return noun, []
    return noun, sorted({name for answer in answers.values() for name in reader.names(answer)})


def _reader_of(service: Target, like: str) -> Reader[Any]:
    if service.kind not in REGISTRY:
        raise Refused(
            f"chaosboard has no workload for services of type {service.kind}.", "Add a journey instead."
        )
    client = REGISTRY.get(service.kind)
    if issubclass(client, DataRequests) and not service.connection.requests:
        raise Refused(
            f"{service.name} does not say which requests write and read its data.",
            "Add `requests` to its connection.",
        )
    reader: type[Reader[Any]] = pkgutil.resolve_name(client._usage_reader) if client._usage_reader else Reader
    return reader(service, like)


def _answers(reader: Reader[Any]) -> dict[str, Any]:
    service = reader.service
    if type(reader).read is Reader.read or extras._missing(service.kind):
        return {}
    refuse_forbidden(service.nodes)
    extras._preload(REGISTRY.get(service.kind).libraries)
    return ask_nodes(reader)


def _refuse_unusable(service: Target, usage: Usage) -> None:
    options = service.connection.requests | usage.options
    failure = f"An option of {service.name} can't be used for a workload"
    try:
        client = build(REGISTRY.get(service.kind), options)
    except BadInput as error:
        raise Refused(f"{failure}: {str(error.problems[0]).rstrip('.')}.", URL_REMEDY) from None
    use = DataSpec(kinds.of(service.kind).workload, "", read_from=usage.read_from)
    if why := client.why_not_supported(use):
        raise Refused(f"{failure}: {why.rstrip('.')}.", URL_REMEDY)
