"""The parameters of `connection.leader` and `connection.requests`."""

import re
from dataclasses import dataclass

from engine.formats.json_object import Json
from engine.parameters import BadParameter, param
from engine.target.http.sealing import seal_body, seal_headers, seal_request, split_request

HEADER = "header:"  # begins a `version` that is read from a response header
REQUESTS = {  # the parameters that are requests, and the placeholders of which each needs one
    "read": ("key",),
    "write": ("key",),
    "cas": ("key",),
    "add": ("key",),
    "list": ("prefix", "key"),
    "remove": ("key", "prefix"),
    "local_read": ("key",),
    "local_list": ("prefix", "key"),
}
Statuses = list[str]


@dataclass(frozen=True)
class LeaderRequest:
    """The request that each node gets, and how its response shows the leader."""

    request: str = param(help="Method and path, as in GET /status.")
    when: str = param(
        "", help="JSON path or condition that is true on the leader, for example state == 'Leader'."
    )
    status: int | None = param(None, help="Status that only the leader returns.", least=200, most=599)
    id: str = param("", help="JSON path of the leader's ID or address.")
    own_id: str = param("", help="JSON path of the node's own ID. Default: its name or address.")
    term: str = param("", help="JSON path of the election term, if there is one.")
    port: int | None = param(None, help="Port of the request. Default: the node's port.", least=1, most=65535)
    every: float = param(
        0.2, unit="duration", help="How often to send this request during a run.", least=0.02, most=5
    )
    overlap: float = param(
        10.0,
        unit="duration",
        help="How long a former leader may still claim to be the leader. Used only if there is no election term.",
    )

    def __post_init__(self) -> None:
        request = f"GET {self.request}" if self.request.startswith("/") else self.request
        method, path, _ = split_request(request)
        if method not in ("GET", "POST") or not re.fullmatch(r"/\S*", path):
            raise BadParameter("request", "Write GET or POST and a path, as in GET /status.")
        object.__setattr__(self, "request", seal_request(request))
        if sum(map(bool, (self.when, self.status, self.id))) != 1:
            raise BadParameter(
                "when", "Set exactly one of `when`, `status` and `id` to recognize the leader."
            )
        if self.own_id and not self.id:
            raise BadParameter(
                "own_id", "`own_id` works only together with `id`. Set `id`, or remove `own_id`."
            )
        _check_json_paths(self, "when", "id", "own_id", "term")


@dataclass(frozen=True)
class DataRequests:
    """The requests with which workloads use an HTTP service."""

    read: str = param("GET /{key}", help="Method and path of a read.")
    write: str = param("PUT /{key}", help="Method and path of a write.")
    body: str = param("{value}", help="Body of a write.")
    headers: Json = param({}, help="Request headers, for example {Content-Type: application/json}.")
    value: str = param("", help="JSON path of the value, as in items.0.value. Default: the whole body.")
    version: str = param("", help="JSON path of the version, or a header as in header:ETag.")
    missing: Statuses = param(["404"], unit="names", help="Status codes that mean the key does not exist.")
    fails: Statuses = param(
        ["307", "308", "400", "401", "403", "404", "405", "412", "413", "421", "422", "429"],
        unit="names",
        help="Status codes that mean the write did not happen. Any other non-2xx status counts as an unknown outcome.",
    )
    remove: str = param(
        "",
        help=(
            "Request that deletes test data. Use {key} for one key, "
            "or {prefix} for all keys with that prefix. Default: keys are kept."
        ),
    )
    encoding: str | None = param(None, choices=("base64",), help="Encoding of the values in responses.")
    acknowledged: str = param(
        "", help="JSON condition that is true if a write succeeded. Default: any 2xx status."
    )
    cas: str = param(
        "",
        help="Compare-and-set request. Use {version} for the expected version, or {old} for the expected value.",
    )
    cas_header: str = param("", help="Header of a compare-and-set, as in If-Match: {version}.")
    swapped: str = param(
        "",
        help="JSON condition that is true if a compare-and-set succeeded. Default: any response except false.",
    )
    mismatch: Statuses = param(
        ["409", "412"], unit="names", help="Status codes of a refused compare-and-set."
    )
    add: str = param(
        "",
        help=(
            "Request that adds a value to a set. Use {value} for the value and {key} for the set's name. "
            "By default, each value gets its own key."
        ),
    )
    list: str = param(
        "",
        help=(
            "Request that lists the stored data. "
            "Use {prefix} to list keys by prefix, or {key} to list the members of a set."
        ),
    )
    items: str = param("", help="JSON path of that list. Default: the whole body.")
    local_read: str = param("", help="A read request that the node answers from its own copy of the data.")
    local_list: str = param("", help="A list request that the node answers from its own copy of the data.")

    def __post_init__(self) -> None:
        object.__setattr__(self, "headers", seal_headers(self.headers))
        object.__setattr__(self, "body", seal_body(self.body))
        for name in REQUESTS:
            if request := getattr(self, name):
                self._check_request(name)
                object.__setattr__(self, name, seal_request(request))
        if self.cas_header and not re.fullmatch(r"[\w-]+: *[ -~]+", self.cas_header, re.ASCII):
            raise BadParameter("cas_header", "Write a name and a value, as in If-Match: {version}.")
        if self.cas and not self.uses("cas", "version", "old"):
            raise BadParameter("cas", "Use the placeholder {version} or {old} here, or in cas_header.")
        if self.uses("cas", "version") and not self.version:
            raise BadParameter(
                "version",
                "This field is required when `cas` uses a version. Enter a JSON path, or header:ETag.",
            )
        if self.add and not self.list:
            raise BadParameter(
                "list",
                "This field is required when `add` is set. Enter the request that lists all added items.",
            )
        _check_json_paths(self, "acknowledged", "swapped", "items")

    def parts(self, name: str) -> tuple[str, str, str]:
        """Returns the method and the templates of path and body of the request `name`, one of REQUESTS."""
        method, path, body = split_request(getattr(self, name))
        if not body and name in ("write", "cas", "add"):
            body = self.body
        return method, path, body

    def uses(self, name: str, *placeholders: str) -> bool:
        """Returns whether the request `name` has one of the placeholders."""
        template = "".join(self.parts(name)) + (self.cas_header if name == "cas" else "")
        return not set(re.findall(r"\{(\w+)(?:\|base64)?\}", template)).isdisjoint(placeholders)

    def _check_request(self, name: str) -> None:
        method, path, _ = self.parts(name)
        placeholder = f"{{{REQUESTS[name][0]}}}"
        if not method.isalpha() or not path.startswith("/"):
            raise BadParameter(name, f"{name} must be a method and a path, as in GET /kv/{placeholder}")
        if not self.uses(name, *REQUESTS[name]):
            raise BadParameter(name, f"{name} must name the {placeholder}, as in {method} /kv/{placeholder}")


def _check_json_paths(settings: object, *names: str) -> None:
    try:
        from engine.target.http.json_path import is_valid
    except ImportError:  # a bare remote host gets settings that were checked before
        return
    for name in names:
        if (path := getattr(settings, name)) and not is_valid(path):
            raise BadParameter(
                name, f"{path!r} is not a JSON path. Write it like a.0.b, or state == 'Leader'."
            )
