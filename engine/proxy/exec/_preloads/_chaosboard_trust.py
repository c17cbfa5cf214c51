"""Adds the CA of `exec --trust` to the roots that the application gives a TLS client. It is valid only for the named hosts.

It runs inside the application, on Python 3.8 or newer. The variables that requests and boto3 read would replace those roots.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module

TYPE_CHECKING = False  # spares the import of `typing`
if TYPE_CHECKING:
    from typing import Any

CA = os.environ.get("CHAOSBOARD_CA", "")
BUNDLE = os.path.join(os.path.dirname(CA), "ssl_cert_file.pem")
IS_ADDED = "CHAOSBOARD_GIVEN_SSL_CERT_FILE" not in os.environ  # so it hides the roots of OpenSSL and certifi
BEGIN, END = "-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----"
_open = open  # test libraries replace it
_missing: dict[str, str] = {}  # the certificates of each hidden file that BUNDLE lacks


def install() -> None:
    if CA:
        import_module("_chaosboard_imports").after_import("ssl", _extend)
        if IS_ADDED:
            vars(os.environ)["setdefault"] = _set_default


def _set_default(key: str, value: str) -> str:
    """Replaces `os.environ.setdefault`, so that the application's own default wins over BUNDLE, as it would without
    `exec`.
    """
    if key not in os.environ or (key, os.environ[key]) == ("SSL_CERT_FILE", BUNDLE):
        os.environ[key] = value
    return os.environ[key]


def _extend(ssl: Any) -> None:
    """Patches `ssl.SSLContext`, so that each client that loads root certificates also gets the CA."""
    load, load_defaults = ssl.SSLContext.load_verify_locations, ssl.SSLContext.set_default_verify_paths

    def add(context: Any, loaded: object, hidden: Any) -> None:
        try:
            if context.protocol != ssl.PROTOCOL_TLS_SERVER:
                load(context, CA)
            if IS_ADDED and loaded == BUNDLE and (roots := _missing_in(hidden())):
                load(context, cadata=roots)
        except Exception:  # no error here may reach the application
            return

    def load_verify_locations(self: Any, cafile: Any = None, capath: Any = None, cadata: Any = None) -> None:
        load(self, cafile, capath, cadata)
        add(self, cafile, lambda: sys.modules["certifi"].where())

    def set_default_verify_paths(self: Any) -> None:
        load_defaults(self)
        add(self, os.environ.get("SSL_CERT_FILE"), lambda: ssl.get_default_verify_paths().openssl_cafile)

    ssl.SSLContext.load_verify_locations = load_verify_locations
    ssl.SSLContext.set_default_verify_paths = set_default_verify_paths


def _missing_in(file: str) -> str:
    """Returns the certificates of `file` that BUNDLE lacks. Loading all of them would take milliseconds for each client."""
    if file not in _missing:
        _missing[file] = "".join(_certificates(file) - _certificates(BUNDLE))
    return _missing[file]


def _certificates(file: str) -> set[str]:
    with _open(file, encoding="latin-1") as text:
        return {f"{BEGIN}{each.partition(END)[0]}{END}\n" for each in text.read().split(BEGIN)[1:]}
