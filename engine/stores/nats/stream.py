"""Requests to JetStream about the workload's stream, and the reading of one server's own copy of it."""

import time
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import orjson

from engine.clients import Behind, Failed, Gone
from engine.formats.json_object import Json
from engine.runtime.clock import NS

TIMEOUT = 2.0  # seconds for an answer; a request gets none during an election
NO_STREAM = 10059
BATCH = 5000  # messages
PLACEMENT_TIMEOUT = 10.0  # seconds, and
MAX_PLACEMENTS = 60  # attempts to get a consumer on a certain server
CONSUMER = {
    "deliver_policy": "all",
    "ack_policy": "none",
    "num_replicas": 1,
    "mem_storage": True,
    "inactive_threshold": 30 * NS,
}


@dataclass(frozen=True)
class Stream:
    """Its methods raise Failed, and the errors of the library's `connection`."""

    connection: Any
    name: str

    async def _ask(self, subject: str, request: Json | None = None) -> Json:
        body = orjson.dumps(request) if request else b""
        answer: Json = orjson.loads((await self.connection.request(f"$JS.API.{subject}", body, TIMEOUT)).data)
        if error := answer.get("error"):
            code = error.get("err_code")
            raise _Refusal(f"{error.get('description')} ({code})", code)
        return answer

    async def members(self) -> dict[str, Json]:
        """Maps each server with a copy of the stream to its state, as the leader sees it. Raises Gone."""
        try:
            group = (await self._ask(f"STREAM.INFO.{self.name}")).get("cluster")
        except _Refusal as refusal:
            if refusal.code == NO_STREAM:
                raise Gone("stream") from None
            raise
        if group is None:  # a server without a cluster
            return {}
        if not group.get("leader"):
            raise Failed("the stream has no leader")
        return {group["leader"]: {"current": True}} | {
            peer["name"]: peer for peer in group.get("replicas", ())
        }

    async def copy_on(self, server: str, last: str) -> dict[str, bytes]:
        """Reads each key's latest value from one server's own copy. Raises Behind if it lacks the key `last`."""
        consumer = f"{self.name}.{await self._consumer_on(server)}"
        inbox = await self.connection.subscribe(self.connection.new_inbox())
        pull = orjson.dumps({"batch": BATCH, "expires": int(TIMEOUT / 2 * NS)})
        values: dict[str, bytes] = {}
        received = 0
        while last not in values:
            await self.connection.publish(f"$JS.API.CONSUMER.MSG.NEXT.{consumer}", pull, reply=inbox.subject)
            if not (batch := await _receive_batch(inbox, last)):
                break
            received += len(batch)
            if batch[-1].metadata.sequence.consumer != received:
                raise Failed("messages were dropped on the way from the server")
            values |= {_key(message): message.data for message in batch}
        with suppress(TimeoutError):  # it also expires by itself
            await self._ask(f"CONSUMER.DELETE.{consumer}")
        if last not in values:
            raise Behind("it has not delivered the stream's last message yet")
        return values

    async def _consumer_on(self, server: str) -> str:
        """Creates consumers until JetStream happens to place one on `server`, and returns its name."""
        request = {"stream_name": self.name, "config": CONSUMER}
        end = time.monotonic() + PLACEMENT_TIMEOUT
        for _ in range(MAX_PLACEMENTS):
            with suppress(TimeoutError):  # JetStream may choose a server that has just gone down
                consumer = await self._ask(f"CONSUMER.CREATE.{self.name}", request)
                if consumer.get("cluster", {}).get("leader") == server:
                    return str(consumer["name"])
                await self._ask(f"CONSUMER.DELETE.{self.name}.{consumer['name']}")
            if time.monotonic() > end:
                break
        raise Failed(f"JetStream places no consumer on {server}")


class _Refusal(Failed):
    def __init__(self, text: str, code: int) -> None:
        super().__init__(text)
        self.code = code


async def _receive_batch(inbox: Any, last: str) -> list[Any]:
    """Returns the messages of one pull, up to the key `last`, a full batch or a timeout."""
    messages: list[Any] = []
    with suppress(TimeoutError):
        while len(messages) < BATCH:
            message = await inbox.next_msg(TIMEOUT)
            if message.subject == inbox.subject:  # a status, which ends the pull
                break
            messages.append(message)
            if _key(message) == last:
                break
    return messages


def _key(message: Any) -> str:
    return str(message.subject.rpartition(".")[2])
