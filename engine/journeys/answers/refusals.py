"""The words with which an application refuses a request, masked and on one line."""

from collections.abc import Collection
from contextlib import suppress

import orjson

from engine.journeys import templates
from engine.journeys.answers import signs
from engine.journeys.content import html_pages
from engine.records.causes import Reason, with_same_cause
from engine.wire.errors import quoted_bodies
from engine.wire.http_body import Response
from engine.wire.http_content import text_of
from engine.wire.words import MAX_READ, error_of, excerpt, message_in

MAX_PAGE = 300_000  # bytes of a page that is parsed
MAX_TEXT = 200  # characters of an answer that is quoted as a whole
_MESSAGE_FIELDS = ("error_description", "message", "msg", "detail", "reason", "error")
_ALERTS = '[role="alert"], .alert, .flash, .warning, [class*="error" i], [id*="error" i]'  # on a login page


def message_for_status(answer: Response, secrets: Collection[str]) -> str:
    """Returns the masked message of an answer with a wrong status. For a form, its alert comes before its title."""
    is_form = 400 <= answer.status < 500 and b"<form" in answer.body
    said = text_of(answer.body[:MAX_READ], answer.content_type)
    message = excerpt(_message_in_page(answer, of_login=True), {}, secrets) if is_form else ""
    return message or error_of(templates.verbatim(said), {}, secrets)


def add_message(why: str, answer: Response, secrets: Collection[str], *, of_login: bool) -> Reason:
    """Returns `why` plus the error message in an answer with a good status. For a login, any alert counts."""
    said = _message_in_page(answer, of_login=of_login) or _message_in_data(answer, of_login=of_login)
    words = excerpt(said, {}, secrets)
    return with_same_cause(
        why, quoted_bodies.with_message(why, words) if words and words.rstrip("…") not in why else why
    )


def _message_in_page(answer: Response, *, of_login: bool) -> str:
    if not html_pages.is_page(answer) or len(answer.body) > MAX_PAGE:
        return ""
    page = html_pages.parse(answer)
    messages = signs.messages(answer.text, page)
    if of_login and not messages:
        page.strip_tags(["script", "style"])
        messages = signs.shown_texts(page, _ALERTS) or (
            [] if page.css_first("form") else signs.shown_texts(page, "body")
        )
        messages = [message for message in messages if len(message) <= MAX_TEXT]
    return next(iter(messages), "")


def _message_in_data(answer: Response, *, of_login: bool) -> str:
    if len(answer.body) > MAX_READ or html_pages.is_page(answer):
        return ""
    with suppress(orjson.JSONDecodeError):
        data = orjson.loads(answer.body)
        failures = [sign.value for sign in signs.in_json(data) if not sign.is_good]
        fields = {place[-1]: value for place, value in signs.outer_fields(data) if failures or of_login}
        texts = (fields.get(name) for name in _MESSAGE_FIELDS)
        nested = map(message_in, failures)
        return next((text for text in (*texts, *nested) if text and isinstance(text, str)), "")
    is_sentence = " " in answer.text.strip() and len(answer.text) <= MAX_TEXT  # a single word may be a token
    return answer.text if of_login and is_sentence else next(iter(signs.messages(answer.text, None)), "")
