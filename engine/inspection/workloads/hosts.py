"""The hosts that variables and options name. Nothing else of a value is kept, since it may have a password."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from engine import secrets
from engine.inspection.ports.traffic import options_in
from engine.target.connection import SCHEMES

_NAMES_HOST = re.compile(
    r"HOST|ADDR|SERVER|BROKER|ENDPOINT|UPSTREAM|SENTINEL|SEEDS|NODES|(UR[LI]S?|SERVICE|SVC)$", re.IGNORECASE
)
# These whole words say where others reach the application, or who may. In CALLBACK_SERVICE_URL, one names a dependency.
_NAMES_CALLER = re.compile(
    r"(?<![a-z])(?:origins?|cors|csrf|allow(?:ed|list)?|trusted|public|redirects?|callbacks?|no_proxy|advertised?"
    r"|listen(?:ers?|ing)?|bind(?:ings?)?)(?:ur[il]s?|hosts?|addr(?:ess)?|origins?)?(?![a-z])"
    r"(?!(?:_[a-z]+)?_(?:service|svc|db|database|cache|queue|broker|upstream)(?![a-z]))|^dd_service$"
)
# As its last word, these don't make a setting a login.
_ALSO_SERVICE = re.compile(r"(?:auth|authorization|(?:proxy|cgi)_pass|otp|sessions?|signatures?|tokens)$")
# As its last word, these say what a server is, not where: BROKER_TYPE=redis, DB_IMAGE=postgres:17.
_DESCRIBES = re.compile(
    r"(?:^|_)(?:type|kind|driver|engine|transport|provider|protocol|scheme|dialect|vendor|vhost|image|tag|version)$"
)
_HOST_WORD = re.compile(r"(HOST(NAME)?|SERVER|ADDR(ESS)?|ENDPOINT)(?!.*(HOST|ADDR))", re.IGNORECASE)
_URL = re.compile(
    r"([a-z][a-z0-9]{0,20})(?:\+[a-z0-9]{1,20})?://((?:(?!,[a-z+_]{1,20}://)[^\s\"'])*)", re.IGNORECASE
)
_ADDRESS = re.compile(r"([a-z0-9](?:[a-z0-9._-]{0,251}[a-z0-9])?|\[[0-9a-f:]+\])\.?(?::(\d{1,5}))?")
_IN_DSN = re.compile(
    r"(?:^|[\s;])(?:host|server|data source)=(?:tcp:)?([^\s;]+)|@tcp\(([^)]+)\)"
    r"|^jdbc:oracle:\S*@/*([\w.-]+(?::\d+)?)",
    re.IGNORECASE,
)
_PORT_IN_DSN = re.compile(r"(?:^|[\s;])port=(\d+)", re.IGNORECASE)


class Named(NamedTuple):
    """A host that a setting names. `port` is 0 and `kind` "" if it doesn't say. Unless `is_sure`, the value only looks
    like an address.
    """

    host: str
    port: int = 0
    kind: str = ""
    is_sure: bool = True


def named_hosts(environment: Mapping[str, str], words: Iterable[str]) -> set[Named]:
    words = list(words)
    settings = {name.lstrip("-"): value for name, value in options_in(words)} | dict(environment)
    own = {name: value for name, value in settings.items() if _is_of_callers(name, value)}
    arguments = (word for word in words if not word.startswith("-") and word not in own.values())
    found = {host for word in arguments for host in _hosts_in_urls(word)}
    for name, value in settings.items():
        if name not in own:
            found.update(_hosts_in_setting(name, value.strip(), settings))
    return found


def _is_of_callers(name: str, value: str) -> bool:
    """Returns whether a setting says where or by whom the application is reached. A store's URL never does, even in
    DATABASE_PUBLIC_URL.
    """
    is_store = any(host.kind not in ("", "http", "grpc", "tcp") for host in _hosts_in_urls(value))
    return not is_store and bool(_NAMES_CALLER.search(secrets.snake_case(name)))


def _is_login(name: str) -> bool:
    """Returns whether a setting holds a user or a secret, by its last word: TOKEN_SERVICE and REDIS_HOST_SESSION name
    hosts.
    """
    words = secrets.snake_case(name)
    last = words.rpartition("_")[2]
    is_secret = secrets.is_secret_parameter(last, "") and not _NAMES_HOST.search(last)
    return last.endswith(("user", "username")) or (is_secret and not _ALSO_SERVICE.search(words))


def _hosts_in_setting(name: str, value: str, settings: Mapping[str, str]) -> Iterator[Named]:
    if "://" in value:
        yield from _hosts_in_urls(value)
    elif dsn := _IN_DSN.search(value):
        port = _PORT_IN_DSN.search(value)
        yield from _hosts_in_list(
            re.sub(r",(?=\d+$)", ":", dsn[1] or dsn[2] or dsn[3]), port[1] if port else ""
        )
    elif _is_login(name) or _DESCRIBES.search(secrets.snake_case(name)):
        return
    elif _NAMES_HOST.search(name):
        beside = _HOST_WORD.sub(lambda word: "PORT" if word[0].isupper() else "port", name)
        yield from _hosts_in_list(value, settings.get(beside, "") if beside != name else "")
    else:
        yield from (
            host._replace(is_sure=False) for host in _hosts_in_list(value) if host.port or ".svc" in host.host
        )


def _hosts_in_urls(text: str) -> Iterator[Named]:
    for scheme, rest in _URL.findall(text):
        authority = re.split(r"[/?#;]", rest.lstrip("/"))[0]  # gRPC writes dns:///host:port
        if "@" in rest and re.search("[:@]", authority):  # the password may have any character
            authority = re.split(r"[/?#;]", rest.rpartition("@")[2])[0]
        if scheme.lower() not in ("file", "unix", "sqlite", "s3", "gs"):
            kind, usual, _ = SCHEMES.get(scheme.lower(), ("", 0, False))
            yield from (host._replace(kind=kind) for host in _hosts_in_list(authority, str(usual)))


def _hosts_in_list(text: str, port: str = "") -> Iterator[Named]:
    """Yields the hosts of a list such as `a:1,b:2`, with `port` for those that have none."""
    for part in re.split(r"""[,;\s"']+""", text.lower()):
        if (match := _ADDRESS.fullmatch(part)) and not match[1].isdecimal():
            given = match[2] or port
            number = int(given) if re.fullmatch(r"[0-9]{1,5}", given) else 0
            yield Named(match[1], number if number < 65536 else 0)
