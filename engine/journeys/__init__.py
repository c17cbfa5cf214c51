"""A journey is what a user does: a few HTTP or gRPC requests in order. Its effects say where each pass must arrive.

`engine.experiment.journeys` reads the documents that `to_dict` writes, `player` performs a pass, and `trial` shows one.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from engine import kinds
from engine.formats import units
from engine.formats.json_object import Json
from engine.host.commands import CommandLine
from engine.journeys import templates
from engine.journeys.passes import random_ids
from engine.parameters import Privilege, dump, privileges
from engine.wire import grpc_methods
from engine.wire.words import without_secrets

KIND = "journey"  # where a journey is listed among probes
METHODS = ("get", "post", "put", "patch", "delete", "head", "options", "grpc")
GRPC = "GRPC"  # in place of the method of HTTP
SAFE_METHODS = ("GET", "HEAD", "OPTIONS")
ONCE, AT_LEAST_ONCE, AT_MOST_ONCE = TIMES = ("once", "at-least-once", "at-most-once")
MARKS = ("mark", "mark_number")
BUILT_IN = (*MARKS, *random_ids.FORMATS)  # placeholders of every request
PLACEHOLDERS = ("prefix", "page", "offset", "next")  # of an effect, beside what the setup keeps
REDIS_READS = (
    "GET", "HGET", "HGETALL", "HKEYS", "HMGET", "HVALS", "KEYS", "LRANGE", "MGET", "SMEMBERS", "SORT_RO", "XRANGE",
    "XREVRANGE", "ZRANGE", "ZRANGEBYSCORE", "ZREVRANGE",
)  # fmt: skip
MAX_NAME = 60  # characters
MAX_EFFECTS = 10
RATE = 5.0  # passes a second
TIMEOUT = 5.0  # seconds for each request
WITHIN = 10.0  # seconds that an effect may take


def store_labels() -> dict[str, str]:
    """Returns the keys by which data checks read databases, each with its name for people."""
    labels = {"sql": "SQL", "redis": "Redis"}
    for name, kind in kinds.every():
        labels |= {key: kind.label or name for key in kind.stores if key not in labels}
    return labels


@dataclass(frozen=True)
class Request:
    """One HTTP request, and what a good answer is. `url` is a path of the service, or a whole URL.

    Texts may have placeholders, and secrets are sealed: see `templates`.
    """

    method: str
    url: str
    headers: dict[str, str] = field(default_factory=dict)
    json: Any = None
    form: dict[str, Any] | None = None
    body: str | None = None
    status: tuple[str, ...] = ()  # any 2xx, after redirects, if empty
    contains: str = ""
    check: str = ""  # a JMESPath condition
    keep: dict[str, str] = field(default_factory=dict)  # by name; see `keeping.keeper`
    service: str = ""  # that of the journey if empty
    ca: str = ""  # file with the certificates to trust, for a whole URL
    verify: bool = True
    multipart: dict[str, Any] | None = None  # a file is a mapping of `file_bodies.FILE_KEYS`
    base64: str | None = None  # a body of any bytes
    redirects_to: str = ""  # the path to which the first answer must redirect; * is any text
    poll: float = 0.0  # seconds for which the request is repeated until its answer is good
    descriptors: str | list[str] = ""  # the files with the types of a gRPC method; empty to ask the server

    @property
    def descriptor_files(self) -> list[str]:
        files = [self.descriptors] if isinstance(self.descriptors, str) else self.descriptors
        return [file for file in files if file]

    @property
    def line(self) -> str:
        """Returns the method and URL, as in `POST /orders`, without secrets."""
        return f"{self.method} {without_secrets(templates.hide_secrets(self.url))}"

    @property
    def changes_data(self) -> bool:
        return grpc_methods.writes(self.url) if self.method == GRPC else self.method not in SAFE_METHODS

    @property
    def sent(self) -> tuple[Any, ...]:
        """Returns the parts of the request that may have placeholders and secrets."""
        return self.url, self.headers, self.json, self.form, self.body, self.multipart

    def to_dict(self) -> Json:
        bodies = {"json": self.json, "form": self.form, "body": self.body}
        bodies |= {"multipart": self.multipart, "base64": self.base64}
        statuses = [int(status) if status.isdecimal() else status for status in self.status]
        rest = {
            "status": statuses[0] if len(statuses) == 1 else statuses,
            "redirects_to": self.redirects_to,
            "contains": self.contains,
            "check": self.check,
            "keep": self.keep,
            "poll": self.poll and units.show(self.poll, "duration"),
            "ca": self.ca,
            "descriptors": self.descriptors,
        }
        return {
            self.method.lower(): self.url,
            **_without_empty({"service": self.service, "headers": self.headers}),
            **{key: value for key, value in bodies.items() if value is not None},
            **_without_empty(rest),
            **({} if self.verify else {"verify": False}),
        }


@dataclass(frozen=True)
class Effect:
    """Lists the marks that arrived somewhere. It has one source: `request`, `sql`, `redis`, `command` or `query`."""

    name: str
    times: str = ONCE
    within: float | None = None
    request: Request | None = None
    sql: str = ""
    redis: tuple[str, ...] = ()
    command: CommandLine | None = None
    service: str = ""  # that is read; that of the journey if empty
    database: str = ""  # that of the service's connection if empty
    find: str = ""  # JMESPath of the entries in a JSON answer
    next: str = ""  # JMESPath of the next page's URL or cursor
    store: str = ""  # the key of `query` in a document, such as mongodb
    query: str = ""
    requires: str = ""  # the name of the effect that must list each mark of this one
    by: str = ""  # the name of a value that a step keeps, which stands for the mark

    @property
    def store_key(self) -> str:
        """Returns the type of database that this check reads, such as "sql", or "" if it reads none."""
        return "sql" if self.sql else "redis" if self.redis else self.store

    @property
    def patience(self) -> float:
        """Returns the seconds that a mark may take to arrive."""
        return self.within or WITHIN

    @property
    def may_be_lost(self) -> bool:
        return self.times == AT_MOST_ONCE

    @property
    def may_repeat(self) -> bool:
        return self.times == AT_LEAST_ONCE

    @property
    def line(self) -> str:
        """Returns what is read, in a few words. A command's arguments are left out, as they may hold secrets."""
        if self.request:
            return self.request.line
        return (
            self.command.program if self.command else " ".join((self.sql or self.query).split() or self.redis)
        )

    def to_dict(self) -> Json:
        source = {
            "service": self.service,
            "sql": self.sql,
            "redis": [*self.redis],
            self.store: self.query,
            **(dump(self.command) if self.command else {}),
        }
        return {
            "name": self.name,
            **(self.request.to_dict() if self.request else {}),
            **_without_empty({**source, "database": self.database, "find": self.find, "next": self.next}),
            **_without_empty({"by": self.by}),
            "times": self.times,
            **_without_empty({"requires": self.requires}),
            **({} if self.within is None else {"within": units.show(self.within, "duration")}),
        }


