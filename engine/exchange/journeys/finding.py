"""Asks a service for its OpenAPI document, at the paths where frameworks publish one. It only sends GET."""

import asyncio
from contextlib import suppress

from engine.errors import BadInput, Unreachable
from engine.exchange.journeys import Paste, read
from engine.exchange.journeys.openapi import USUAL_PATHS
from engine.journeys import Request
from engine.journeys.sending import Context, Failure, Sender, User
from engine.journeys.sites import Sites
from engine.target import Target

TIMEOUT = 20.0  # seconds for all paths; some frameworks take long to write the document
CONNECTIONS = 4


async def operations_of(service: Target) -> Paste:
    """Fetches and reads the service's OpenAPI document.

    Raises Unreachable if none is found, and Refused if the service takes no requests.
    """
    sites = Sites([service], CONNECTIONS)
    context, failures = Context(sites, service.name, TIMEOUT), []
    try:
        with suppress(TimeoutError):
            async with asyncio.timeout(TIMEOUT):
                for path in USUAL_PATHS:
                    try:
                        answer = await Sender(Request("GET", path), (), context).send(User(0), {})
                    except Failure as failure:
                        failures.append(str(failure))
                        continue
                    with suppress(BadInput):  # many applications answer every path with their start page
                        if answer.status == 200 and (paste := read(answer.body)).kind == "openapi":
                            return paste
    finally:
        await sites.close()
    why = (
        failures[0]
        if len(failures) == len(USUAL_PATHS)
        else f"none of {len(USUAL_PATHS)} usual paths has one"
    )
    raise Unreachable(f"No OpenAPI document found at {service.name}: {why}.", "Paste it, or choose its file.")
