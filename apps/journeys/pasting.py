"""From a paste, a file or the service's own OpenAPI document to a proposed journey."""

import asyncio
from dataclasses import replace
from itertools import count

from apps.journeys.models import Journey
from apps.targets.models import Target
from apps.targets.services import complete
from engine.exchange import journeys
from engine.exchange.journeys import Call, Paste, finding, proposal
from engine.exchange.journeys.draft import OF_THE_CLIENT
from engine.exchange.journeys.proposal import Proposal
from engine.target import Target as EngineTarget

MAX_OFFERED = 2000  # requests


def read_paste(source: str | bytes, target: Target) -> Paste:
    """Parses curl commands or a file into requests for this service. Raises BadInput."""
    paste = proposal.for_service(journeys.read(source), target.to_engine(), _other_services(target))
    if len(paste.calls) > MAX_OFFERED:
        paste.note("", f"Only the first {MAX_OFFERED:,} of {len(paste.calls):,} requests are listed.")
    return replace(paste, calls=paste.calls[:MAX_OFFERED])


def fetch_openapi(target: Target) -> Paste:
    """Returns the operations of the service's OpenAPI document. Raises EngineError if none is found."""
    return asyncio.run(finding.operations_of(target.to_engine()))


def is_preselected(call: Call, paste: Paste) -> bool:
    """Returns True for pasted curl commands, and for a recording's requests that change no data."""
    return paste.kind == "curl" or (paste.kind != "openapi" and not call.changes_data)


def without_client_headers(call: Call) -> Call:
    """Returns the call with empty values for the headers that no journey sends, so that a page can hold many calls."""
    needed = ("origin", "referer", "accept-language")
    headers = {
        name: "" if OF_THE_CLIENT.fullmatch(name) and name.lower() not in needed else text
        for name, text in call.headers.items()
    }
    return replace(call, headers=headers)


def display_path(call: Call) -> str:
    """Returns the call's path as a list of requests shows it, with secrets masked."""
    path = call.masked(call.path if call.origin else call.path.partition("?")[0])
    return path.replace("{{", "{").replace("}}", "}")


def propose(paste: Paste, target: Target) -> Proposal:
    """Returns a proposed journey for the paste, under a name that the service does not have yet."""
    proposed = proposal.propose(paste, target.to_engine(), _other_services(target))
    taken, name = (
        set(Journey.objects.filter(target=target).values_list("name", flat=True)),
        proposed.document["name"],
    )
    free = next(one for i in count(1) if (one := f"{name} {i}".removesuffix(" 1")) not in taken)
    return replace(proposed, document=proposed.document | {"name": free})


def _other_services(target: Target) -> list[EngineTarget]:
    return [other.to_engine() for other in complete().exclude(pk=target.pk)]
