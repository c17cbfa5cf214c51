"""Turns the parts of a URL into the addresses and the connection of a service."""

import re
from dataclasses import dataclass, field
from urllib.parse import urlencode

from engine import kinds
from engine.formats.json_object import Json
from engine.target.urls import options, syntax, tls
from engine.target.urls.dialect import Dialect, Parts, find_dialect

# Of an address that is written as a URL: the kind of service, its usual port, and whether it speaks TLS.
SCHEMES = kinds.Table(lambda name, kind: {scheme: (name, *usual) for scheme, usual in kind.schemes.items()})
MAX_HOSTS = 50  # of one URL


@dataclass(frozen=True)
class Url:
    """The normal form of a URL. `connection` and `sentinel_login` are parameters of `Connection`."""

    kind: str
    addresses: list[str]
    connection: Json = field(default_factory=dict, repr=False)
    ignored: tuple[str, ...] = ()  # the names of options that have no effect here
    names_sentinels: bool = False
    sentinel_login: Json = field(default_factory=dict, repr=False)  # if it differs from that of the servers


def is_store(kind: str) -> bool:
    """Returns whether the kind is a database or broker."""
    return "" in kinds.facts_of(kind).membership


def kind_of(text: str) -> str:
    """Returns the kind of service that the URL is for, or "" if the text can't be read."""
    try:
        return SCHEMES[_apply_dialect(syntax.split(text)).scheme][0]
    except ValueError:
        return ""


def cluster_of(text: str) -> str:
    """Returns a key for the URL's cluster, whatever its login, database or options. Raises ValueError."""
    parts = _apply_dialect(syntax.split(text))
    return f"{parts.scheme} {','.join(parts.hosts)} {parts.cluster}".rstrip()


def _apply_dialect(written: Parts) -> Parts:
    parts = find_dialect(written.scheme).plain(written)
    if parts.scheme not in SCHEMES:
        raise ValueError(f"{parts.scheme}:// is not known; use one of {', '.join(SCHEMES)}")
    return parts


def read(text: str, *, for_search: bool = False) -> Url:
    """Parses a URL. It looks names up, as those of mongodb+srv://, only if `for_search`. Raises ValueError."""
    written = syntax.split(text)
    dialect, parts = find_dialect(written.scheme), _apply_dialect(written)
    kind, port, _ = SCHEMES[parts.scheme]
    if for_search:
        parts = dialect.for_search(parts)
    addresses = _add_default_ports(parts.hosts, parts.usual_port or port, written.scheme)
    own, ignored = _read_by_kind(kinds.facts_of(kind), dialect, parts)
    has_tls = SCHEMES[parts.scheme][2] or bool(re.search(r"[+:](ssl|tls)$", written.scheme))
    given = {"tls": has_tls, "user": parts.user, "password": parts.password, **parts.fields}
    connection = {name: value for name, value in given.items() if value} | own
    return Url(kind, addresses, connection, ignored, parts.names_sentinels, parts.sentinel_login)


def _add_default_ports(hosts: tuple[str, ...], usual_port: int, scheme: str) -> list[str]:
    if len(hosts) > MAX_HOSTS:
        raise ValueError(f"The URL has more than {MAX_HOSTS} hosts. List the nodes one by one.")
    addresses = [syntax.with_port(host.lower(), usual_port) for host in hosts]
    if not (addresses and all(map(syntax.is_address, addresses))):
        raise ValueError(
            f"{scheme}:// needs a host and a port, as in {scheme}://127.0.0.1:{usual_port or 8080}"
        )
    return list(dict.fromkeys(addresses))


def _read_by_kind(facts: kinds.Kind, dialect: Dialect, parts: Parts) -> tuple[Json, tuple[str, ...]]:
    """Returns the parameters of `Connection`, and the names of the other options. Never drops a demand for TLS."""
    known, without_equal = options.translate_options(facts, dialect.synonyms, parts.options)
    query = parts.query.partition("#")[0] if parts.scheme in syntax.WEB else urlencode(known)
    own, rest = facts.read_url(kinds.Url(parts.scheme, parts.path, query))
    own["url_options"] = options.checked_options(
        {n: rest.pop(n) for n in facts._library_options if n in rest}
    )
    of_tls, ignored = tls.read_options(rest, dialect.tls_option)
    own |= of_tls
    if own.get("verify"):  # there is no certificate to verify without TLS
        own["tls"] = True
    # Of the kind's own fields, False is kept: it may turn off what is on by default, such as `verify`.
    kept = {name: value for name, value in own.items() if value or value is False}
    return kept, (*without_equal, *ignored)
