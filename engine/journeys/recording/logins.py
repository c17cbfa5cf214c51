"""Finds the requests by which a user logs in."""

import base64
import re
from collections.abc import Sequence
from itertools import takewhile

from engine import secrets
from engine.exchange.journeys.calls import words_of
from engine.exchange.journeys.draft import Draft
from engine.exchange.journeys.kept import kind_of
from engine.journeys import templates

_LOGIN_PATH = re.compile(r"/(log_?-?[io]n|sign_?-?in|authenticate|auth-with-\w+)(\.\w+)?$", re.IGNORECASE)
_MAY_BE_LOGIN = re.compile(r"/(sessions?|(access.?)?tokens?|auth)$", re.IGNORECASE)
_SECOND_STEP = re.compile(
    r"otp|2fa|mfa|two.?factor|oauth|openid|saml|callback|log.?in|sign.?in", re.IGNORECASE
)
_NEW_ACCOUNT = re.compile(
    r"/(users?|accounts?|customers?|members?|regist\w+|sign_?-?up|join)$", re.IGNORECASE
)
_SIGN_UP = re.compile(r"\{\s*(create|register|sign_?up|add)", re.IGNORECASE)  # in GraphQL
_LOGIN_TOKEN = re.compile(  # the words of a variable, without any such as `payment` or `page`
    r"((access|admin|api|o?auth|bearer|id|jwt|login|refresh|session|user) ?)*(token|jwt|auth|authorization|bearer)"
)


def is_login(draft: Draft) -> bool:
    """Returns whether the request shows a credential or gives a token. A path like `/sessions` is not enough."""
    call, values = draft.call, draft.values()
    texts = {value.name: value.text for value in values if value.where in ("body", "query")}
    gives_token = any(_LOGIN_TOKEN.fullmatch(" ".join(words_of(name))) for name in call.gives) or (
        "token" in map(kind_of, call.gives) and any(map(templates.is_secret_field, texts))
    )
    if gives_token or asks_for_token(draft):
        return True
    is_named = bool(
        _LOGIN_PATH.search(draft.resource) or secrets.LOGIN_METHOD.search(texts.get("method", ""))
    )
    scheme = call.header("authorization").partition(" ")[0].lower()
    if _MAY_BE_LOGIN.search(draft.resource) and scheme != "bearer":
        is_bare = (
            call.method == "POST"
            and not texts
            and draft.resource.count("/") <= 2
            and "session" not in draft.resource
        )
        is_named |= is_bare or scheme == "basic" or any(map(templates.is_secret_field, texts))
    if is_named:
        return call.method == "POST" or draft.has_password or scheme == "basic"
    passwords = {value.name for value in draft.passwords}
    is_new = _NEW_ACCOUNT.search(draft.resource) or _SIGN_UP.search(texts.get("query", ""))
    is_made = call.answer is not None and call.answer.status == 201
    return call.method == "POST" and len(passwords) == 1 and not (is_new or is_made or scheme == "bearer")


def asks_for_token(draft: Draft) -> bool:
    """Returns whether the request asks for an OAuth 2.0 token."""
    return any(value.name == "grant_type" for value in draft.values())


def basic_login(draft: Draft) -> tuple[str, str] | None:
    """Returns the name and password in the request's header Authorization, or None."""
    scheme, _, encoded = draft.call.header("authorization").partition(" ")
    try:
        name, _, password = base64.b64decode(encoded).decode().partition(":")
    except ValueError:
        return None
    return (name, password) if scheme.lower() == "basic" else None


def basic_sign_ups(drafts: Sequence[Draft]) -> list[Draft]:
    """Returns the first requests, if they create the accounts whose name and password the others send."""
    used = {login for draft in drafts if (login := basic_login(draft))}

    def signs_up(draft: Draft) -> bool:
        made = {(name.text, password.text) for password in draft.passwords for name in draft.values()}
        return draft.writes and not is_login(draft) and not used.isdisjoint(made - {basic_login(draft)})

    return list(takewhile(signs_up, drafts))


def last_of_login(drafts: Sequence[Draft]) -> Draft | None:
    """Returns the first login, or its last step if it has several: a password after the name, a code, a token."""
    last = next((draft for draft in drafts if is_login(draft)), None)
    for draft in drafts[drafts.index(last) + 1 :] if last else ():
        if is_login(draft) or (draft.writes and _SECOND_STEP.search(draft.resource)):
            last = draft
        elif draft.writes:
            break
    return last
