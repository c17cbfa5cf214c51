"""One connection to a Kafka broker. aiokafka encodes the messages and computes the logins.

Its producer and consumer are not used: they repeat requests, and then can't tell whether an earlier one was applied.
"""

import asyncio
import io
import ssl
import struct
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self

from engine.target import join_address
from engine.wire import (
    CLOSED_EARLY,
    CONNECTION_CLOSED,
    WRONG_PASSWORD,
    Diagnosis,
    Lost,
    NotConnected,
    WireError,
    reason,
)
from engine.wire.dial import open_connection

MECHANISMS = ("SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN")  # of SASL, the strongest first
MAX_ANSWER = 128 << 20  # bytes; text and TLS alerts read as a larger size
NOT_KAFKA = "not a response from a Kafka broker"
CONTROLLER = "it is the port of a KRaft controller; use the port of the broker's client listener"
WANTS_SASL = Diagnosis("it wants a SASL login; fill in user and password in the service's connection", "user")
NO_SASL = Diagnosis("this listener has no SASL; remove the user from the service's connection", "options")
OUT_OF_RANGE, UNKNOWN_TOPIC, NOT_LEADER, DENIED, BAD_TIMESTAMP = 1, 3, 6, 29, 32
ILLEGAL_SASL_STATE = 34
FETCH_API, METADATA_API = 1, 3
TOPIC_RESOURCE, BROKER_RESOURCE = 2, 4
# By host, port and user: the mechanism to try first. Each wrong one costs a connection, and a pause of the broker.
_first_mechanisms: dict[tuple[str, int, str], str] = {}


class ServerError(WireError):
    """The broker answered with an error code."""

    def __init__(self, code: int, about: str = "", words: str | None = None) -> None:
        from aiokafka.errors import UnknownError, for_code

        known = for_code(code)
        name = f"error {code}" if known is UnknownError or not hasattr(known, "message") else known.message
        super().__init__(": ".join(filter(None, (about, name, words))))
        self.code = code


@dataclass
class Settings:
    """`mechanisms` are those that may be tried."""

    tls: ssl.SSLContext | None = None
    user: str = ""
    password: str = field(default="", repr=False)
    mechanisms: Sequence[str] = MECHANISMS


class Partition(NamedTuple):
    topic: str
    number: int
    leader: int  # the id of a broker; -1 if there is none
    replicas: tuple[int, ...] = ()  # the ids of brokers
    in_sync: tuple[int, ...] = ()

    @property
    def is_whole(self) -> bool:
        """Whether all replicas are in sync."""
        return len(self.replicas) == len(self.in_sync)

    def __str__(self) -> str:
        return f"{self.topic}-{self.number}"


class Metadata(NamedTuple):
    """A cluster as one broker knows it."""

    cluster: str
    brokers: dict[int, str]  # the advertised address of each live one, by its id
    topics: dict[str, list[Partition]]
    errors: dict[str, int]  # of the topics that were asked for and are not in `topics`
    controller: int = -1  # the broker that takes administrative requests; with KRaft, any one

    def partitions(self, topic: str) -> list[Partition]:
        """Returns the topic's partitions. Raises ServerError if it is missing or hidden from this user."""
        if topic not in self.topics:
            raise ServerError(self.errors.get(topic, UNKNOWN_TOPIC), f"topic {topic}")
        return self.topics[topic]


