"""Reads the document of one journey, and seals its secrets."""

import re
import shlex
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from engine.errors import shape, suggest
from engine.experiment.reader import Reader, format_duration
from engine.formats import units
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host.commands import CommandLine
from engine.journeys import (
    BUILT_IN,
    MARKS,
    MAX_NAME,
    METHODS,
    ONCE,
    PLACEHOLDERS,
    RATE,
    REDIS_READS,
    TIMEOUT,
    TIMES,
    WITHIN,
    Effect,
    Journey,
    Request,
    keeping,
    store_labels,
    stores,
    templates,
)
from engine.journeys import MAX_EFFECTS as MAX_EFFECTS
from engine.journeys.content import file_bodies
from engine.journeys.sites import split_url
from engine.parameters import build
from engine.wire import expected, grpc_methods

MAX_REQUESTS = 50  # of the setup, and of the steps
MAX_PLACEHOLDERS = 1000  # of one request
MAX_USERS = 1000
_MAX_DESCRIPTOR_FILES = 20  # of one request
MIN_RATE, MAX_RATE = 0.1, 10_000.0  # passes a second
MAX_TIMEOUT = 120.0  # seconds
MAX_WITHIN = 600.0  # seconds
MAX_POLL = 120.0  # seconds
KEYS = ("name", "service", "rate", "timeout", "users", "setup", "steps", "effects", "tolerance", "expect")
BODIES = ("json", "form", "body", "multipart", "base64")
HTTP_KEYS = (
    *METHODS,
    "headers",
    *BODIES,
    "status",
    "redirects_to",
    "contains",
    "check",
    "ca",
    "verify",
    "descriptors",
)
STORES = ("sql", "redis", "command")
_HEADER_NAME = re.compile(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+")


class JourneyReader(Reader):
    """Leaves `tolerance` and `expect` as they are written, for the reader of experiments to check."""

    def journey(self, raw: object, where: str) -> Journey:
        data = self.mapping(raw, where, KEYS)
        known = list(BUILT_IN)
        setup = self.requests(data.get("setup"), f"{where}.setup", known)
        steps = self.requests(data.get("steps"), f"{where}.steps", known)
        for_effects = [*PLACEHOLDERS, *MARKS, *known[len(BUILT_IN) :]]
        if not data.get("steps"):
            self.bad(f"{where}.steps", "Add at least one request, such as {get: /orders}.")
        listed = self.at_most(MAX_EFFECTS, data.get("effects"), f"{where}.effects")
        effects = tuple(self.effect(item, place, for_effects) for place, item in listed)
        self.unique([effect.name for effect in effects], "effects", f"{where}.effects")
        journey = Journey(
            name=self.name(data, where),
            steps=steps,
            service=self.text(data, "service", where).strip(),
            rate=self.rate(data.get("rate"), f"{where}.rate"),
            timeout=self.duration(data, "timeout", where, TIMEOUT, MAX_TIMEOUT),
            setup=setup,
            effects=effects,
            users=self.users(data.get("users"), f"{where}.users"),
            tolerance=self.mapping(data.get("tolerance") or {}, f"{where}.tolerance", ()),
            expect=self.mapping(data.get("expect") or {}, f"{where}.expect", ()),
        )
        for (place, _), effect in zip(listed, effects, strict=True):
            if effect.requires:
                self.check_requirement(effect, effects, f"{place}.requires")
            self.check_ids(effect, journey, place)
        if effects and steps:
            self.check_marks(journey, where)
        return journey

    def check_marks(self, journey: Journey, where: str) -> None:
        """Reports a journey with data checks that sends no test ID, or that polls a request which writes."""
        steps = journey.steps
        marked = [step for step in steps if {*MARKS} & {*templates.names(step.sent)}]
        if not marked and not all(effect.by for effect in journey.effects):
            self.bad(f"{where}.effects", 'No step sends {mark}. Add it to a request, as in ref: "{mark}".')
        first = next((step for step in marked or steps if step.changes_data), None)
        if first and first.poll:
            why = "Polling this request would write its data again each time. Poll a later, read-only request instead."
            self.bad(f"{where}.steps.{steps.index(first)}.poll", why)

    def check_ids(self, effect: Effect, journey: Journey, where: str) -> None:
        """Reports a data check whose `by`, `times` or `requires` can't work with the IDs that the steps keep."""
        if effect.by and effect.by not in journey.ids_of(effect):
            self.bad(
                f"{where}.by",
                f"No step keeps “{effect.by}” from its response. Add it to a step, for example keep: {{id: order.id}}.",
            )
        if journey.has_own_pages(effect) and not (effect.find or effect.may_repeat):
            self.bad(
                f"{where}.times",
                "A page that shows a single record can't reveal duplicates. Use `times: at-least-once`, or add `find`.",
            )
        if any(other.name == effect.requires and journey.ids_of(other) for other in journey.effects):
            why = (
                f"Data check {effect.requires} needs an id from the response, which a failed request does "
                "not return. Name a different data check in `requires`."
            )
            self.bad(f"{where}.requires", why)

    def unique(self, names: Sequence[str], plural: str, where: str) -> None:
        """Reports each name that occurs twice."""
        for name in sorted({name for name in names if name and names.count(name) > 1}):
            self.bad(where, f"Two {plural} have the name {name!r}. Choose another one.")

    def at_most(self, most: int, raw: object, where: str) -> list[tuple[str, Any]]:
        """Returns the first `most` entries of a list with their places, and reports a longer list."""
        items = self.items(raw, where)
        if len(items) > most:
            self.bad(where, f"The list has {len(items):,} entries. Use at most {most}.")
        return items[:most]

    def text(self, data: Json, key: str, where: str) -> str:
        value = data.get(key)
        if isinstance(value, dict | list):
            self.bad(
                f"{where}.{key}", f"must be a string, not {shape(value)}. Put a value with {{ or [ in quotes."
            )
            return ""
        return "" if value is None else templates.as_text(value)

    def name(self, data: Json, where: str) -> str:
        name = " ".join(self.text(data, "name", where).split())
        if not name:
            self.bad(f"{where}.name", "Enter a name.")
        elif len(name) > MAX_NAME or ":" in name:
            self.bad(f"{where}.name", f"Use at most {MAX_NAME} characters, and no colon.")
        return name

    def rate(self, raw: object, where: str) -> float:
        rate = None if raw is None else self.part(lambda: units.parse(raw, "rate"), where)
        if rate is not None and not MIN_RATE - 1e-9 <= rate <= MAX_RATE:
            self.bad(where, f"Enter a rate from {MIN_RATE:g}/s to {MAX_RATE:,.0f}/s.")
        return rate or RATE

    def duration(self, data: Json, key: str, where: str, default: float, most: float) -> float:
        seconds = self.seconds(data, key, where, default, least=0.01)
        if seconds > most:
            self.bad(f"{where}.{key}", f"{data[key]} is too long; at most {format_duration(most)}")
        return seconds

    def users(self, raw: object, where: str) -> int | None:
        if raw is not None and not (str(raw).isdecimal() and 1 <= int(str(raw)) <= MAX_USERS):
            self.bad(where, f"Enter a whole number from 1 to {MAX_USERS:,}.")
            return None
        return None if raw is None else int(str(raw))

    def requests(self, raw: object, where: str, known: list[str]) -> tuple[Request, ...]:
        """Reads a list of requests, and adds the names that they keep to `known`."""
        requests = []
        for place, item in self.at_most(MAX_REQUESTS, raw, where):
            data = self.mapping(item, place, (*HTTP_KEYS, "keep", "service", "poll"))
            requests.append(self.request(data, place, known))
            known += requests[-1].keep
        return tuple(requests)

    def request(self, data: Json, where: str, known: Sequence[str]) -> Request:
        methods, bodies = ([key for key in keys if key in data] for keys in (METHODS, BODIES))
        if len(methods) != 1:
            self.bad(where, "Write one method with its path, such as get: /orders or post: /orders.")
        if len(bodies) > 1:
            self.bad(where, f"A request can have only one body. Found {join(bodies)}.")
        if "grpc" in data and (
            unfit := [key for key in (*bodies, "redirects_to") if key in data and key != "json"]
        ):
            self.bad(f"{where}.{unfit[0]}", "This key can't be used with grpc. Write the message as json.")
        if "descriptors" in data and "grpc" not in data:
            self.bad(f"{where}.descriptors", "This key applies only to grpc. Remove it.")
        if sum(len(templates.PLACEHOLDER.findall(text)) for text in templates.texts(data)) > MAX_PLACEHOLDERS:
            self.bad(where, f"The request has too many placeholders. Use at most {MAX_PLACEHOLDERS:,}.")
        form = None if data.get("form") is None else self.mapping(data["form"], f"{where}.form", ())
        multipart = self.multipart(data.get("multipart"), f"{where}.multipart")
        for key, value in (("json", data.get("json")), ("form", form), ("multipart", multipart)):
            self.check_body(value, f"{where}.{key}", known)
        body = None if data.get("body") is None else self.text(data, "body", where)
        return Request(
            method=methods[0].upper() if methods else "GET",
            url=self.url(data, methods[0], where, known) if methods else "/",
            headers=self.headers(data.get("headers") or {}, f"{where}.headers", known),
            json=templates.sealed_fields(data.get("json"), known),
            form=templates.sealed_fields(form, known),
            body=body and templates.sealed_body(body, known),
            status=self.statuses(data.get("status"), f"{where}.status"),
            contains=self.text(data, "contains", where),
            check=self.expression(data, "check", where, keeping.json_path),
            keep=self.keep(data.get("keep") or {}, f"{where}.keep"),
            service=self.text(data, "service", where).strip(),
            ca=self.text(data, "ca", where),
            verify=self.yes_no(data.get("verify", True), f"{where}.verify"),
            multipart=multipart and file_bodies.seal_parts(multipart, known),
            base64=self.expression(data, "base64", where, file_bodies.decode_base64)
            if "base64" in data
            else None,
            redirects_to=self.destination(data, where),
            poll=self.duration(data, "poll", where, 0.0, MAX_POLL) if "poll" in data else 0.0,
            descriptors=self._descriptors(data, where),
        )

    def _descriptors(self, data: Json, where: str) -> str | list[str]:
        if not isinstance(data.get("descriptors"), list):
            return self.text(data, "descriptors", where)
        files = self.at_most(_MAX_DESCRIPTOR_FILES, data["descriptors"], f"{where}.descriptors")
        return [self.text({"descriptors": file}, "descriptors", where) for _, file in files] or ""

    def destination(self, data: Json, where: str) -> str:
        """Reads the path or pattern under `redirects_to`."""
        pattern = self.text(data, "redirects_to", where).strip()
        if pattern and not re.match(r"[/*]|https?://", pattern):
            self.bad(f"{where}.redirects_to", 'Enter a path such as /orders/*, or "*" for any redirect.')
        return pattern

    def multipart(self, raw: object, where: str) -> Json | None:
        if raw is None:
            return None
        fields = self.mapping(raw, where, ())
        for name, part in file_bodies.parts(fields):
            place = f"{where}.{name}"
            if isinstance(part, dict | list):
                file = self.mapping(part, place, file_bodies.FILE_KEYS)
                if {"text", "base64"} <= file.keys():
                    self.bad(place, "A file can't have both `text` and `base64`. Remove one of them.")
                for key in ("filename", "type", "text"):
                    self.text(file, key, place)
                self.expression(file, "base64", place, file_bodies.decode_base64)
        return fields

    def check_names(self, text: str, where: str, known: Sequence[str]) -> None:
        for name in templates.names(text):
            if name not in known:
                self.bad(where, f"No earlier request keeps {{{name}}}; {suggest(name, known)}")

    def check_body(self, value: Any, where: str, known: Sequence[str]) -> None:
        """Reports unknown placeholders in a body. Braces within a longer text are no mistake, as in GraphQL."""
        if isinstance(value, str) and templates.PLACEHOLDER.fullmatch(value):
            self.check_names(value, where, known)
        elif isinstance(value, dict) and len(value) == 1 and value.get("mark", "") is None:
            self.bad(where, 'Put the placeholder in quotes: "{mark}".')
        elif isinstance(value, dict | list):
            for key, part in value.items() if isinstance(value, dict) else enumerate(value):
                self.check_body(part, f"{where}.{key}", known)

    def url(self, data: Json, method: str, where: str, known: Sequence[str]) -> str:
        url, place = self.text(data, method, where).strip(), f"{where}.{method}"
        if method == "grpc":
            return self.grpc_method(url, place)
        self.check_names(url, place, known)
        if re.search(r"[\t\r\n]", url):  # `split_url` drops these, which could join the name of a secret
            self.bad(place, "The URL contains a tab or a line break. Write it on one line.")
        if not url.startswith("/") and url not in [f"{{{name}}}" for name in known]:
            try:
                split_url(url)
            except ValueError:
                self.bad(
                    place, "Enter a path such as /orders, or a URL such as https://pay.example.test/charges."
                )
            if re.match(r"[^/]*//[^/]*@", url):
                self.bad(place, "The URL contains a login. Send it in the Authorization header.")
        return templates.sealed_url(url)

    def grpc_method(self, text: str, where: str) -> str:
        """Reads the name of a gRPC method, which may follow the origin of a host that is no service."""
        origin = found[0] if (found := re.match(r"https?://[\w.:\[\]-]+(?=/)", text)) else ""
        if not (path := grpc_methods.path_of(text.removeprefix(origin))):
            self.bad(where, "Enter a method with its service and package, such as shop.v1.Cart/AddItem.")
        elif origin:
            self.part(partial(split_url, origin), where)
        return origin + path

    def headers(self, raw: object, where: str, known: Sequence[str]) -> dict[str, str]:
        data, headers = self.mapping(raw, where, ()), {}
        for name in data:
            value = self.text(data, name, where).strip()
            if not _HEADER_NAME.fullmatch(name) or re.search(r"[\r\n\0]", value):
                self.bad(where, f"{name!r} is not a header on one line. Write it like {{X-Tenant: a}}.")
            self.check_names(value, f"{where}.{name}", known)
            headers[name] = templates.sealed_header(name, value, known)
        return headers

    def statuses(self, raw: object, where: str) -> tuple[str, ...]:
        parts = raw if isinstance(raw, list) else str(raw or "").replace(",", " ").split()
        statuses = tuple(map(str, parts))
        try:
            expected.statuses(statuses)
        except ValueError as error:
            self.bad(where, str(error).removeprefix("status: "))
        return statuses

    def expression(self, data: Json, key: str, where: str, read: Callable[[str], object]) -> str:
        """Returns the text under `key`, and reports it if `read` can't parse it."""
        if text := self.text(data, key, where):
            self.part(partial(read, text), f"{where}.{key}")
        return text

    def keep(self, raw: object, where: str) -> dict[str, str]:
        data = self.mapping(raw, where, ())
        for name in data:
            if not templates.NAME.fullmatch(name) or name in (*MARKS, "uuid"):
                self.bad(
                    f"{where}.{name}",
                    "Use a name of letters, digits, - and _, other than mark, mark_number and uuid.",
                )
            if not data[name]:
                self.bad(
                    f"{where}.{name}", "Enter the path of the value in the response, as in {id: order.id}."
                )
        return {name: self.expression(data, name, where, keeping.keeper) for name in data}

    def effect(self, raw: object, where: str, known: Sequence[str]) -> Effect:
        readers = (*store_labels(), "command")
        keys = (
            "name",
            "service",
            *HTTP_KEYS,
            *readers,
            "cwd",
            "env",
            "database",
            "find",
            "next",
            "times",
            "within",
            "requires",
            "by",
        )
        data = self.mapping(raw, where, keys)
        sources = [key for key in (*METHODS, *readers) if data.get(key)]
        if len(sources) != 1:
            self.bad(
                where,
                f"Choose one way to read the test IDs: get, post, {', '.join(readers[:-1])} or command.",
            )
        elif sources[0] not in ("get", "post", "grpc", *readers):
            self.bad(
                f"{where}.{sources[0]}",
                "A data check must be read-only. Use `get`, or use `post` if the request only searches.",
            )
        else:
            self.check_keys_of(sources[0], data, where)
        if (times := self.text(data, "times", where) or ONCE) not in TIMES:
            self.bad(f"{where}.times", f"{times!r} is not one of {', '.join(TIMES)}")
        redis = self.words(data.get("redis"), f"{where}.redis")
        if redis and redis[0].upper() not in REDIS_READS:
            self.bad(
                f"{where}.redis", f"A data check must be read-only. Use one of {', '.join(REDIS_READS)}."
            )
        store = next((key for key in sources if key not in (*METHODS, *STORES)), "")
        query = self.text(data, store, where).strip() if store else ""
        if store and (
            why := stores.why_not_valid(store, query)
            if query
            else "Enter the query or command that reads the data."
        ):
            self.bad(f"{where}.{store}", why)
        return Effect(
            name=self.name(data, where),
            times=times,
            within=self.duration(data, "within", where, WITHIN, MAX_WITHIN) if "within" in data else None,
            request=self.request(data, where, known) if set(sources) & set(METHODS) else None,
            sql=self.text(data, "sql", where).strip(),
            redis=redis,
            command=self.command(data, where),
            service=self.text(data, "service", where).strip(),
            database=self.text(data, "database", where),
            find=self.expression(data, "find", where, keeping.json_path),
            next=self.expression(data, "next", where, keeping.json_path),
            store=store,
            query=query,
            requires=self.required_effect(data, where),
            by=self.text(data, "by", where).strip().strip("{}"),
        )

    def required_effect(self, data: Json, where: str) -> str:
        if isinstance(data.get("requires"), dict | list):
            self.bad(f"{where}.requires", "Name one data check, as in requires: stored.")
            return ""
        return " ".join(self.text(data, "requires", where).split())

    def check_requirement(self, effect: Effect, effects: Sequence[Effect], where: str) -> None:
        name, others = effect.requires, {other.name: other for other in effects if other is not effect}
        if name == effect.name:
            self.bad(where, "A data check can't require itself. Name another data check of this journey.")
        elif name not in others:
            remedy = f"Use {' or '.join(others)}." if others else "Add it to this journey."
            self.bad(where, f"Unknown data check “{name}”. {remedy}")
        elif others[name].may_be_lost:
            self.bad(
                where,
                f"Data check {name} is at-most-once, so its test IDs are allowed to be missing. Change its `times`.",
            )

    def check_keys_of(self, source: str, data: Json, where: str) -> None:
        """Reports each key of a data check that does not apply to its way of reading, such as `sql`."""
        unused = {
            **dict.fromkeys(store_labels(), (*HTTP_KEYS, "find", "next", "cwd", "env")),
            "command": (*HTTP_KEYS, "service", "database", "next"),
        }
        for key in unused.get(source, ("database", "cwd", "env")):
            if key in data:
                self.bad(f"{where}.{key}", f"This key can't be used with {source}. Remove it.")

    def command(self, data: Json, where: str) -> CommandLine | None:
        given = {key: data[key] for key in ("command", "cwd", "env") if key in data}
        return self.part(lambda: build(CommandLine, given, where), where) if data.get("command") else None

    def words(self, raw: object, where: str) -> tuple[str, ...]:
        if isinstance(raw, list):
            return tuple(map(str, raw))
        return tuple(self.part(lambda: shlex.split(str(raw or "")), where) or ())
