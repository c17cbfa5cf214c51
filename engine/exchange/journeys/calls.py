"""Requests as a paste describes them, before they become a journey."""

import re
from dataclasses import dataclass, field
from typing import Any

import orjson

from engine.errors import Problem
from engine.formats.json_object import Json
from engine.journeys import GRPC
from engine.secrets import masked_url
from engine.wire import grpc_methods

VARIABLE = re.compile(r"\{\{([\w$.-]+)\}\}")  # a value that the paste lacks, in Postman's notation
UNIQUE = "{{$guid}}"  # a value that differs each time
FORM = "application/x-www-form-urlencoded"
READING = ("GET", "HEAD", "OPTIONS")
MAX_FIELDS = 20_000  # of an answer, that are searched
_ORIGIN = re.compile(r"(?:\w+://|(?=\{\{))[^/?]*")


@dataclass(frozen=True)
class Answer:
    """What the service answered, or its documentation promises. `fields` are as `fields_of` returns them.

    Of a recorded answer, `offers` has the values that later requests repeat, by the expressions that keep them.
    `shows` are the typed texts in it, `good` the keys that ask for such an answer, and `page` the URL of its last redirect.
    `numbers` are the `offers` that are numbers in JSON.
    """

    status: int
    fields: dict[str, str] = field(default_factory=dict)
    cookies: dict[str, str] = field(default_factory=dict)
    offers: dict[str, str] = field(default_factory=dict)
    shows: list[str] = field(default_factory=list)
    good: Json = field(default_factory=dict)
    page: str = ""
    numbers: list[str] = field(default_factory=list)


@dataclass(frozen=True)
class Call:
    """One request. `url` may lack its origin, and any text may contain a `VARIABLE`.

    `gives` has the variables that the paste reads from the answer, each with its JMESPath expression.
    `examples` has values for variables that no earlier answer gives. `summary` says what the request is for.
    `roles` says of a field whether it was `typed`, `chosen` or a `password`.
    `creates` has the texts in `url` that name a new thing. `secrets` are the values that the paste declares as logins.
    """

    place: str
    method: str
    url: str
    headers: dict[str, str] = field(default_factory=dict)
    body: str | None = None
    answer: Answer | None = None
    gives: dict[str, str] = field(default_factory=dict)
    examples: dict[str, str] = field(default_factory=dict)
    summary: str = ""
    tls: Json = field(default_factory=dict)  # `ca` and `verify`, as a journey's request has them
    roles: dict[str, str] = field(default_factory=dict)
    creates: list[str] = field(default_factory=list)
    is_base64: bool = False  # of the body
    secrets: list[str] = field(default_factory=list)
    descriptors: str | list[str] = ""  # as a journey's gRPC request has them

    @classmethod
    def from_dict(cls, data: Json) -> "Call":
        """Builds a call from the output of `dataclasses.asdict`."""
        return cls(**data | {"answer": data["answer"] and Answer(**data["answer"])})

    @property
    def changes_data(self) -> bool:
        return grpc_methods.writes(self.url) if self.method == GRPC else self.method not in READING

    @property
    def adds_to_collection(self) -> bool:
        """Returns whether an OpenAPI operation creates something. A PUT does unless its path ends in an id."""
        return self.method == "POST" or (
            self.method == "PUT" and not self.path.partition("?")[0].rstrip("/").endswith("}}")
        )

    @property
    def origin(self) -> str:
        """Returns the URL's origin, such as `https://host:8443`, a variable that stands for it, or ""."""
        return match[0] if (match := _ORIGIN.match(self.url)) else ""

    @property
    def path(self) -> str:
        """Returns the URL's path, with its query."""
        rest = self.url.removeprefix(self.origin)
        return rest if rest.startswith("/") else f"/{rest}"

    def masked(self, url: str) -> str:
        """Returns the call's URL, or a part of it, without secrets."""
        return masked_url(url, self.secrets)

    def header(self, name: str) -> str:
        return next((value for key, value in self.headers.items() if key.lower() == name), "")


@dataclass
class Paste:
    """The calls of a paste in their order, and what was left out of it. `kind` is curl, har or openapi."""

    kind: str
    calls: list[Call] = field(default_factory=list)
    notes: list[Problem] = field(default_factory=list)

    def note(self, place: str, message: str) -> None:
        self.notes.append(Problem(place, message))


def parse_json(body: str | bytes | None) -> Any:
    """Returns the value of a JSON text, or None for any other text."""
    try:
        return orjson.loads(body or "")
    except orjson.JSONDecodeError:
        return None


def fields_of(data: Any) -> dict[str, str]:
    """Returns the texts and numbers in JSON data by their paths, such as `items[0].id`, the nearest first."""
    return {path: str(value) for path, value in typed_fields(data).items()}


def typed_fields(data: Any) -> dict[str, str | int]:
    found, waiting = dict[str, str | int](), [("", data)]
    for path, value in waiting:
        if isinstance(value, dict) and len(waiting) < MAX_FIELDS:
            waiting += [(f"{path}.{identifier(name)}".lstrip("."), item) for name, item in value.items()]
        elif isinstance(value, list) and len(waiting) < MAX_FIELDS:
            waiting += [(f"{path}[{i}]", item) for i, item in enumerate(value)]
        elif isinstance(value, str | int) and not isinstance(value, bool):
            found[path or "@"] = value
    return found


def identifier(name: str) -> str:
    """Returns a mapping's key as JMESPath writes it, in quotes if needed."""
    return name if re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name) else orjson.dumps(name).decode()


def words_of(name: str) -> list[str]:
    """Splits a name into lowercase words: `author` and `id` for `authorId` and for `AUTHOR_ID`."""
    return [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name)]


def field_name(path: str) -> str:
    """Returns the last field of a path: `id` for `items[0].id`, and `tags` for `tags[1]`."""
    return re.sub(r"(?:\[\d*\])+$", "", path).rpartition(".")[2].strip('"')
