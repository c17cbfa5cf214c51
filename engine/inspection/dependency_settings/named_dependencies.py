"""The dependencies that an application's variables and arguments name. Short connections leave no other trace."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from urllib.parse import unquote, urlsplit

from engine import kinds
from engine.formats.json_object import Json
from engine.inspection.configuration.programs import MAX_WORDS
from engine.inspection.workloads.hosts import Named, named_hosts
from engine.inspection.workloads.variables import MAX_LENGTH


def dependencies(environment: Mapping[str, str], words: Sequence[str]) -> dict[Named, Json]:
    """Returns each host that the variables and arguments name, with the user and database of its URL. Passwords are never
    kept.
    """
    variables = {
        name: value
        for name, value in environment.items()
        if len(value) <= MAX_LENGTH and not name.lower().endswith("_proxy")
    }
    hosts = named_hosts(variables, [word for word in words[:MAX_WORDS] if len(word) <= MAX_LENGTH])
    logins: dict[Named, Json] = {}
    for url in (value for value in variables.values() if "://" in value):
        for host in named_hosts({}, [url]):
            logins[host] = logins.get(host) or _login(host, url)
    return {host: logins.get(host, {}) for host in sorted(hosts)}


def _login(host: Named, text: str) -> Json:
    """Returns the user and database in a URL, for kinds that have both. Other kinds may have a token in the user's place."""
    facts = kinds.facts_of(host.kind)
    with suppress(ValueError):
        url = urlsplit(text)
        if facts.has_users and facts.has_databases and url.username and url.hostname == host.host:
            login = {"user": url.username, "database": url.path.strip("/")}
            return {name: unquote(value) for name, value in login.items() if value}
    return {}
