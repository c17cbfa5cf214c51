"""Gives the options of a URL the names that its kind lists, and checks their values."""

import re
from collections.abc import Mapping

from engine import kinds
from engine.formats.text import shorten
from engine.target.urls.dialect import Synonyms
from engine.target.urls.values import (
    Convert,
    identity_mapping,
    one_of,
    pattern_checker,
    seconds,
    switch,
    whole,
)

_LIBRARY_OPTIONS = kinds.Table(lambda name, kind: dict.fromkeys(kind._library_options, name))
CLIENT_OPTIONS = kinds.Table(lambda name, kind: dict.fromkeys(kind.options, name))
_CHECKS: dict[str, Convert] = {  # other options of the libraries are whole numbers
    "target_session_attrs": one_of(
        identity_mapping("any", "read-write", "primary", "read-only", "standby", "prefer-standby")
    ),
    "sslmode": one_of(identity_mapping("disable", "allow", "prefer", "require", "verify-ca", "verify-full")),
    "load_balance_hosts": one_of(identity_mapping("disable", "random")),
    "queue_type": one_of(identity_mapping("quorum", "classic")),
    **dict.fromkeys(("durable", "unclean_election"), switch()),
    "max_reconnect_attempts": pattern_checker(r"-1|\d{1,10}", "a whole number, or -1"),
    **dict.fromkeys(("socket_keepalive", "retry_on_timeout", "directConnection", "retryWrites"), switch()),
    **dict.fromkeys(("timeout", "connect_timeout", "read_timeout", "ping_interval"), seconds),
    **dict.fromkeys(("socket_timeout", "socket_connect_timeout", "reconnect_time_wait"), seconds),
}


def translate_options(
    facts: kinds.Kind, synonyms: Synonyms, options: Mapping[str, str]
) -> tuple[dict[str, str], list[str]]:
    """Returns the options under the names that the kind reads, and the names of those that have no equal.

    Unknown options keep their names. Raises ValueError for a wrong value.
    """
    own = {
        _normalize_name(name): name for name in (*facts.query_fields, *facts.options, *facts._library_options)
    }
    for setting in (setting for safeguard in facts.safeguards for setting in safeguard.settings):
        if (option := setting.option.removeprefix("client.")) in facts.options:  # as our advice names it
            own.setdefault(_normalize_name(setting.name), option)
    foreign = {name.lower(): name for name in options if name.lower() in synonyms}
    result = {
        own.get(_normalize_name(name), name): value
        for name, value in options.items()
        if name.lower() not in foreign
    }
    without_equal = []
    for key, (new_name, convert) in synonyms.items():
        if name := foreign.get(key):
            if (value := _convert_value(name, options[name], convert)) is None:
                without_equal.append(name)
            else:
                result.setdefault(new_name, value)
    for name in result.keys() & own.values() & _CHECKS.keys():
        result[name] = str(_convert_value(name, result[name], _CHECKS[name]))
    return result, without_equal


def _normalize_name(name: str) -> str:
    return re.sub(r"[.-]", "_", name.lower())


def _convert_value(name: str, value: str, convert: Convert) -> str | None:
    try:
        return convert(value)
    except ValueError as wanted:
        raise ValueError(f"{name} can't be {shorten(value, 40)!r}. Use {wanted}.") from None


def checked_options(options: Mapping[str, object]) -> dict[str, str]:
    """Returns options of the test clients' libraries as texts, with `true` or `false` for a switch. Raises ValueError."""
    if unknown := sorted(name for name in options if name not in _LIBRARY_OPTIONS):
        if unknown[0] in CLIENT_OPTIONS:
            raise ValueError(f"The option {unknown[0]} is for all clients. Move it to the field Options.")
        raise ValueError(
            f"{unknown[0]} is not an option of the test clients. Remove it, or correct its name."
        )
    return {
        name: str(_convert_value(name, str(value), _CHECKS.get(name, whole)))
        for name, value in options.items()
    }
