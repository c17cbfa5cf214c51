"""How an application uses a store, so that the workload of an assessment can do the same. Nothing here writes.

A client names its `Reader` in `_usage_reader`.
"""

import pkgutil
from dataclasses import replace
from typing import Any, NamedTuple

from engine import kinds
from engine.clients import REGISTRY
from engine.clients.usage.asking import ask_nodes
from engine.clients.usage.reader import Reader, Usage, Volatile, words_of
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.host.process_tracking import host_snapshot
from engine.parameters import build
from engine.records.calls import DataSpec
from engine.runtime import extras
from engine.target import Target
from engine.target.clients import refuse_forbidden
from engine.target.http import DataRequests

__all__ = ["NOT_ASKED", "Usage", "Volatile", "Volatility", "containers", "usage_of", "volatility_of"]

URL_REMEDY = "Correct it in the URL, or in the options of the service's connection."
# Options of workloads that a URL may set over those of the existing data, so that a fix can be verified.
REPLICATION = (
    "replication_factor",
    "min_insync_replicas",
    "unclean_election",
    "replicas_of",
    "number_of_replicas",
    "durability",
)
NOT_ASKED = "Its nodes are not running yet, or belong to another chaosboard host."


class Volatility(NamedTuple):
    """What the running servers of a store tell about the data that was there before."""

    volatile: Volatile
    why: str
    without_files: Volatile  # whose end destroys data if that node comes back empty


def usage_of(service: Target, like: str = "", *, live: bool = True) -> Usage:
    """Returns how the application uses the store. Raises Refused if no workload can run.

    `like` names an existing topic, stream, queue or index.

    It installs nothing. While the client library is missing, it asks no node.
    """
    reader = _reader_of(service, like)
    if like and not reader.noun:
        why = f"{service.name} has no topics, streams, queues or indexes. Leave this out."
        raise BadInput([Problem("like", why)])
    if (missing := extras.missing_extra(service.kind)) and not missing.is_installable:
        raise missing
    reader, answers = _reader_with_answers(service, like) if live else (reader, {})
    volatile, why = reader.volatile(answers)
    usage = replace(reader.usage(answers), volatile=volatile, why_volatile=why)
    if reader.like and not reader.has_copied:
        usage = replace(usage, words=f"{usage.words} (the {reader.noun} {reader.like} was not read)")
    if asked := reader.asked(*REPLICATION):
        changes = words_of([f"`{name}={reader.url[name]}`" for name in asked])
        usage = replace(usage, options=usage.options | asked, words=f"{usage.words}, but with {changes}")
    _refuse_unusable(service, usage)
    return usage


def volatility_of(service: Target, *, live: bool = True) -> Volatility:
    """Returns which failures would destroy the store's existing data. Unchecked data counts as volatile.

    A mistake in the options of a workload does not matter here.
    """
    reader, answers = _reader_of(service, ""), dict[str, Any]()
    if type(reader) is Reader and not kinds.facts_of(service.kind).durable:
        why = f"Can't check whether {service.name} keeps its data on disk: chaosboard does not know its software."
        return Volatility(Volatile.ANY_NODE, why, Volatile.ANY_NODE)
    if not live:
        reader.obstacle = NOT_ASKED
    elif type(reader).volatile is not Reader.volatile:
        try:
            reader, answers = _reader_with_answers(service, "")
        except EngineError as error:
            reader.obstacle = error.message
    return Volatility(*reader.volatile(answers), reader.without_files(answers))


def containers(service: Target) -> tuple[str, list[str]]:
    """Returns what the store holds, such as "topic", and their names. Both are empty if it has none."""
    noun = ""
    try:
        reader = _reader_of(service, "")
        noun, reader.like = reader.noun, ""
        answers = _collect_answers(reader) if noun else {}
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


@host_snapshot.once
def _reader_with_answers(service: Target, like: str) -> tuple[Reader[Any], dict[str, Any]]:
    reader = _reader_of(service, like)
    return reader, _collect_answers(reader)


def _collect_answers(reader: Reader[Any]) -> dict[str, Any]:
    service = reader.service
    if type(reader).read is Reader.read:
        return {}
    if missing := extras.missing_extra(service.kind):
        reader.obstacle = missing.message
        return {}
    refuse_forbidden(service.nodes)
    extras.preload(REGISTRY.get(service.kind).libraries)
    return ask_nodes(reader)


def _refuse_unusable(service: Target, usage: Usage) -> None:
    options = service.connection.requests | usage.options
    failure = f"An option of {service.name} can't be used for a workload"
    try:
        client = build(REGISTRY.get(service.kind), options)
    except BadInput as error:
        raise Refused(f"{failure}: {str(error.problems[0]).rstrip('.')}.", URL_REMEDY) from None
    use = DataSpec(kinds.facts_of(service.kind).workload, "", read_from=usage.read_from)
    if why := client.why_not_supported(use):
        raise Refused(f"{failure}: {why.rstrip('.')}.", URL_REMEDY)
