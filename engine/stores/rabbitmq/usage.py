import asyncio
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Any, NamedTuple

import orjson

from engine.clients.usage.asking import TIMEOUT
from engine.clients.usage.reader import FROM_URL, Reader, Usage, Volatile, first
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.stores.rabbitmq.client_options import amqp_endpoint
from engine.stores.rabbitmq.protocol import QUEUE_PREFIX, Channel
from engine.target import Node
from engine.target.management_port import Management, rabbitmq_api
from engine.wire import WireError

TYPES = ("quorum", "classic")  # that the workload can declare
PROBED = "chaosboard"  # the queue whose leader the probe shows by default
COLUMNS = "name,vhost,type,durable,exclusive,members,messages,messages_persistent"
API_TIMEOUT = TIMEOUT - 1.0  # seconds


class Facts(NamedTuple):
    queues: list[Json] | None  # of all virtual hosts, without those of workloads; None if they were not read
    default_type: str = ""  # of the virtual host
    sees_all: bool = True  # the user sees the queues of all virtual hosts


class RabbitmqReader(Reader[Facts]):
    noun = "queue"

    @property
    def _vhost(self) -> str:
        return self.service.connection.database or "/"

    async def read(self, node: Node) -> Facts:
        endpoint = amqp_endpoint(node)
        await (await Channel.open(endpoint)).close()
        api = rabbitmq_api(node, endpoint.user, endpoint.password, None, True)
        try:
            with suppress(WireError, TimeoutError, ValueError):
                async with asyncio.timeout(API_TIMEOUT):
                    queues, vhosts, user = await asyncio.gather(
                        _get(api, f"queues?columns={COLUMNS}"),
                        _get(api, "vhosts?columns=name,default_queue_type"),
                        _get(api, "whoami"),
                    )
                own: Json = next((vhost for vhost in vhosts if vhost["name"] == self._vhost), {})
                others = [queue for queue in queues if not queue["name"].startswith(QUEUE_PREFIX)]
                sees_all = any(tag in user["tags"] for tag in ("monitoring", "administrator"))
                return Facts(others, own.get("default_queue_type", ""), sees_all)
        finally:
            await api.pool.close()
        return Facts(None)

    def is_complete(self, answer: Facts) -> bool:
        return answer.queues is not None

    def _in_vhost(self, facts: Facts) -> dict[str, Json]:
        return {queue["name"]: queue for queue in facts.queues or () if queue["vhost"] == self._vhost}

    def _types(self, facts: Facts) -> dict[str, str]:
        """Maps the name of each queue that a test queue could imitate to its type."""
        return {
            name: queue["type"]
            for name, queue in self._in_vhost(facts).items()
            if queue.get("type") in TYPES and not queue.get("exclusive") and not name.startswith("amq.")
        }

    def names(self, answer: Facts) -> Collection[str]:
        return self._types(answer).keys() - {PROBED}

    def usage(self, answers: Mapping[str, Facts]) -> Usage:
        facts = first(answers) or Facts(None)
        options, words = (
            self._options_like_queue(facts)
            if self.like and facts.queues is not None
            else self._default_options(facts)
        )
        if asked := self.asked("queue_type", "durable"):
            keeps_type = asked.get("queue_type") in (None, options["queue_type"])
            options = options | asked if keeps_type else asked
            lasts = "durable" if options.get("durable", True) else "transient"
            words = f"a {lasts} {options['queue_type']} queue, {FROM_URL}"
        return Usage(options, "leader", f"confirmed, persistent messages and {words}")

    def _options_like_queue(self, facts: Facts) -> tuple[Json, str]:
        if not (queue := self._in_vhost(facts).get(self.like)):
            raise self.unknown_like(facts)
        if queue["type"] not in TYPES:
            why = (
                f"{self.like} is a {queue['type']}, which can't be tested. Choose a quorum or classic queue."
            )
            raise BadInput([Problem("like", why)])
        options = {"queue_type": queue["type"], "durable": queue["durable"]}
        words = f"a {'durable' if queue['durable'] else 'transient'} {queue['type']} queue"
        if queue["type"] == "quorum" and queue.get("members"):
            options["members"] = len(queue["members"])
            words = f"a quorum queue of {count(options['members'], 'member')}"
        self.has_copied = True
        return options, f"{words}, like the queue {self.like}"

    def _default_options(self, facts: Facts) -> tuple[Json, str]:
        types = set(self._types(facts).values())
        if len(types) == 1:
            chosen, source = types.pop(), "the type of all existing queues"
        elif facts.default_type in TYPES:
            chosen, source = facts.default_type, "the default type of the virtual host"
        else:
            chosen, source = "classic", "RabbitMQ's default type"
        return {"queue_type": chosen}, f"a durable {chosen} queue, {source}"

    def volatile(self, answers: Mapping[str, Facts]) -> tuple[Volatile, str]:
        """Returns whether a restart may lose messages, and why. Any node lists the whole cluster's queues."""
        facts = first(answers) or Facts(None)
        unknown = f"Can't check whether {self.service.name} has transient messages."
        if facts.queues is None:
            return Volatile.ANY_NODE, f"{unknown} {self.obstacle or 'Its management API was not read.'}"
        why = next(filter(None, map(_why_volatile, facts.queues)), "")
        if not (why or facts.sees_all):
            why = f"{unknown} Its user lacks the tag `monitoring`."
        return Volatile.ANY_NODE if why else Volatile.NONE, why


def _why_volatile(queue: Json) -> str:
    name = queue["name"]
    if not queue["durable"]:
        return f"The queue {name} is not durable, so it ends with its node."
    if queue.get("type", "classic") != "classic":
        return ""
    if "messages_persistent" not in queue:
        return f"The classic queue {name} may hold transient messages: RabbitMQ has no statistics of it."
    if queue.get("messages", 0) > queue["messages_persistent"]:
        return f"The classic queue {name} holds transient messages, which a restart discards."
    return ""


async def _get(api: Management, path: str) -> Any:
    """Returns a JSON page of the management API. Raises WireError or ValueError."""
    answer = await api.get(f"/api/{path}")
    if answer.status != 200:
        raise ValueError(f"status {answer.status}")
    return orjson.loads(answer.body)
