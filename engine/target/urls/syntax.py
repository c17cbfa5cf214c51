"""Splits a pasted URL, a list of URLs or libpq's `key=value` into its parts."""

import re
from dataclasses import replace
from urllib.parse import unquote, unquote_plus

from engine import secrets
from engine.target.urls.dialect import Dialect, Parts, find_dialect, load_dialects

WEB = ("http", "https")
MAX_LENGTH = 8000  # characters
_SCHEME = r"[a-z][a-z\d+.:-]*://"
_LIBPQ_KEY = r"(?:host|hostaddr|port|dbname|user|password|pwd|sslmode)\s*="
# Also matches forms that can't be read, such as Go's `app:password@tcp(db)/shop`, so that they are never printed.
_URL = re.compile(rf"{_SCHEME}|jdbc:|(?:\w+(?: id)?\s*=.*[\s;])?{_LIBPQ_KEY}|[\w.-]*:\S*@", re.IGNORECASE)
_ASSIGNMENT = re.compile(
    rf"""(?!{_LIBPQ_KEY})(?:export +|- +)?["']?([\w.-]+)["']?\s*(?:=|:\s|:(?=["']))\s*(.+)"""
)
_QUOTED = re.compile(r"""["'`“‘](.*?)["'`”’][,;]?(?:\s+#.*)?""")
_PAIR = re.compile(r"(\w+)\s*=\s*(?:'((?:\\.|[^'\\])*)'|(?!')((?:\\.|[^\s\\])*))(?:\s+|$)")
_NAME = r"(?:\[[\w:.%]+\]|[^\s/?#@:,;&=\[\]]+)"
_HOST = rf"{_NAME}(?::\d{{0,5}})?"
_AFTER_LOGIN = re.compile(rf"((?:{_HOST}(?:[,;] *{_HOST})*)?)(/[^?#]*)?(?:\?(.*)|#(.*))?")
_JDBC_HOST = re.compile(r"(?:address=)?(?:\(\w+=[^()]*\))*?\(host=([^(),]+)[^()]*\)(?:\(\w+=[^()]*\))*")
_TLS_SWITCH = r"(?i:(?:use|require)?_?(?:ssl|tls)|secure)"  # may lack a value
_MAY_HAVE_AT = re.compile(r"user|password|name|options", re.IGNORECASE)  # names of options


def split_assignment(text: str) -> tuple[str, str]:
    """Returns the name in a setting such as `export DATABASE_URL="…"`, if any, and the value without its quotes."""
    text = text.strip()
    setting = _ASSIGNMENT.fullmatch(text) or _ASSIGNMENT.fullmatch(_strip_quotes(text))
    if setting and _URL.match(value := _strip_quotes(setting[2])):
        return setting[1], value
    return "", _strip_quotes(text)


def _strip_quotes(text: str) -> str:
    quoted = _QUOTED.fullmatch(text)
    return quoted[1].strip() if quoted else text


def is_url(text: str) -> bool:
    """Returns whether the text is meant as a URL or connection string, even if it is malformed."""
    return "\n" not in text.strip() and bool(_URL.match(split_assignment(text[:MAX_LENGTH])[1]))


def has_login(text: str) -> bool:
    """Returns whether the text is a URL with a user or a password."""
    try:
        parts = split(text)
    except ValueError:
        return False
    return bool(parts.user or parts.password or parts.options.keys() & {"user", "password"})


def is_address(text: str) -> bool:
    """Returns whether the text is `host:port`."""
    address = re.fullmatch(rf"{_NAME}:(\d{{1,5}})", text)
    return bool(address and 0 < int(address[1]) < 65536)


def split(text: str) -> Parts:
    """Returns the parts of the text. A list of URLs becomes one URL with all hosts. Raises ValueError."""
    if len(text) > MAX_LENGTH:
        raise ValueError(f"The URL has more than {MAX_LENGTH:,} characters. Remove some hosts or options.")
    text = split_assignment(text)[1]
    if not (scheme := re.match(_SCHEME, text, re.IGNORECASE)):
        return _parse_libpq_pairs(text)
    if scheme[0][:-3].lower() in WEB and "?" in text:  # its query may contain URLs
        return _parse_url(text)
    text = re.sub(r"\s+#[^@]*$", "", text).rstrip(";")  # a comment, or the end of a list
    first, *others = map(_parse_url, re.split(rf"[;,\s]+(?={_SCHEME})", text))
    for other in others:
        first = _merge_urls(first, other)
    return first


def _merge_urls(first: Parts, other: Parts) -> Parts:
    for name in ("scheme", "user", "password", "path"):
        values = {getattr(first, name).rstrip("/"), getattr(other, name).rstrip("/")} - {""}
        if len(values) > 1:
            raise ValueError(
                f"The URLs in the list differ in their {name}. Use the same one, or enter one URL."
            )
        first = replace(first, **{name: getattr(first, name) or getattr(other, name)})
    return replace(first, hosts=first.hosts + other.hosts, options=other.options | first.options)


