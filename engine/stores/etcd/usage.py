from base64 import b64encode
from collections.abc import Mapping

import orjson

from engine.clients.usage.asking import refused_by
from engine.clients.usage.reader import Reader, Usage, words_of
from engine.stores.etcd.protocol import describe_error, etcd_client
from engine.target import Node
from engine.wire import Lost

READ = orjson.dumps({"key": b64encode(b"chaosboard/").decode(), "serializable": True})


class EtcdReader(Reader[None]):
    async def read(self, node: Node) -> None:
        """Checks that the login may read the prefix chaosboard/. There are no settings to read."""
        async with etcd_client(node, connections=1) as member:
            answer = await member.request("POST", "/v3/kv/range", READ)
        if answer.status == 403:
            raise refused_by(node, "the user has no permission for the prefix chaosboard/")
        if answer.status != 200:
            raise Lost(describe_error(answer.status, answer.body))

    def usage(self, answers: Mapping[str, None]) -> Usage:
        if self.read_from() == "replicas":
            return Usage(read_from="replicas", words=words_of(["serializable reads"]))
        return Usage(words="etcd's defaults: linearizable reads")
