"""The error bodies of known APIs, whose clients choose an exception and a retry by them."""

import json
from typing import NamedTuple


class Provider(NamedTuple):
    sign: str  # a pattern in the `name: value` lines of a request's head, in lower case
    content_type: str
    bodies: dict[int, str]  # by the status that is asked for, with $message. Other errors come from a gateway
    throttles_with: int = 429  # the status that it sends in place of 429


def _s3_error_body(code: str) -> str:
    return (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        f"<Error><Code>{code}</Code><Message>$message</Message><RequestId>chaosboard</RequestId></Error>"
    )


def _json_error_body(**fields: str | None) -> str:
    return json.dumps({"error": {"message": "$message", **fields}})


S3 = Provider(
    r"^authorization: .*/s3/aws4_request|%2fs3%2faws4_request|^(host|:authority): (.*\.)?s3[.-].*amazonaws\.com",
    "application/xml",
    {
        429: _s3_error_body("SlowDown"),
        500: _s3_error_body("InternalError"),
        503: _s3_error_body("ServiceUnavailable"),
    },
    throttles_with=503,
)
STRIPE = Provider(
    r"^(host|:authority): api\.stripe\.com|^user-agent: stripe/",
    "application/json",
    {429: _json_error_body(code="rate_limit", type="invalid_request_error")}
    | dict.fromkeys((500, 502, 503, 504), _json_error_body(type="api_error")),
)
AZURE_OPENAI = Provider(
    r"^(host|:authority): .*\.openai\.azure\.com|^user-agent: (async)?azureopenai",
    "application/json",
    {
        429: _json_error_body(code="429"),
        500: _json_error_body(code="InternalServerError"),
        503: _json_error_body(code="ServiceUnavailable"),
    },
)
OPENAI = Provider(
    r"^(host|:authority): api\.openai\.com|^user-agent: (async)?openai",
    "application/json",
    {429: _json_error_body(type="requests", param=None, code="rate_limit_exceeded")}
    | dict.fromkeys((500, 503), _json_error_body(type="server_error", param=None, code=None)),
)
PROVIDERS = (S3, STRIPE, AZURE_OPENAI, OPENAI)
