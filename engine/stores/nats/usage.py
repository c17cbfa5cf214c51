import asyncio
from collections.abc import Collection, Mapping
from typing import Any, NamedTuple

import orjson

from engine.clients import Failed
from engine.clients.usage.asking import TIMEOUT, refused_by
from engine.clients.usage.reader import USUAL_REPLICAS, Reader, Usage, Volatile, first, words_of
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.stores.nats.client_options import nats_options
from engine.stores.nats.protocol import LOGIN_REFUSED, connect_once
from engine.target import Node
from engine.target.management_port import NATS_DISTANCE, management_client
from engine.wire import WANTS_LOGIN, WRONG_PASSWORD, WireError, reason

OWN = "KV_chaosboard_"  # begins the name of a workload's stream
NOT_ENABLED = (10039, 10076)  # JetStream's codes: for the account, and for the server
LIST_TIMEOUT = TIMEOUT - 1.0  # seconds; the list waits for the leader of each stream
MONITOR_TIMEOUT = 0.8  # seconds


class Facts(NamedTuple):
    servers: int
    streams: dict[str, Json] | None  # the configuration of each one in the account; None if it was not read
    hides_streams: bool = False  # another account may have streams in memory


class NatsReader(Reader[Facts]):
    noun = "stream"

    async def read(self, node: Node) -> Facts:
        connection = await _connect(node)
        try:
            greeting = connection._server_info
            peers = max(len(self.service.nodes), len(greeting.get("connect_urls", ())))
            streams = await self._streams(connection, bool(greeting.get("jetstream")))
        finally:
            await connection.close()
        hides_streams = bool(greeting.get("auth_required")) and await _may_hide_streams(node)
        return Facts(peers if greeting.get("cluster") else 1, streams, hides_streams)

    async def _streams(self, connection: Any, has_jetstream: bool) -> dict[str, Json] | None:
        from nats.errors import NoRespondersError

        off = Refused(
            f"JetStream is off in {self.service.name}, so it stores no data.",
            "Enable JetStream for the servers and for the user's account.",
        )
        streams: dict[str, Json] = {}
        while True:
            try:
                request = orjson.dumps({"offset": len(streams)})
                page = orjson.loads(
                    (await connection.request("$JS.API.STREAM.LIST", request, LIST_TIMEOUT)).data
                )
            except NoRespondersError:
                raise Failed("JetStream does not answer") if has_jetstream else off from None
            except TimeoutError:  # also if the user may not list them
                return None
            if page.get("error", {}).get("err_code") in NOT_ENABLED:
                raise off
            if "error" in page or page.get("missing"):
                return None
            streams |= {each["config"]["name"]: each["config"] for each in page.get("streams") or ()}
            if not page.get("streams") or len(streams) >= page["total"]:
                return streams

    def is_complete(self, answer: Facts) -> bool:
        return answer.streams is not None

    def names(self, answer: Facts) -> Collection[str]:
        return [name for name in answer.streams or () if not name.startswith((OWN, "$"))]

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts = first(answers) or Facts(len(self.service.nodes), None)
        copies = bool(self.like) and facts.streams is not None
        config: Json = {"num_replicas": min(USUAL_REPLICAS, facts.servers) or 1, "storage": "file"}
        if copies and not (config := (facts.streams or {}).get(self.like, {})):
            raise self.unknown_like(facts)
        is_async = config.get("persist_mode") == "async"
        settings = f"{count(config['num_replicas'], 'replica')} and {config['storage']} storage"
        settings += " with `persist_mode: async`" if is_async else ""
        words = self.as_like_has(settings) if copies else f"{settings}, chaosboard's default for a stream"
        # The clients of a key-value bucket read from any replica if its stream allows that.
        is_direct = self.like.startswith("KV_") and config.get("allow_direct") and config["num_replicas"] > 1
        read_from = self.read_from(usual="replicas" if is_direct else "leader")
        if read_from == "replicas" and "read_from" in self.url:
            words = words_of(["direct reads"], words)
        elif read_from == "replicas":
            words = f"direct reads, {words}"
        options = {"replicas_of": config["num_replicas"], "storage": config["storage"]}
        options |= {"persist_mode": "async"} if is_async else {}
        return Usage(options, read_from, words)

    def volatile(self, answers: Mapping[str, Facts]) -> tuple[Volatile, str]:
        """Returns whether a restart may lose a stream in memory, and why. Other accounts' streams are hidden."""
        facts, unknown = first(answers), f"Can't check whether {self.service.name} has streams in memory."
        if facts is None or facts.streams is None:
            return Volatile.ANY_NODE, f"{unknown} {self.obstacle or 'Its streams were not listed.'}"
        for name, config in sorted(facts.streams.items()):
            if config["storage"] == "memory" and not name.startswith(OWN):
                return Volatile.ANY_NODE, f"The stream {name} is stored only in memory."
        if any(answer.hides_streams for answer in answers.values()):
            return (
                Volatile.ANY_NODE,
                f"{unknown} Its monitoring port does not rule them out for other accounts.",
            )
        return Volatile.NONE, ""


async def _may_hide_streams(node: Node) -> bool:
    monitor = management_client(node, None, NATS_DISTANCE)
    try:
        async with asyncio.timeout(MONITOR_TIMEOUT):
            jetstream = orjson.loads((await monitor.get("/jsz")).body)
        return bool(jetstream["accounts"] > 1 and jetstream["memory"])
    except (WireError, TimeoutError, ValueError, KeyError):
        return True
    finally:
        await monitor.pool.close()


async def _connect(node: Node) -> Any:
    import nats

    errors: list[Exception] = []

    async def note(error: Exception) -> None:
        errors.append(error)

    try:
        return await connect_once(node, note)
    except (nats.errors.Error, OSError) as error:
        cause = errors[-1] if errors else error
        if LOGIN_REFUSED in str(cause):
            has_login = nats_options(node).keys() & {"user", "token"}
            raise refused_by(node, WRONG_PASSWORD if has_login else WANTS_LOGIN) from None
        raise Failed(reason(cause)) from None
