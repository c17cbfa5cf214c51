"""Reads a URL as it stands in an application's settings.

`syntax` splits the text, the `Dialect` of its scheme translates it to the form that its kind reads, and `reading`
asks the kind. An error from here never quotes a part of the text that may belong to a password.
"""

from engine.target.urls.arguments import is_argument, is_reference, resolve_argument
from engine.target.urls.hiding import (
    PLACEHOLDER,
    fill_placeholders,
    mask_secrets,
    seal_secrets,
    with_placeholders,
)
from engine.target.urls.options import checked_options
from engine.target.urls.reading import MAX_HOSTS, SCHEMES, Url, cluster_of, is_store, kind_of, read
from engine.target.urls.syntax import has_login, is_address, is_url, name_user

__all__ = [
    "MAX_HOSTS",
    "PLACEHOLDER",
    "SCHEMES",
    "Url",
    "checked_options",
    "cluster_of",
    "fill_placeholders",
    "has_login",
    "is_address",
    "is_argument",
    "is_reference",
    "is_store",
    "is_url",
    "kind_of",
    "mask_secrets",
    "name_user",
    "read",
    "resolve_argument",
    "seal_secrets",
    "with_placeholders",
]