def _parse_libpq_pairs(text: str) -> Parts:
    if _PAIR.sub("", text) or not re.search(rf"(?:^|\s){_LIBPQ_KEY}", text):
        raise ValueError(
            "Can't read this connection string. Enter a URL such as postgresql://USER:PASSWORD@HOST:5432/DATABASE, "
            "or libpq's key=value pairs with quotes around values that have spaces."
        )
    pairs = {key: re.sub(r"\\(.)", r"\1", quoted or plain) for key, quoted, plain in _PAIR.findall(text)}
    return Parts(next(one.scheme_of_pairs for one in load_dialects() if one.scheme_of_pairs), options=pairs)


def _parse_url(url: str) -> Parts:
    """Splits one URL. A password may contain @, /, ? and #, so the first @ that fits ends the login."""
    scheme, _, rest = url.partition("://")
    scheme = scheme.lower()
    if scheme.startswith("jdbc:"):
        rest = _JDBC_HOST.sub(lambda host: ":".join([host[1], *re.findall(r"port=(\d+)", host[0])]), rest)
    ends = [-1, *(at.start() for at in re.finditer("@", rest))]
    readings = [parts for end in ends if (parts := _try_split(scheme, rest[: max(end, 0)], rest[end + 1 :]))]
    if not readings:
        return Parts(scheme)
    with_at = [name for name, value in readings[0].options.items() if "@" in value]
    is_doubtful = readings[1:] and not all(map(_MAY_HAVE_AT.search, with_at))
    if scheme not in WEB and (is_doubtful or "@" in readings[0].path):
        raise ValueError(
            "The URL is ambiguous: its last @ either ends the password, or is part of the database or an option. "
            "Percent-encode the password, or write that @ as %40."
        )
    if scheme not in WEB and "=" in readings[0].path + readings[0].fragment:  # a password may follow
        raise ValueError(
            "The URL has options without a ? before them. Write them as in /shop?user=app&ssl=true."
        )
    return readings[0]


def _try_split(scheme: str, login: str, rest: str) -> Parts | None:
    """Returns the parts of a URL with this login, or None if `rest` is then no plausible end of a URL."""
    user, colon, password = login.partition(":")
    if not (after := _AFTER_LOGIN.fullmatch(rest)) or re.search("[/?#]", user):
        return None
    hosts, path, query, fragment = after.groups("")
    dialect = find_dialect(scheme)
    if dialect.is_java_uri and "#" in query:
        query, _, fragment = query.rpartition("#")
    options = _parse_query(query, dialect)
    if scheme not in WEB and ("@" in fragment + "".join(options) or re.search("@.*[:/]", path)):
        return None
    if not colon and (dialect.is_java_uri or (dialect.word_is_password and "password" not in options)):
        user, password = "", user
    listed = tuple(re.findall(_HOST, hosts))
    return Parts(
        scheme, listed, _percent_decode(user), _percent_decode(password), path, options, fragment, query
    )


def _parse_query(query: str, dialect: Dialect) -> dict[str, str]:
    """Parses a query, and joins repeated hosts with commas. A password keeps +, and & without `name=` after it."""
    options: dict[str, str] = {}
    separator = "[&;]" if dialect.has_semicolons else "&"
    for item in re.split(
        rf"{separator}(?=[\w.-]+=)|[&;](?={_TLS_SWITCH}(?:[\w.-]*=|&|$))", query.replace("&amp;", "&")
    ):
        name, _, value = (f"{item}=true" if re.fullmatch(_TLS_SWITCH, item) else item).partition("=")
        decode = unquote if re.fullmatch(dialect.keeps_plus, name) else unquote_plus
        value = _percent_decode(value) if secrets.is_secret_field(name) else decode(value.partition("&")[0])
        options[name] = f"{options[name]},{value}" if name in options and name == "host" else value
    return {name: value for name, value in options.items() if value or "@" in name}


def _percent_decode(text: str) -> str:
    try:
        return unquote(text, errors="strict")
    except UnicodeDecodeError:  # the % is part of the password
        return text


def name_user(url: str) -> str:
    """Returns the URL with a login of one word marked as a user, for a service that has its password elsewhere."""
    if find_dialect(url.partition("://")[0]).is_java_uri:
        return url
    return re.sub(r"(?<=://)([^:/@]+)@(?=[^@]*(?:$|://))", r"\1:@", url)


def with_port(host: str, port: object) -> str:
    """Adds the port to a host that has none."""
    host = host.removesuffix(":")
    return f"{host}:{port}" if port and not re.search(r":[^\]]*$", host) else host
