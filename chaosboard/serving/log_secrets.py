"""Keeps the keys of heartbeats and shared links out of the logs that name the paths of requests."""

import logging
import re
import traceback

LOGGERS = ("django.request", "django.server", "uvicorn.access", "uvicorn.error")
# The first part also hides a mistyped key. The second finds a key in a mistyped path, or in the text of an error.
# The third is the token of a shared link.
KEY = re.compile(r"(?<=/heartbeat/)[\w%-]+|[0-9a-f]{32,}|(?<=/)\d+(?::|%3A)[\w-]{43}")


def install() -> None:
    """Adds the filter to each logger directly, since one that `LOGGING` names would lose Uvicorn's handlers."""
    for name in LOGGERS:
        logging.getLogger(name).addFilter(_hide_keys)


def _hide_keys(record: logging.LogRecord) -> bool:
    """Masks secret keys in a log record, in each argument by itself, as Uvicorn reads them by position."""
    if isinstance(record.args, tuple):
        record.args = tuple(map(_mask_keys, record.args))
    record.msg = _mask_keys(record.msg)
    if KEY.search(getattr(getattr(record, "request", None), "path", "")):
        # An error mail would list the request and the variables of each frame.
        del record.request  # type: ignore[attr-defined]  # Django adds it
        if record.exc_info:
            text = "".join(traceback.format_exception(*record.exc_info)).rstrip()
            record.exc_info, record.exc_text = None, str(_mask_keys(text))
    return True


def _mask_keys(value: object) -> object:
    return KEY.sub("[hidden]", value) if isinstance(value, str) else value
