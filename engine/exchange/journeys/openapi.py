"""Calls from an OpenAPI document, version 2.0 or 3.x: one for each operation, with example values."""

import re
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import orjson

from engine.exchange.journeys import multipart
from engine.exchange.journeys.calls import FORM, Answer, Call, Paste, fields_of
from engine.exchange.journeys.schemas import Schemas, Unreadable, mapping, sequence
from engine.formats.json_object import Json

METHODS = ("get", "post", "put", "patch", "delete", "head")
USUAL_PATHS = (
    "/openapi.json", "/openapi.yaml", "/swagger.json", "/v3/api-docs", "/v2/api-docs", "/api/openapi.json",
    "/api/v1/openapi.json", "/api/schema/", "/api-docs", "/api-json", "/docs/json", "/documentation/json",
    "/swagger/v1/swagger.json", "/openapi/v1.json", "/q/openapi", "/swagger/doc.json", "/swagger.v1.json",
    "/swagger.yaml", "/apispec_1.json",
)  # fmt: skip
MAX_OPERATIONS = 2000
MAX_SUMMARY = 120  # characters


def is_own_format(data: Any) -> bool:
    return isinstance(data, dict) and ("openapi" in data or "swagger" in data)


def read(data: Json) -> Paste:
    paste, schemas = Paste("openapi"), Schemas(data)
    listed = [
        (str(path), item, method)
        for path, item in mapping(data.get("paths")).items()
        if str(path).startswith("/")
        for method in ("$ref", *METHODS)
        if method in mapping(item)
    ]
    for path, item, method in listed[:MAX_OPERATIONS]:
        try:
            item = schemas.resolve_ref(item)
            for name in [name for name in METHODS if name in item] if method == "$ref" else [method]:
                paste.calls.append(_Operation(schemas, path, item, name).call())
        except Unreadable as error:
            paste.note(f"{method.upper()} {path}".removeprefix("$REF "), f"Left out: {error}.")
    if len(listed) > MAX_OPERATIONS:
        paste.note("", f"Only the first {MAX_OPERATIONS:,} of {len(listed):,} operations are listed.")
    return paste


class _Operation:
    def __init__(self, schemas: Schemas, path: str, item: Json, method: str) -> None:
        self.schemas, self.document, self.item = schemas, schemas.document, item
        self.path, self.method, self.own = path, method.upper(), mapping(item[method])
        listed = map(
            schemas.resolve_ref, [*sequence(item.get("parameters")), *sequence(self.own.get("parameters"))]
        )
        self.parameters = {(str(p.get("in")), str(p.get("name"))): p for p in listed}

    def call(self) -> Call:
        headers, query = self._values("header"), self._values("query")
        self._add_login(headers, query)
        kind, body = self._body()
        path = re.sub(r"\{([^{}]+)\}", lambda name: f"{{{{{_variable(name[1])}}}}}", self._base() + self.path)
        summary = self.own.get("summary") or self.own.get("description") or self.own.get("operationId") or ""
        return Call(
            f"{self.method} {self.path}",
            self.method,
            f"{path}?{urlencode(query, safe='{}$', quote_via=quote)}" if query else path,
            headers | ({"Content-Type": kind} if kind else {}),
            body,
            self._answer(),
            examples={_variable(name): value for name, value in self._values("path").items()},
            summary=str(summary).strip().partition("\n")[0][:MAX_SUMMARY],
        )

    def _base(self) -> str:
        """Returns the base path of the first server. The host is that of the service."""
        servers = sequence(
            self.own.get("servers") or self.item.get("servers") or self.document.get("servers")
        )
        server = mapping(servers[0]) if servers else {"url": self.document.get("basePath") or ""}
        variables = mapping(server.get("variables"))
        url = re.sub(
            r"\{([^{}]+)\}",
            lambda name: str(mapping(variables.get(name[1])).get("default", "")),
            str(server.get("url", "")),
        )
        try:
            base = urlsplit(url).path.strip("./")
        except ValueError:
            raise Unreadable("the URL of its server is invalid") from None
        return f"/{base}" if base else ""

    def _values(self, where: str) -> dict[str, str]:
        """Returns examples of the required parameters in `where`, and of an idempotency header."""
        return {
            name: _text(self.schemas.example(parameter, name))
            for (place, name), parameter in self.parameters.items()
            if place == where
            and (parameter.get("required") or where == "path" or "idempoten" in name.lower())
        }

    def _add_login(self, headers: dict[str, str], query: dict[str, str]) -> None:
        known = self.document.get("securityDefinitions") or mapping(self.document.get("components")).get(
            "securitySchemes"
        )
        choices = sequence(self.own.get("security", self.document.get("security")))
        for name in mapping(choices[0]) if choices else ():
            scheme = self.schemas.resolve_ref(mapping(known).get(name))
            kind, field = str(scheme.get("scheme") or scheme.get("type")).lower(), str(scheme.get("name"))
            if kind == "apikey" and scheme.get("in") in ("header", "query"):
                (headers if scheme["in"] == "header" else query)[field] = "{{token}}"
            elif kind in ("bearer", "oauth2", "openidconnect"):
                headers["Authorization"] = "Bearer {{token}}"

    def _body(self) -> tuple[str, str | None]:
        """Returns the content type and the text of an example body."""
        content = mapping(self.schemas.resolve_ref(self.own.get("requestBody")).get("content"))
        if bodies := [p for (place, _), p in self.parameters.items() if place == "body"]:
            content = {"application/json": bodies[0]}
        if fields := self._values("formData"):
            content = {FORM: {"example": fields}}
        for wanted in ("json", FORM, "*/*", "multipart/form-data", "text/plain"):
            if kind := next((kind for kind in content if wanted in str(kind)), None):
                value = self.schemas.example(content[kind])
                pairs = [(name, _text(item)) for name, item in mapping(value).items()]
                if wanted == FORM:
                    return FORM, urlencode(pairs, safe="{}$")
                if wanted == "multipart/form-data":
                    return multipart.CONTENT_TYPE, multipart.body(pairs)
                if wanted == "text/plain":
                    return kind, _text(value)
                return "application/json" if "*" in kind else kind, orjson.dumps(
                    {} if value is None else value
                ).decode()
        if content:
            raise Unreadable(f"its body is {next(iter(content))}, for which there is no example")
        return "", None

    def _answer(self) -> Answer | None:
        """Returns an example of the operation's first successful response, or None."""
        for status, response in mapping(self.own.get("responses")).items():
            if str(status).startswith("2"):
                try:
                    response = self.schemas.resolve_ref(response)
                    content = [
                        body
                        for kind, body in mapping(response.get("content")).items()
                        if re.search(r"json|\*", str(kind))
                    ]
                    return Answer(
                        0, fields_of(self.schemas.example(content[0] if content else response, answer=True))
                    )
                except Unreadable:  # the request can be sent all the same
                    return None
        return None


def _variable(name: str) -> str:
    return re.sub(r"\W", "_", name)


def _text(value: Any) -> str:
    if isinstance(value, list):
        return ",".join(map(_text, value))
    return value if isinstance(value, str) else orjson.dumps(value).decode()
