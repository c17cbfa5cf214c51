"""Applies the TLS options that the clients of many stores share, and refuses each other demand for TLS."""

import re
from collections.abc import Mapping

from engine.formats.json_object import Json
from engine.target.urls.values import YES_NO

# The patterns match names and values in lower case, without `.`, `-` and `_`.
_SWITCH = re.compile(r"(use|enable|require)?(ssl|tls)(enabled?|required)?|secure|encrypt")
_OFF_SWITCH = re.compile(r"(ssl|tls)disabled?|(disable|no)(ssl|tls)|insecure|plaintext")
_PROTOCOL = re.compile(r"(security)?protocol|security|scheme|transport")
_SECURE_PROTOCOL = re.compile(r"(sasl)?(ssl|tls)|https|amqps|rediss")
_VERIFY = re.compile(r"(ssl|tls)?verify(certs?|peer)?|sslcertreqs|enablesslcertificateverification")
_VERIFY_MODES: dict[str, Json] = {
    "true|(cert)?(required|optional)|verifypeer|full": {"verify": True},
    "false|(cert|verify)?none": {"verify": False},
    "ca": {"verify": True, "verify_name": False},
}
_SKIP_VERIFY = re.compile(r"noverifyssl|(ssl|tls)?(insecure)?skipverify")
_VERIFY_NAME = re.compile(r"sslcheckhostname|sslendpointidentificationalgorithm")
_TRUST_STORE = re.compile(r"(ssl)?truststore(location)?")
_FIELDS = {
    "ca": re.compile(r"(ssl|tls)?(ca(certs?)?|rootcert)(file|location)?"),
    "certificate": re.compile(r"(ssl|tls)cert(ificate)?(file|location)?|certfile"),
    "certificate_key": re.compile(r"(ssl|tls)key(file|location)?|keyfile"),
    "server_name": re.compile(r"(ssl|tls)(server|host)name"),
}
_ABOUT_TLS = re.compile(r"ssl|tls|cert|(trust|key)store|secure|encrypt|gssenc|^verify|^ca(path|data)")
_NO_DEMAND = re.compile(r"false|no|off|0|disabled?|none|allow|prefer(red)?|plaintext")


def read_options(options: Mapping[str, str], way: str) -> tuple[Json, list[str]]:
    """Returns parameters of `Connection`, and the names of the options without an effect.

    Raises ValueError for a demand that can't be applied. `way` is the option that turns TLS on for this store.
    """
    fields: Json = {}
    ignored = []
    is_pem = options.get("ssl.truststore.type", "").upper() == "PEM"
    for name, value in options.items():
        if _TRUST_STORE.fullmatch(_normalize(name)) and (is_pem or value.endswith((".pem", ".crt"))):
            fields |= {"tls": True, "ca": value}
        elif applied := _option_to_parameters(_normalize(name), value):
            fields |= applied
        elif _ABOUT_TLS.search(_normalize(name)) and not _is_off(_normalize(name), value):
            raise ValueError(
                f"{name} is not read from this URL. Remove it, and write {way}. "
                "To trust a private CA, add ca=PATH with its certificate as a PEM file."
            )
        else:
            ignored.append(name)
    return fields, ignored


def _option_to_parameters(name: str, value: str) -> Json:
    """Returns the `Connection` parameters that one TLS option sets, or {} if it is not known."""
    switch = YES_NO.get(value.lower())
    if _VERIFY.fullmatch(name):
        mode = switch or _normalize(value)
        return next((fields for modes, fields in _VERIFY_MODES.items() if re.fullmatch(modes, mode)), {})
    if name == "ssltruststoretype" and value.upper() == "PEM":
        return {"tls": True}
    if _SKIP_VERIFY.fullmatch(name) and switch == "true":
        return {"verify": False}
    if _VERIFY_NAME.fullmatch(name):
        return {"verify_name": False} if _NO_DEMAND.fullmatch(value.lower()) else {"verify": True}
    if (_SWITCH.fullmatch(name) and switch == "true") or (_OFF_SWITCH.fullmatch(name) and switch == "false"):
        return {"tls": True}
    if _PROTOCOL.fullmatch(name) and _SECURE_PROTOCOL.fullmatch(_normalize(value)):
        return {"tls": True}
    field = next((field for field, pattern in _FIELDS.items() if pattern.fullmatch(name)), "")
    return {"tls": True, field: value} if field else {}


def _is_off(name: str, value: str) -> bool:
    return bool(
        _NO_DEMAND.fullmatch(value.lower()) or (_OFF_SWITCH.fullmatch(name) and value.lower() in YES_NO)
    )


def _normalize(text: str) -> str:
    return re.sub(r"[._-]", "", text.lower())
