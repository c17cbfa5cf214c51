"""The witness's client for one node of each system. It uses the usual library, and nothing of the engine."""

import base64
from abc import ABC, abstractmethod
from collections.abc import Iterable
from typing import Any, ClassVar

import asyncmy
import httpx
import nats
import psycopg
import pymongo
import redis.asyncio as redis
from redis.crc import key_slot

LOGIN = "app"  # the user, the password and the database of the SQL servers


class Client(ABC):
    """`place` is the key, table or stream of the records. Any exception means that the node gave no answer."""

    removed_by_run: ClassVar[bool] = False  # whether the run deletes the place, with the witness's records
    refusals: ClassVar[tuple[type[Exception], ...]] = ()  # errors that leave the connection usable
    connection: Any

    def __init__(self, address: str, place: str) -> None:
        self.host, _, port = address.partition(":")
        self.address, self.port, self.place = address, int(port), place

    @abstractmethod
    async def connect(self) -> None: ...

    async def prepare(self) -> str:
        """Creates or finds the place for the records, and returns its name."""
        return self.place

    @abstractmethod
    async def write(self, record: int) -> None: ...

    @abstractmethod
    async def read(self) -> Iterable[int | str]: ...

    @abstractmethod
    async def is_leader(self) -> bool:
        """Returns what the node says of itself."""

    async def close(self) -> None:
        await self.connection.close()


class Redis(Client):
    refusals = (redis.ResponseError,)

    async def connect(self) -> None:
        self.connection = redis.from_url(f"redis://{self.address}", decode_responses=True)

    async def write(self, record: int) -> None:
        await self.connection.sadd(self.place, record)

    async def read(self) -> Iterable[str]:
        return list(await self.connection.smembers(self.place))

    async def is_leader(self) -> bool:
        return "master" in await self.connection.role()

    async def close(self) -> None:
        await self.connection.aclose()


class RedisCluster(Redis):
    async def prepare(self) -> str:
        """A hash tag puts the records into the slot of the workload's key."""
        [key] = [key async for key in self.connection.scan_iter(_type="set") if "witness" not in key]
        return f"{self.place}{key}" if "{" in key else f"{self.place}{{{key}}}"

    async def is_leader(self) -> bool:
        slot = key_slot(self.place.encode())
        ranges = await self.connection.execute_command("CLUSTER", "SLOTS")
        return any(first <= slot <= last and owner[1] == self.port for first, last, owner, *_ in ranges)


class Sql(Client):
    async def query(self, statement: str) -> list[Any]:
        """Returns the last column of each row."""
        async with self.connection.cursor() as cursor:
            await cursor.execute(statement)
            return [row[-1] for row in await cursor.fetchall()] if cursor.description else []

    async def prepare(self) -> str:
        await self.query(f"create table if not exists {self.place} (record int primary key)")
        return self.place

    async def write(self, record: int) -> None:
        await self.query(f"insert into {self.place} values ({record})")

    async def read(self) -> Iterable[int]:
        return await self.query(f"select record from {self.place}")


class Postgres(Sql):
    refusals = (psycopg.errors.ReadOnlySqlTransaction,)

    async def connect(self) -> None:
        url = f"postgres://{LOGIN}:{LOGIN}@{self.address}/{LOGIN}"
        self.connection = await psycopg.AsyncConnection.connect(url, autocommit=True)

    async def is_leader(self) -> bool:
        return await self.query("select pg_is_in_recovery()") == [False]


class Galera(Sql):
    async def connect(self) -> None:
        self.connection = await asyncmy.connect(
            host=self.host, port=self.port, user=LOGIN, password=LOGIN, database=LOGIN, autocommit=True
        )

    async def read(self) -> Iterable[int]:
        await self.query("set wsrep_sync_wait = 1")
        return await super().read()

    async def is_leader(self) -> bool:
        return await self.query("show status like 'wsrep_ready'") == ["ON"]

    async def close(self) -> None:
        self.connection.close()


class MongoDb(Client):
    refusals = (pymongo.errors.NotPrimaryError,)

    async def connect(self) -> None:
        self.connection = pymongo.AsyncMongoClient(
            self.address, directConnection=True, w="majority", retryWrites=False
        )

    async def write(self, record: int) -> None:
        await self.connection.witness[self.place].insert_one({"_id": record})

    async def read(self) -> Iterable[int]:
        return list(await self.connection.witness[self.place].distinct("_id"))

    async def is_leader(self) -> bool:
        return bool((await self.connection.admin.command("hello"))["isWritablePrimary"])


class Http(Client):
    async def connect(self) -> None:
        self.connection = httpx.AsyncClient(base_url=f"http://{self.address}", trust_env=False, verify=False)

    async def request(self, method: str, path: str, body: object = None) -> Any:
        return (await self.connection.request(method, path, json=body)).raise_for_status().json()

    async def close(self) -> None:
        await self.connection.aclose()


class Etcd(Http):
    def key(self, suffix: str) -> str:
        return base64.b64encode(f"{self.place}{suffix}".encode()).decode()

    async def write(self, record: int) -> None:
        await self.request("POST", "/v3/kv/put", {"key": self.key(f"/{record}")})

    async def read(self) -> Iterable[str]:
        found = await self.request("POST", "/v3/kv/range", {"key": self.key("/"), "range_end": self.key("0")})
        return [base64.b64decode(entry["key"]).decode().split("/")[1] for entry in found.get("kvs", ())]

    async def is_leader(self) -> bool:
        status = await self.request("POST", "/v3/maintenance/status", {})
        return bool(status.get("leader") == status["header"]["member_id"])


class Consul(Http):
    async def write(self, record: int) -> None:
        assert await self.request("PUT", f"/v1/kv/{self.place}/{record}")

    async def read(self) -> Iterable[str]:
        keys = await self.request("GET", f"/v1/kv/{self.place}/?keys&consistent")
        return [key.split("/")[1] for key in keys]

    async def is_leader(self) -> bool:
        return bool((await self.request("GET", "/v1/agent/self"))["Stats"]["raft"]["state"] == "Leader")


class Nats(Client):
    """Writes to the workload's own stream, since each stream has its own elections."""

    removed_by_run = True
    IGNORED = "final-read"  # the workload skips subjects with this ending
    TO_MONITORING = 4000  # from the client port to the monitoring port

    async def connect(self) -> None:
        async def ignore(error: Exception) -> None: ...

        self.connection = await nats.connect(
            self.address,
            allow_reconnect=False,
            max_reconnect_attempts=1,
            reconnect_time_wait=0,
            error_cb=ignore,
        )

    async def prepare(self) -> str:
        [stream] = await self.connection.jetstream().streams_info()
        return str(stream.config.name)

    def subject(self, record: int | str) -> str:
        return f"$KV.{self.place.removeprefix('KV_')}.{record}.{self.IGNORED}"

    async def write(self, record: int) -> None:
        await self.connection.jetstream().publish(self.subject(record), b"1")

    async def read(self) -> Iterable[str]:
        info = await self.connection.jetstream().stream_info(self.place, subjects_filter=self.subject("*"))
        return [subject.split(".")[2] for subject in info.state.subjects or ()]

    async def is_leader(self) -> bool:
        async with httpx.AsyncClient(trust_env=False, verify=False) as monitoring:
            answer = await monitoring.get(
                f"http://{self.host}:{self.port + self.TO_MONITORING}/jsz?streams=1"
            )
        streams = {each["name"]: each for each in answer.json()["account_details"][0]["stream_detail"]}
        return bool(streams[self.place]["cluster"].get("leader") == f"n{self.port % 10}")
