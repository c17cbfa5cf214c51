"""Keeps the keys of heartbeats and shared links out of the logs that name the paths of requests."""

import logging
import re
import traceback

LOGGERS = ("django.request", "django.server", "uvicorn.access", "uvicorn.error")
# The first part also hides a mistyped key. The second finds a key in a mistyped path, or in the text of an error.
# The third is the token of a shared link.
KEY = re.compile(r"(?<=/heartbeat/)[\w%-]+|[0-9a-f]{32,}|(?<=/)\d+(?::|%3A)[\w-]{43}")


def install() -> None:
    """Adds the filter directly, since a logger that `LOGGING` names would lose the handlers that Uvicorn gave it."""
    for name in LOGGERS:
        logging.getLogger(name).addFilter(_hide_keys)


def _hide_keys(record: logging.LogRecord) -> bool:
    """Changes each argument by itself, because Uvicorn's formatter reads them by their position."""
    if isinstance(record.args, tuple):
        record.args = tuple(map(_hidden, record.args))
    record.msg = _hidden(record.msg)
    if KEY.search(getattr(getattr(record, "request", None), "path", "")):
        # An error mail would list the request and the variables of each frame.
        del record.request  # type: ignore[attr-defined]  # Django adds it
        if record.exc_info:
            text = "".join(traceback.format_exception(*record.exc_info)).rstrip()
            record.exc_info, record.exc_text = None, str(_hidden(text))
    return True


def _hidden(value: object) -> object:
    return KEY.sub("[hidden]", value) if isinstance(value, str) else value
