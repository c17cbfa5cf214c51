"""A dialect says how the libraries of one store write their URLs. The store's `url.py` lists it in `DIALECTS`."""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import lru_cache
from typing import ClassVar

from engine import kinds, stores
from engine.formats.json_object import Json
from engine.target.urls.values import Convert

Synonyms = dict[str, tuple[str, Convert]]


@dataclass(frozen=True)
class Parts:
    """The parts of a URL. The login and the options are decoded, and a host may lack its port."""

    scheme: str
    hosts: tuple[str, ...] = ()
    user: str = ""
    password: str = field(default="", repr=False)
    path: str = ""
    options: dict[str, str] = field(default_factory=dict, repr=False)
    fragment: str = ""
    query: str = field(default="", repr=False)  # as it was written, which a web page needs
    # A dialect may set the rest.
    usual_port: int = 0  # if it is not that of the scheme
    fields: Json = field(default_factory=dict, repr=False)  # further parameters of `Connection`
    cluster: str = ""  # which one is meant, if the hosts know several
    names_sentinels: bool = False
    sentinel_login: Json = field(default_factory=dict, repr=False)


class Dialect:
    """Translates a URL to the form that its kind reads. This base leaves it as it is."""

    schemes: ClassVar[str] = ""  # a pattern for the schemes of the dialect
    # The new name and value of each option, by its lowercase name. Of several with one new name, the first counts.
    synonyms: ClassVar[Synonyms] = {}
    tls_option: ClassVar[str] = "tls=true"  # an error advises it in place of an option that is not read
    has_tokens: ClassVar[bool] = False  # a login of one word is a secret
    word_is_password: ClassVar[bool] = False  # a login of one word is, unless an option has the password
    is_java_uri: ClassVar[bool] = False  # one word is always the password, and # ends the options
    has_semicolons: ClassVar[bool] = False  # ; separates options, as & does
    keeps_plus: ClassVar[str] = ""  # a pattern for the options in whose value + is not a space
    scheme_of_pairs: ClassVar[str] = ""  # if text of the form `host=db port=5432` belongs to this dialect

    def plain(self, parts: Parts) -> Parts:
        """Translates the URL's parts to a scheme of the store's kind, with all its hosts. Raises ValueError."""
        return parts

    def for_search(self, parts: Parts) -> Parts:
        """Returns the plain URL as a search for its cluster needs it. This may look names up. Raises ValueError."""
        return parts


def load_dialects(*, only_built_in: bool = False) -> Iterator[Dialect]:
    for module in stores.load_parts("url", only_built_in=only_built_in):
        yield from module.DIALECTS


@lru_cache
def find_dialect(scheme: str) -> Dialect:
    """Returns the URL dialect for a scheme. Plug-ins are asked only if no built-in kind has that scheme."""
    is_built_in = not scheme or any(scheme in facts.schemes for _, facts in kinds.built_in())
    dialects = load_dialects(only_built_in=is_built_in)
    return next((one for one in dialects if re.fullmatch(one.schemes, scheme)), Dialect())
