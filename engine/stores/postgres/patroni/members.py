"""Reads the members of a cluster from Patroni's API. No request here has a login."""

import asyncio
from collections.abc import Collection, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from socket import AF_INET
from urllib.parse import urlsplit

import psutil

from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.processes import is_local
from engine.managers import Identity, Listing
from engine.stores.postgres.patroni.api import USUAL_PORT, Api
from engine.target import Node
from engine.target.connection import MAX_HOSTS, Connection
from engine.target.reported_addresses import address_of, named_addresses

TIMEOUT = 1.5  # seconds for an API that may not be there
PATIENT_TIMEOUT = 3.0  # seconds for a port that has answered before
UNVERIFIED = (
    "The certificate of Patroni's API is not trusted. Set `ca` and `manager` in the service's connection."
)


async def list_via_server(node: Node, hosts: Sequence[str], scope: str) -> Listing | None:
    """Lists the cluster's members through the connection's URLs, or else the usual port of these hosts."""
    if node.control:  # the sockets of this host show the ports of its Patroni
        hosts = [host for host in hosts if not is_local(host)]
    elif all(map(is_local, hosts)):  # its API may listen only where the other members reach it
        own = (each for interface in psutil.net_if_addrs().values() for each in interface)
        hosts = [*hosts, *(each.address for each in own if each.family == AF_INET)]
    usual = [f"{scheme}://{address_of(host, USUAL_PORT)}" for host in hosts for scheme in ("http", "https")]
    urls = [url.replace("://:", f"://{address_of(node.host)}:") for url in node.connection.manager] or usual
    # Like plain HTTP, this only tells where to look: each member must then pass the service's own verification.
    apis = [Api(url, replace(node.connection, verify=False), TIMEOUT) for url in urls[:MAX_HOSTS]]
    for api, answer in zip(
        apis, await asyncio.gather(*(_get_or_empty(api, "/patroni") for api in apis)), strict=True
    ):
        if answer.get("patroni", {}).get("scope") == scope:
            return await _read_listing(api, node.connection, scope)
    return None


async def list_via_api(url: str, connection: Connection) -> Listing | None:
    api = Api(url, connection, PATIENT_TIMEOUT)
    scope = (await _get_or_empty(api, "/patroni")).get("patroni", {}).get("scope")
    listing = await _read_listing(api, connection, scope) if scope else None
    return listing and listing._replace(urls=listing.urls or [url])


async def identity(
    url: str, connection: Connection, addresses: Collection[str], port: int
) -> Identity | None:
    """Returns which member this API belongs to, or None if it isn't Patroni's. Before 3.1, it goes by address."""
    api = Api(url, connection, PATIENT_TIMEOUT)
    if "patroni" not in (own := await _get_or_empty(api, "/patroni")):
        return None
    rows, name = (await _get_or_empty(api, "/cluster"))["members"], own["patroni"].get("name")
    named = [row for row in rows if row["name"] == name or urlsplit(row["api_url"]).netloc in addresses]
    at_port = [row for row in rows if row["api_url"].endswith(f":{port}/patroni")]
    me: Json = next((found[0] for found in (named, at_port) if len(found) == 1), {})
    scope, system = str(own["patroni"]["scope"]), str(own["database_system_identifier"])
    return Identity(str(me.get("name", "")), scope, system, me.get("host", ""), me.get("port", 0))


async def _read_listing(api: Api, connection: Connection, scope: str) -> Listing | None:
    listed = (await _get_or_empty(api, "/cluster")).get("members", ())
    if not (rows := [row for row in listed if "api_url" in row and "host" in row][:MAX_HOSTS]):
        return None
    names = {address_of(row["host"], row.get("port", 5432)): row["name"] for row in rows}
    urls = sorted(filter(None, await asyncio.gather(*(_api_url(row, connection) for row in rows))))
    return Listing(scope, names, urls, "" if urls else UNVERIFIED)


async def _api_url(row: Json, connection: Connection) -> str:
    """Returns the URL of a member's API. With TLS, that needs a name that fits the certificate, or it is ""."""
    url = urlsplit(row["api_url"])
    address = address_of(url.hostname, url.port or USUAL_PORT)
    if url.scheme == "http":
        return f"http://{address}"
    urls = [f"https://{each}" for each in (address, *await named_addresses(address, [row["name"]]))]
    answers = await asyncio.gather(
        *(_get_or_empty(Api(each, connection, TIMEOUT), "/patroni") for each in urls)
    )
    return next((each for each, answer in zip(urls, answers, strict=True) if answer), "")


async def _get_or_empty(api: Api, path: str) -> Json:
    """Returns a page of the API, or {} if it is silent. It has its own thread, to not delay DNS lookups."""
    thread = ThreadPoolExecutor(1)
    try:
        with suppress(EngineError, TimeoutError):
            request = asyncio.get_running_loop().run_in_executor(thread, api.get, path)
            return await asyncio.wait_for(request, api.timeout)
        return {}
    finally:
        thread.shutdown(wait=False)
