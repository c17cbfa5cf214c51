"""The user and the database that a server was set up with. Its password is read only from pasted text."""

from collections.abc import Mapping

from engine import credentials, kinds
from engine.formats.json_object import Json


def logins(environment: Mapping[str, str], *, with_passwords: bool = False) -> dict[str, Json]:
    """Returns the connection fields, such as user and database, that a server's variables set, by kind of service."""
    found: dict[str, Json] = {}
    for kind, facts in kinds.every():
        for field, names in facts.logins.items():
            if value := next(filter(None, map(environment.get, names)), ""):
                found.setdefault(kind, {})[field] = value
        password = next(filter(None, map(environment.get, facts.password_variables)), "")
        # For the server, `env:NAME` is plain text. Here it would name a secret of chaosboard's host.
        if with_passwords and password and not password.startswith(credentials.REFERENCES):
            found.setdefault(kind, {})["password"] = credentials.seal(password)
    return found
