"""Which requests of a test a journey must not repeat. A journey only adds things, and changes what it has added."""

import re

from engine.exchange.journeys.calls import words_of
from engine.journeys.recording.suite.exchanges import TEARDOWN, Exchange

CLEANS_UP = "clean up after a test"
REMOVES = "delete or reset data"
CONTROLS = "control the application for tests"
LOCKS_OUT = "end or change a login"
OVERWRITES = "change what the tests did not create"
_REMOVING = {
    "delete", "del", "destroy", "remove", "purge", "clear", "truncate", "flush", "wipe", "erase", "reset", "clean",
    "cleanup", "teardown", "drop", "trash", "restore",
}  # fmt: skip
_CONTROLLING = {
    "seed", "fixture", "fixtures", "testing", "e2e", "debug", "shutdown", "restart", "reboot", "maintenance", "mock",
    "simulate", "chaos",
}  # fmt: skip
_LOCKING = {
    "logout",
    "logoff",
    "signout",
    "revoke",
    "rotate",
    "disable",
    "deactivate",
    "lock",
    "ban",
    "suspend",
}
_CHANGING = {
    "edit", "update", "change", "set", "rename", "move", "cancel", "archive", "close", "toggle", "approve", "reject",
    "put", "patch", "settings", "preferences", "config", "configuration", "profile", "me", "flags",
}  # fmt: skip
_VERSION = re.compile(r"v?\d+\.\d+")  # of an API, as in /api/2.0/runs/update
_ADDING = {"add", "new", "create", "buy", "book", "order", "vote", "like"}
_OF_A_SESSION = {"cart", "basket", "checkout"}
_OF_AN_ACCOUNT = {"user", "users", "account", "accounts", "me", "password", "profile", "customers", "members"}


def find_harm(exchange: Exchange) -> str:
    """Returns what the request does that must not be repeated, or "" if it may be."""
    recorded, words = exchange.recorded, _words(exchange)
    if not recorded.writes:  # a link may do it too
        names = [*exchange.route[-2:], exchange.operation]
        words = {"".join(words_of(name)) for name in names}
    if recorded.call.method == "DELETE" or words & _REMOVING:
        return REMOVES
    if words & _LOCKING or _changes_password(exchange, words):
        return LOCKS_OUT
    if exchange.phase == TEARDOWN:
        return CLEANS_UP
    if not exchange.is_login and (words & _CONTROLLING or (recorded.writes and _is_for_tests(exchange))):
        return CONTROLS
    return (
        OVERWRITES
        if exchange.is_action and _changes(exchange, words) and not _is_own(exchange, words)
        else ""
    )


def may_end_account(exchange: Exchange) -> bool:
    """Returns whether an account that the tests made may be gone or changed after this request."""
    why, words = find_harm(exchange), _words(exchange)
    is_of_all = (
        why in (REMOVES, CONTROLS) and exchange.recorded.call.method != "DELETE" and "*" not in exchange.route
    )
    return bool(why) and not exchange.is_refused and (is_of_all or bool(words & _OF_AN_ACCOUNT))


def _words(exchange: Exchange) -> set[str]:
    """Returns the words of the request's route and operation, also joined, as `logout` for `log-out`."""
    names = [words_of(name) for name in (*exchange.route, exchange.operation)]
    return {*(word for words in names for word in (*words, "".join(words)))}


def _is_for_tests(exchange: Exchange) -> bool:
    return any(part.strip("_") == "test" or part.startswith("__") for part in exchange.route[:3])


def _changes_password(exchange: Exchange, words: set[str]) -> bool:
    names = {word for value in exchange.recorded.draft.passwords for word in words_of(value.name)}
    is_logged_in = bool(exchange.session and exchange.session.is_login)
    is_named = "password" in words and (is_logged_in or not exchange.is_login or bool(words & _CHANGING))
    is_named = is_named and not (exchange.is_login and words & {"login", "signin", "with"})
    return exchange.recorded.writes and (is_named or bool(names & {"old", "current"}))


def _changes(exchange: Exchange, words: set[str]) -> bool:
    """Returns whether the request changes a thing that exists, and adds none."""
    if exchange.recorded.call.method in ("PUT", "PATCH"):
        return not exchange.creates
    last = {word for name in (*exchange.route[-2:], exchange.operation) for word in words_of(name)}
    is_adding = (
        exchange.recorded.reply.status == 201 or bool(words & _ADDING) or exchange.route[-1:] == ["orders"]
    )
    return not is_adding and (bool(last & _CHANGING) or exchange.route[-1:] == ["*"])


def _is_own(exchange: Exchange, words: set[str]) -> bool:
    """Returns whether the tests created what the request changes. An account never counts: a login may need it."""
    ids = [part for part, shown in zip(exchange.parts, exchange.route, strict=True) if shown == "*"]
    ids = [part for part in ids if part in exchange.makers or not _VERSION.fullmatch(part.text)]
    named = ids[-1:] or [value for value in exchange.makers if words_of(value.name)[-1:] == ["id"]]
    makers = [exchange.makers[value] for value in named if value in exchange.makers]
    return bool(words & _OF_A_SESSION) or any(not maker.recorded.draft.has_password for maker in makers)
