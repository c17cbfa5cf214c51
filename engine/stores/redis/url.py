"""URLs of Redis and its Sentinels as redis-py, Celery and Lettuce write them."""

import re
from dataclasses import replace
from urllib.parse import unquote

from engine.formats import units
from engine.formats.text import join
from engine.target.urls.dialect import Dialect, Parts
from engine.target.urls.values import switch, whole

SENTINEL_PORT = 26379
_PRIMARY_KEYS = ("sentinelMasterId", "master_name", "masterName", "service_name", "service", "sentinel")
_SENTINEL_LOGIN = {
    "sentinel_username": "user",
    "sentinelUsername": "user",
    "sentinel_password": "password",
    "sentinelPassword": "password",
}


def _parse_timeout(value: str) -> str | None:
    """Returns the timeout in seconds, or None for a bare number, which is redis-py's wait for its pool."""
    if re.fullmatch(r"[\d.]+", value):
        return None
    try:
        return f"{units.parse(value.lower(), 'duration'):.10g}"
    except ValueError:
        raise ValueError("a duration such as 2s") from None


class Redis(Dialect):
    schemes = r"((redis|valkey)s?([+-]sentinels?)?|sentinels?)(\+ssl|\+tls)?"
    word_is_password = True
    synonyms = {
        "timeout": ("socket_timeout", _parse_timeout),
        "database": ("db", whole),
        "username": ("user", str),
        "ssl": ("tls", switch("true", None)),
    }

    def plain(self, parts: Parts) -> Parts:
        """Takes the name of the primary and the Sentinels' own login out of the URL."""
        options = dict(parts.options)
        segments = [unquote(segment) for segment in parts.path.split("/") if segment]
        database = segments.pop() if segments and segments[-1].isdecimal() else ""
        named = [*segments, unquote(parts.fragment), *(options.pop(key, "") for key in _PRIMARY_KEYS)]
        names = list(dict.fromkeys(filter(None, named)))
        if names[1:]:
            raise ValueError(f"The URL names several primaries: {join(names)}. Keep one of them.")
        login = {field: options.pop(key) for key, field in _SENTINEL_LOGIN.items() if key in options}
        if (
            names and parts.password and "password" in options and not login
        ):  # the first login is the Sentinels'
            login = {"user": parts.user, "password": parts.password}
            parts = replace(parts, user="", password="")
        for key, before_host in (("username", parts.user), ("password", parts.password)):
            if before_host:  # it wins in redis-py
                options.pop(key, None)
        if self.is_java_uri and options.get("timeout", "").isdecimal():
            options["timeout"] += "ms"  # Lettuce's default unit
        if "sentinel" in parts.scheme:
            parts = replace(parts, usual_port=SENTINEL_PORT, names_sentinels=True)
        if "sentinel" in parts.scheme or "+" in parts.scheme:
            has_tls = re.search("rediss|valkeys|sentinels|ssl|tls", parts.scheme)
            parts = replace(parts, scheme="rediss" if has_tls else "redis")
        if names:
            parts = replace(parts, fields={"sentinel": names[0]}, cluster=names[0], names_sentinels=True)
        return replace(parts, path=f"/{database}", options=options, sentinel_login=login)


class Lettuce(Redis):
    schemes = r"((redis|valkey)s?)-sentinel"
    is_java_uri = has_semicolons = True


DIALECTS = (Lettuce(), Redis())
