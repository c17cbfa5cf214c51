"""Words the errors that quote a response body, and removes such quotes from stored texts.

Runs, findings and notices store these errors within longer sentences, so only the words can show where a quote begins.
Stored texts keep their words: to reword an error, add a pattern and keep the old one.
"""

import re

_SAID = re.compile(r"\. The answer says: .*")
_QUOTE = re.compile(
    r"([Ss]tatus \d{3}(?:, not [^:\n]*)?|cannot be checked in the answer|page shows an error): .*"
)
_VALUE = re.compile(r" is .* in the answer, neither true nor false")


def wrong_status(status: int, quote: str, expected: str = "") -> str:
    return _append_quote(f"status {status}, not {expected}" if expected else f"status {status}", quote)


def page_error(quote: str) -> str:
    return _append_quote("the page shows an error", quote)


def unchecked(condition: str, quote: str) -> str:
    """Words the error for a JSON condition that could not be evaluated."""
    return _append_quote(f"{condition} cannot be checked in the answer", quote)


def undecided(condition: str, value: str) -> str:
    """Words the error for a JSON condition whose result is no boolean."""
    if not value:
        return f"{condition} is neither true nor false in the answer"
    return f"{condition} is {value} in the answer, neither true nor false"


def with_message(error: str, quote: str) -> str:
    """Appends the server's message to the error of a response whose status is good."""
    return f"{error}. The answer says: {quote}"


def _append_quote(error: str, quote: str) -> str:
    return f"{error}: {quote}" if quote else error


def without_bodies(text: str) -> str:
    """Removes quoted response bodies, each to the end of its line: `status 500: no such table` becomes `status 500`."""
    return _VALUE.sub(undecided("", ""), _QUOTE.sub(r"\1", _SAID.sub("", text)))


def status_only(error: str) -> str:
    """The HTTP status in an error, or "" if it has none."""
    status = re.search(r"status \d{3}", error)
    return status[0] if status else ""
