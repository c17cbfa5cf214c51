"""The usual lock of Redis: a key that expires, whose random value only its holder knows."""

import math
import secrets
from typing import Any

from engine.clients import LIFETIME, Failed
from engine.records.calls import BUSY, FENCED, NOT_HOLDER, Call
from engine.stores.redis.operations import Operations

RELEASE = "if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end return redis.call('DEL', KEYS[1])"
FENCED_SET = """
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[2], ARGV[2], 'EX', ARGV[3]) return 1
"""


class LockOperations(Operations):
    @property
    def lock(self) -> str:
        return self.key_of("lock")

    async def acquire(self, call: Call) -> Any:
        token, lease = secrets.token_hex(8), call.value["lease"]
        if not await self.session.change("SET", self.lock, token, "NX", "PX", math.ceil(lease * 1000)):
            raise Failed(BUSY)
        return {"token": token, "lease": lease}

    async def release(self, call: Call) -> Any:
        if not await self.session.change("EVAL", RELEASE, 1, self.lock, call.value["token"]):
            raise Failed(NOT_HOLDER)
        return call.value

    async def update(self, call: Call) -> Any:
        """Writes the value that the lock guards. A fenced write fails unless the token still holds the lock."""
        token, number = call.value["token"], call.value["to"]
        if not call.value["fenced"]:
            await self.write(Call("write", number, call.key))
        elif not await self.session.change(
            "EVAL", FENCED_SET, 2, self.lock, self.key(call), token, number, LIFETIME
        ):
            raise Failed(FENCED)
        return call.value
