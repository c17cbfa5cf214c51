"""Links the trace id of a request to the team's tracing page."""

import os
import re

from engine.errors import Refused

SETTING = "CHAOSBOARD_TRACE_URL"
PLACEHOLDER = "{trace_id}"
_PAGE = re.compile(r"https?://[\w.:\[\]-]+[/?#][^\x00-\x1f]*", re.IGNORECASE)
_ENDS_LINK = re.compile(r"""[ "'<>()`{}|\\]""")  # in Markdown or a terminal; Grafana's links contain JSON


def check() -> None:
    """Raises Refused if the setting is given and can't be used."""
    if os.environ.get(SETTING, "").strip() and not _url_template():
        raise Refused(
            f"{SETTING} must be an http or https URL with {PLACEHOLDER} and without a login.",
            f"Example: https://jaeger.example.com/trace/{PLACEHOLDER}",
        )


def link(trace_id: str) -> str:
    """Returns the URL of the trace's page, or "" without a valid setting and a valid id."""
    url = _url_template().replace(PLACEHOLDER, trace_id) if re.fullmatch("[0-9a-f]{32}", trace_id) else ""
    return _ENDS_LINK.sub(lambda found: f"%{ord(found[0]):02X}", url)


def _url_template() -> str:
    url = os.environ.get(SETTING, "").strip()
    return url if PLACEHOLDER in url and _PAGE.fullmatch(url) else ""
