"""The entry address of a service: where its clients connect, such as HAProxy or PgBouncer in front of the nodes.

It is `host:port`, or a URL where TLS, the HTTP path or the database differ from those of the nodes.
"""

from dataclasses import replace

from engine.formats.json_object import Json
from engine.secrets import SEALED_PART, sealed_path
from engine.target import connection as connections
from engine.target.connection import Connection

ENTRY = "entry address"  # its name beside those of the nodes
MAX_LENGTH = 255  # characters, without sealed secrets
# The names of what a run reads about it: the program that listens there, and two settings of HAProxy
PROGRAM, CHECKS, CLOSING = "entry program", "default-server", "on-marked-down"
_OWN = {"tls", "path", "database", "options", "url_options", "ca"}  # what its URL may set


def split_entry(entry: str) -> tuple[str, Json]:
    """Returns `host:port` and the `Connection` parameters that the entry's URL sets. Raises ValueError."""
    if (length := len(SEALED_PART.sub("", entry))) > MAX_LENGTH:
        raise ValueError(f"Has {length} characters. Use at most {MAX_LENGTH}.")
    if not entry.isprintable():
        raise ValueError("Contains an invalid character. Write host:port, as in 127.0.0.1:5000.")
    if "://" not in entry:
        return entry, {}
    kind, address, given = connections.from_url(entry)
    if "@" in entry or given.keys() - _OWN:
        raise ValueError(
            "The entry address contains a login. Remove it, because the login from the connection settings is used."
        )
    if any(tls for other, _, tls in connections.SCHEMES.values() if other == kind):
        given = {"tls": False, **given}  # as http:// beside https://; postgres:// says nothing of TLS
    replace(Connection(), **given)
    return address, given


def seal_entry(entry: str) -> str:
    """Seals the secrets in the HTTP path of an entry address."""
    return sealed_path(entry) if entry.startswith(("http://", "https://")) else entry


def entry_connection(entry: str, nodes: Connection) -> Connection:
    """Returns the connection settings for the entry address: those of the nodes, overridden by its URL."""
    own = {"port": None, "sentinel": "", **split_entry(entry)[1]}
    merged = {name: getattr(nodes, name) | own.get(name, {}) for name in ("options", "url_options")}
    return replace(nodes, **own | merged)