class Broker:
    """Takes one request at a time, and sends it once. After Lost or a cancellation, it is closed."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader, self._writer = reader, writer
        self._versions: dict[int, tuple[int, int]] = {}
        self._requests = 0
        self.known = Metadata("", {}, {}, {})  # without topics, when the connection was opened

    @classmethod
    async def open(cls, host: str, port: int, settings: Settings) -> Self:
        """Connects and logs in. Raises NotConnected."""
        try:
            if settings.user:
                return await cls._open_with_login(host, port, settings)
            return await cls._open_without_login(host, port, settings)
        except Lost as error:
            raise NotConnected(*error.args) from None

    @classmethod
    async def _connect_and_negotiate(cls, host: str, port: int, settings: Settings) -> Self:
        from aiokafka.protocol.admin import ApiVersionRequest

        try:
            broker = cls(*await open_connection(host, port, settings.tls))
        except OSError as error:
            raise NotConnected(reason(error)) from None
        answer = await broker.ask(ApiVersionRequest())
        broker._versions = {key: (least, most) for key, least, most in answer.api_versions}
        if METADATA_API not in broker._versions:
            broker.close()
            raise NotConnected(CONTROLLER)
        return broker

    @classmethod
    async def _open_without_login(cls, host: str, port: int, settings: Settings) -> Self:
        """Connects without a login. Raises LoginError if the listener needs SASL, which it shows by closing."""
        from aiokafka.protocol.admin import SaslHandShakeRequest

        broker = await cls._connect_and_negotiate(host, port, settings)
        try:
            broker.known = await broker.metadata([])
        except Lost:
            with await cls._connect_and_negotiate(host, port, settings) as other:
                if (await other.ask(SaslHandShakeRequest(MECHANISMS[0]))).enabled_mechanisms:
                    raise LoginError(WANTS_SASL) from None
            raise
        return broker

    @classmethod
    async def _open_with_login(cls, host: str, port: int, settings: Settings) -> Self:
        """Tries each mechanism that the broker offers. Without TLS, PLAIN never follows a refused SCRAM."""
        from aiokafka.protocol.admin import SaslHandShakeRequest

        offered: Sequence[str] = MECHANISMS
        refusal, key = None, (host, port, settings.user)
        for name in sorted(settings.mechanisms, key=lambda name: name != _first_mechanisms.get(key)):
            if name not in offered or (refusal and name == "PLAIN" and not settings.tls):
                continue
            _first_mechanisms[key] = name  # now, since a timeout may end this attempt
            broker = await cls._connect_and_negotiate(host, port, settings)
            try:
                answer = await broker.ask(SaslHandShakeRequest(name))
                if answer.error_code == ILLEGAL_SASL_STATE:
                    raise LoginError(NO_SASL)
                offered = answer.enabled_mechanisms
                if not answer.error_code and not (refusal := await broker.log_in(name, settings)):
                    broker.known = await broker.metadata([])
                    return broker
            except BaseException:
                broker.close()
                raise
            broker.close()
        _first_mechanisms.pop(key, None)
        if refusal:
            raise LoginError(WRONG_PASSWORD.quoting(refusal))
        tried = " or ".join(settings.mechanisms)
        raise LoginError(Diagnosis(f"it offers SASL {', '.join(offered)}, and not {tried}", "options"))

    async def log_in(self, mechanism: str, settings: Settings) -> str:
        """Logs in with one SASL mechanism. Returns why that was refused, or ""."""
        from aiokafka.conn import SaslPlainAuthenticator, ScramAuthenticator
        from aiokafka.protocol.admin import SaslAuthenticateRequest

        login = {"sasl_plain_username": settings.user, "sasl_plain_password": settings.password}
        loop, said = asyncio.get_running_loop(), None
        if mechanism == "PLAIN":
            steps = SaslPlainAuthenticator(loop=loop, **login)
        else:
            steps = ScramAuthenticator(loop=loop, sasl_mechanism=mechanism, **login)
        try:
            while step := await steps.step(said):
                answer = await self.ask(SaslAuthenticateRequest(step[0]))
                if answer.error_code:
                    return str(answer.error_message or "authentication failed")
                said = answer.sasl_auth_bytes
        except (ValueError, KeyError, AssertionError):
            return "the broker does not prove that it knows the password"
        return ""

    @property
    def is_open(self) -> bool:
        return not (self._writer.is_closing() or self._reader.at_eof())

    @property
    def serves_as_follower(self) -> bool:
        """Returns whether the broker serves reads from follower replicas, which needs Kafka 2.4."""
        return self._versions.get(FETCH_API, (0, 0))[1] >= 11

    async def ask(self, request: Any) -> Any:
        """Sends an `aiokafka.protocol` request once, and returns the answer. Raises NotConnected or Lost."""
        from aiokafka.errors import IncompatibleBrokerVersion

        if not self.is_open:
            raise NotConnected(CONNECTION_CLOSED)
        try:
            message = request.prepare(self._versions)
        except (IncompatibleBrokerVersion, NotImplementedError) as error:
            raise NotConnected(f"the client does not support this broker's version: {error}") from None
        self._requests += 1
        data = message.build_request_header(self._requests, "chaosboard").encode() + message.encode()
        try:
            self._writer.write(len(data).to_bytes(4) + data)
            return await self._read_response(message)
        except BaseException:
            self.close()
            raise

    async def _read_response(self, message: Any) -> Any:
        try:
            size, number = struct.unpack(">II", head := await self._reader.readexactly(8))
            if size > MAX_ANSWER or number != self._requests:
                raise Lost(NOT_KAFKA)
            body = io.BytesIO(head[4:] + await self._reader.readexactly(size - 4))
            message.parse_response_header(body)
            return message.RESPONSE_TYPE.decode(body)
        except EOFError:
            raise Lost(CLOSED_EARLY) from None
        except OSError as error:
            raise Lost(reason(error)) from None
        except (ValueError, struct.error):
            raise Lost(NOT_KAFKA) from None

    async def metadata(self, topics: list[str] | None) -> Metadata:
        """Returns the metadata of these topics, or of all for None. It never creates a topic."""
        from aiokafka.protocol.metadata import MetadataRequest

        answer = await self.ask(MetadataRequest(topics, allow_auto_topic_creation=False))
        if answer.API_VERSION < 4:  # which would have ignored the flag; the first request names no topic
            raise NotConnected("the broker is older than Kafka 0.11")
        brokers = {number: join_address(host, port) for number, host, port, _ in answer.brokers}
        known = Metadata(answer.cluster_id or "", brokers, {}, {}, answer.controller_id)
        for code, name, _, rows in answer.topics:
            if code:
                known.errors[name] = code
            else:
                known.topics[name] = sorted(
                    Partition(name, number, leader, tuple(replicas), tuple(in_sync))
                    for _, number, leader, replicas, in_sync, *_ in rows
                )
        return known

    async def settings(self, broker: int, *names: str) -> dict[str, str]:
        """Returns this broker's settings. Raises ServerError if it has another id, or the user lacks the right."""
        return await self._describe(BROKER_RESOURCE, str(broker), names)

    async def topic_settings(self, topic: str, *names: str) -> dict[str, str]:
        """Returns the topic's settings. Raises ServerError if the user may not read them."""
        return await self._describe(TOPIC_RESOURCE, topic, names)

    async def _describe(self, resource: int, name: str, settings: Sequence[str]) -> dict[str, str]:
        from aiokafka.protocol.admin import DescribeConfigsRequest

        answer = await self.ask(DescribeConfigsRequest([(resource, name, list(settings))]))
        code, words, _, _, entries = answer.resources[0]
        if code:
            raise ServerError(code, words=words)
        return {entry[0]: entry[1] for entry in entries}

    def close(self) -> None:
        self._writer.transport.abort()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class LoginError(NotConnected):
    """The broker works, but not with the login of the connection."""