@dataclass(frozen=True)
class Journey:
    """Times are in seconds. `tolerance` and `expect` are as an experiment's document has them."""

    name: str
    steps: tuple[Request, ...]
    service: str = ""  # empty: the experiment's target, or the service that stores the journey
    rate: float = RATE
    timeout: float = TIMEOUT
    setup: tuple[Request, ...] = ()
    effects: tuple[Effect, ...] = ()
    users: int | None = None
    tolerance: dict[str, str] = field(default_factory=dict)
    expect: Json = field(default_factory=dict)

    @property
    def requests(self) -> tuple[Request, ...]:
        """Returns the setup, then the steps. A failed pass names its request by the position here."""
        return *self.setup, *self.steps

    @property
    def line(self) -> str:
        """Returns the steps in one line, as in `POST /orders, GET /orders/{id}`."""
        return ", ".join(step.line for step in self.steps)

    @property
    def changes_data(self) -> bool:
        return any(step.changes_data for step in self.steps)

    def sends(self, placeholder: str) -> bool:
        return placeholder in templates.names([step.sent for step in self.steps])

    def ids_of(self, effect: Effect) -> set[str]:
        """Returns the names of the values that steps keep and the data check needs to find a pass."""
        used = {effect.by, *templates.names(effect.request.sent if effect.request else ())}
        used -= {*PLACEHOLDERS, *(name for request in self.setup for name in request.keep)} - {effect.by}
        return used & {name for step in self.steps for name in step.keep}

    def has_own_pages(self, effect: Effect) -> bool:
        """Returns whether the data check asks for one page for each pass, such as `/orders/{id}`."""
        used = templates.names(effect.request.sent if effect.request else ())
        return not {*MARKS, *self.ids_of(effect)}.isdisjoint(used)

    @property
    def acknowledging_step(self) -> int:
        """Returns the index of the step that acknowledges a pass: the last that changes data, or else the last.

        It is a later one if that keeps an id which an effect needs.
        """
        ids = {name for effect in self.effects for name in self.ids_of(effect)}
        changing = (i for i, step in enumerate(self.steps) if step.changes_data or ids & step.keep.keys())
        return max(changing, default=len(self.steps) - 1)

    @property
    def longest_pass(self) -> float:
        """Returns the most seconds that a pass can take, even if a 401 makes it log in and send again."""
        polls = sum(request.poll for request in (*self.setup, *self.requests))
        return polls + self.timeout * (len(self.steps) + (2 * len(self.setup) + 1 if self.setup else 0))

    @property
    def services(self) -> tuple[str, ...]:
        """Returns all services that the journey names: its own, and those of its requests and effects."""
        parts: tuple[Journey | Request | Effect, ...] = (self, *self.requests, *self.effects)
        return tuple(dict.fromkeys(part.service for part in parts if part.service))

    def privileges(self, where: str = "") -> list[Privilege]:
        """Returns the programs that the journey runs, and the secrets and files of this host that it reads."""
        taken = []
        for place, request in self._placed_requests():
            taken += [Privilege(place, "secret", name) for name in templates.references(request.sent)]
            taken += [Privilege(f"{place}.descriptors", "file", file) for file in request.descriptor_files]
            if request.ca not in ("", "system"):
                taken.append(Privilege(f"{place}.ca", "ca", request.ca))
        for i, effect in enumerate(self.effects):
            taken += privileges(effect.command, f"effects.{i}") if effect.command else []
        return [Privilege(f"{where}.{p.where}".lstrip("."), p.kind, p.name) for p in taken]

    def _placed_requests(self) -> Iterator[tuple[str, Request]]:
        yield from ((f"setup.{i}", request) for i, request in enumerate(self.setup))
        yield from ((f"steps.{i}", request) for i, request in enumerate(self.steps))
        yield from ((f"effects.{i}", e.request) for i, e in enumerate(self.effects) if e.request)

    def to_dict(self) -> Json:
        return _without_empty(
            {
                "name": self.name,
                "service": self.service,
                "rate": units.show(self.rate, "rate"),
                "timeout": units.show(self.timeout, "duration"),
                "users": self.users,
                "setup": [request.to_dict() for request in self.setup],
                "steps": [request.to_dict() for request in self.steps],
                "effects": [effect.to_dict() for effect in self.effects],
                "tolerance": self.tolerance,
                "expect": self.expect,
            }
        )


def _without_empty(values: Json) -> Json:
    return {key: value for key, value in values.items() if value}
