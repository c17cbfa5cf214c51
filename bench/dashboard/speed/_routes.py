"""Finds the requests to time, in the URL patterns and the API's schema."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from django.urls import URLResolver, get_resolver
from django.utils.regex_helper import normalize

from apps.reports.files.exports import FORMATS
from bench.dashboard.speed._cases import CASES, FIELDS, IN_FORMS, NOT_TIMED, Case
from bench.dashboard.speed._rows import ARGUMENTS
from chaosboard.api import api

API = "api/v1/"
FORMS = (*FORMATS, "markdown", "sarif")  # each export is asked for all, and refuses those that it lacks
ARGUMENT = re.compile(r"\{(\w+)\}")


@dataclass(frozen=True)
class Request:
    route: str
    method: str = ""  # a page gets GET, or POST if it takes nothing else
    case: Case = field(default_factory=Case)
    form: str = ""
    required: Sequence[str] = ()  # the keys of its body
    is_whole_list: bool = False

    @property
    def name(self) -> str:
        query = f"?{self.case.query}" if self.case.query else ""
        return f"{self.method} /{self.route.replace('{form}', self.form)}{query}".strip()

    @property
    def is_export(self) -> bool:
        return bool(self.form) or self.is_whole_list or self.route.endswith("/export/")

    @property
    def reason(self) -> str:
        """Why it is not timed, if that is stated."""
        return NOT_TIMED.get(key_of(self.route), "")

    def sources(self) -> dict[str, Any]:
        """Returns the function for each argument. Raises LookupError if one has none."""
        found: dict[str, Any] = {"form": lambda: self.form} | ({"pk": self.case.row} if self.case.row else {})
        for argument in ARGUMENT.finditer(self.route):
            keys = [key for key in ARGUMENTS if f"/{self.route[: argument.end()]}".endswith(f"/{key}")]
            if argument[1] not in found and not keys:
                raise LookupError(f"{argument[0]} has no value in ARGUMENTS")
            found[argument[1]] = found.get(argument[1]) or ARGUMENTS[max(keys, key=len)]
        if unknown := set(self.required) - FIELDS.keys() - self.case.body.keys():
            raise LookupError(f"FIELDS has no value for {', '.join(sorted(unknown))}")
        return found

    def address(self) -> str:
        values = {name: source() for name, source in self.sources().items()}
        path = self.route.format(**{name: getattr(value, "pk", value) for name, value in values.items()})
        query = ARGUMENT.sub(lambda found: str(evaluate(FIELDS[found[1]])), self.case.query)
        return f"/{path}?{query}".removesuffix("?")

    def body(self) -> dict[str, Any]:
        fields = {key: FIELDS.get(key) for key in (self.required if self.method else IN_FORMS)}
        return {key: evaluate(value) for key, value in (fields | self.case.body).items()}


def evaluate(value: Any) -> Any:
    return value() if callable(value) else value


def key_of(route: str) -> str:
    """A page and the API's operation with the same address share their cases."""
    return route.removeprefix(API).removesuffix("/")


def routes(patterns: Sequence[Any] | None = None, prefix: str = "") -> Iterator[str]:
    """Yields each address in the form `runs/{pk}/`."""
    for pattern in get_resolver().url_patterns if patterns is None else patterns:
        route = prefix + re.sub(r"%\((\w+)\)s", r"{\1}", normalize(pattern.pattern.regex.pattern)[0][0])
        if isinstance(pattern, URLResolver):
            yield from routes(pattern.url_patterns, route)
        else:
            yield route


def find_requests() -> Iterator[Request]:
    operations = api.get_openapi_schema()["paths"]
    for route in dict.fromkeys(route for route in routes() if route != API):  # that one only answers 404
        for method, operation in operations.get(f"/{route}", {"": {}}).items():
            yield from requests_of(route, method.upper(), operation)


def requests_of(route: str, method: str, operation: dict[str, Any]) -> Iterator[Request]:
    content = operation.get("requestBody", {}).get("content", {})
    required = content.get("application/json", {}).get("schema", {}).get("required", ())
    is_list = {"limit", "after", "q"} <= {each["name"] for each in operation.get("parameters", ())}
    cases = CASES.get(f"{method} {key_of(route)}") or CASES.get(key_of(route)) or [Case()]
    for case in [*cases, Case("limit=100")] if is_list else cases:
        for form in FORMS if "{form}" in route else [""]:
            yield Request(route, method, case, form, required, is_list and "limit" not in case.query)
