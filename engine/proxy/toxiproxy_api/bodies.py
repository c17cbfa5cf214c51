"""Bodies of the HTTP API: reads requests as strictly as Toxiproxy, and builds answers."""

import json
import time
from collections.abc import Mapping
from typing import Any

from engine.formats.json_object import Json
from engine.proxy.links.link import Link
from engine.proxy.toxics import Attributes, Kind, Toxic, kind_of
from engine.proxy.toxiproxy_api.refusals import Refusal, bad_body, bad_stream, bad_type

_TYPE_NAMES = {str: "string", int: "int64", float: "number", bool: "bool", dict: "object", list: "array"}
_INT64_END = 1 << 63


def parse(body: bytes) -> Any:
    def refuse(word: str) -> Any:
        raise ValueError(f"invalid character {word[0]!r}")

    if not body.strip():
        raise bad_body("EOF")
    try:
        return json.loads(body, parse_constant=refuse)
    except (ValueError, RecursionError) as error:
        raise bad_body(str(error)) from None


def mapping(body: Any) -> Json:
    """A JSON object with its names in lower case; null is an empty one."""
    if body is None:
        return {}
    if not isinstance(body, dict):
        raise bad_body(f"cannot read {_json_type(body)} into an object")
    return {name.lower(): value for name, value in body.items()}


def field(fields: Mapping[str, Any], name: str, default: Any) -> Any:
    """The value of a field, which must have the type of `default`; `default` if it is missing or null."""
    value: Any = fields.get(name)
    if value is None:
        return default
    expected = type(default)
    if expected is float and type(value) is int:
        value = float(value) if abs(value) < _INT64_END else None
    if type(value) is not expected or (expected is int and not -_INT64_END <= value < _INT64_END):
        raise bad_body(
            f"cannot read {_json_type(fields[name])} into field {name} of type {_TYPE_NAMES[expected]}"
        )
    return value


def _json_type(value: Any) -> str:
    return "number" if type(value) in (int, float) else _TYPE_NAMES.get(type(value), "null")


def new_toxic(fields: Json) -> Toxic:
    type, stream = field(fields, "type", ""), field(fields, "stream", "downstream").lower()
    toxicity, name = field(fields, "toxicity", 1.0), field(fields, "name", "")
    if stream not in ("upstream", "downstream"):
        raise bad_stream()
    kind = kind_of(type)
    if kind is None:
        raise bad_type()
    if stream not in kind.streams:
        raise bad_body(f"{type} must be {kind.streams[0]}")
    attributes = _attributes(kind, fields, {**kind.attributes, **kind.extra_attributes})
    return Toxic(
        name or f"{type}_{stream}", type, stream, toxicity, attributes, kind, until=_until(fields, None)
    )


def changed_toxic(old: Toxic, fields: Json) -> Toxic:
    attributes = _attributes(old.kind, fields, old.attributes)
    toxicity, until = field(fields, "toxicity", old.toxicity), _until(fields, old.until)
    old.before = None  # keeps only one old version
    return Toxic(old.name, old.type, old.stream, toxicity, attributes, old.kind, until=until, before=old)


def _attributes(kind: Kind, fields: Json, defaults: Attributes) -> Attributes:
    given = mapping(fields.get("attributes"))
    read = {name: field(given, name, default) for name, default in defaults.items()}
    if why := kind.why_invalid(read):
        raise bad_body(why)
    return read


def _until(fields: Json, default: float | None) -> float | None:
    """Returns the toxic's end in epoch seconds, from `lease` (ms) or `until`. Toxiproxy has neither field."""
    if fields.get("lease") is not None:
        return time.time() + float(field(fields, "lease", 0.0)) / 1000
    if fields.get("until") is not None:
        return float(field(fields, "until", 0.0))
    return default


def of_toxic(toxic: Toxic) -> Json:
    extra = toxic.kind.extra_attributes
    attributes = {
        name: value for name, value in toxic.attributes.items() if name not in extra or value != extra[name]
    }
    body = {
        "attributes": attributes,
        "name": toxic.name,
        "type": toxic.type,
        "stream": toxic.stream,
        "toxicity": int(toxic.toxicity) if toxic.toxicity == int(toxic.toxicity) else toxic.toxicity,
    }
    return body if toxic.until is None else {**body, "until": toxic.until}


def of_proxy(link: Link) -> Json:
    body = {
        "name": link.name,
        "listen": link.listen,
        "upstream": link.upstream,
        "enabled": link.enabled,
        "toxics": [of_toxic(toxic) for toxic in link.toxics()],
    }
    return body if link.protocol == "tcp" else {**body, "protocol": link.protocol}


def of_populate(links: list[Link], refusal: Refusal | None) -> Json:
    body = {"proxies": [of_proxy(link) for link in links]}
    return body if refusal is None else {**refusal.body(), **body}
