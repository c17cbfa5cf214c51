"""Reads and writes Java's trust stores."""

import os
import re
import ssl
import warnings
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, pkcs12

_JKS = b"\xfe\xed\xfe\xed"
_IN_JKS = re.compile(rb"\0\x05X\.509(....)", re.DOTALL)  # the type and the size of a certificate
_VERSION = 3  # bytes of the first field of PKCS #12


def read(file: Path, passwords: Sequence[str]) -> list[str]:
    """The certificates of a store in JKS or PKCS #12; none if it does not open."""
    for password in (None, *map(os.fsencode, passwords)) if os.path.isfile(file) else ():
        with suppress(OSError, ValueError, UnsupportedAlgorithm), warnings.catch_warnings(action="ignore"):
            return [
                ssl.DER_cert_to_PEM_cert(each).strip()
                for each in _extract_certificates(file.read_bytes(), password)
            ]
    return []


def _extract_certificates(store: bytes, password: bytes | None) -> list[bytes]:
    if store.startswith(_JKS):
        return [store[m.end() : m.end() + int.from_bytes(m[1], "big")] for m in _IN_JKS.finditer(store)]
    loaded = pkcs12.load_pkcs12(store, password)
    entries = filter(None, [loaded.cert, *loaded.additional_certs])
    return [each.certificate.public_bytes(Encoding.DER) for each in entries]


def serialize(certificates: Sequence[str]) -> bytes:
    """Returns a trust store with these certificates, which Java opens with any password or none, as PKCS12 or JKS."""
    entries = []
    for number, pem in enumerate(dict.fromkeys(certificates)):
        with suppress(ValueError), warnings.catch_warnings(action="ignore"):  # old roots break newer rules
            certificate = x509.load_pem_x509_certificate(pem.encode())
            entries.append(pkcs12.PKCS12Certificate(certificate, b"%d" % number))
    return _without_mac(pkcs12.serialize_java_truststore(entries, NoEncryption()))


def _without_mac(store: bytes) -> bytes:
    """Removes the optional MAC from a PKCS #12 store (RFC 7292, 4), since only that needs the password."""
    start, _ = _value(store, 0)
    _, end = _value(store, start + _VERSION)
    size = (end - start).to_bytes(((end - start).bit_length() + 7) // 8, "big")
    return bytes([store[0], 0x80 | len(size)]) + size + store[start:end]


def _value(der: bytes, at: int) -> tuple[int, int]:
    """Returns the start and end of the value of the DER element at `at`, which must have 128 bytes or more."""
    start = at + 2 + (der[at + 1] & 0x7F)
    return start, start + int.from_bytes(der[at + 2 : start], "big")
