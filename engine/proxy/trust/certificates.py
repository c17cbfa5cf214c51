"""Reads the roots that clients have, and writes copies that also hold chaosboard's CA. No copy holds a key."""

import hashlib
import os
import re
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path

import certifi
from cryptography import x509

from engine.runtime import system_certificates

_PEM = re.compile(
    r"-----BEGIN (?P<kind>(?:TRUSTED |X509 )?CERTIFICATE|X509 CRL)-----[A-Za-z0-9+/=\s]+-----END (?P=kind)-----"
)
_HASHED = re.compile(r"[0-9a-f]{8}\.\d+")  # the only certificates that OpenSSL finds in a folder


def in_file(file: str | Path) -> list[str]:
    with suppress(OSError):
        if os.path.isfile(file):  # reading a pipe would empty it
            return [found[0] for found in _PEM.finditer(Path(file).read_text("latin-1"))]
    return []


def in_folder(folder: str) -> list[str]:
    return [pem for file in _entries(folder) if _HASHED.fullmatch(file.name) for pem in in_file(file)]


def default_roots() -> list[str]:
    """The roots of the system, and those of certifi, which some clients have instead."""
    return [pem for file in (*system_certificates.BUNDLES, certifi.where()) for pem in in_file(file)]


def join_pem(certificates: Iterable[str]) -> str:
    return "".join(f"{pem.strip()}\n" for pem in dict.fromkeys(certificates))


class Copies:
    """Writes copies of certificate stores into `folder`, each with chaosboard's CA. `roots` collects all that it has
    copied.
    """

    def __init__(self, folder: Path, authority: str) -> None:
        self._folder, self._authority = folder, authority
        self.roots: list[str] = []

    def with_authority(self, certificates: Sequence[str]) -> list[str]:
        self.roots += certificates
        return [*certificates, self._authority]

    def of_certificates(self, name: str, certificates: Sequence[str]) -> str:
        return self.publish(name, join_pem(self.with_authority(certificates)).encode())

    def of_folder(self, name: str, source: str) -> str:
        """Copies a folder of certificates, adds the CA, and returns the copy's path. The files keep their names, by which
        OpenSSL finds them.
        """
        files = {file.name: in_file(file) for file in _entries(source)}
        self.roots += in_folder(source)
        files[f"{_subject_hash(self._authority)}.0"] = [self._authority]
        (copy := self._folder / name).mkdir(exist_ok=True)
        copy.chmod(0o755)
        for file, certificates in files.items():
            if certificates:
                self.publish(f"{name}/{file}", join_pem(certificates).encode())
        return str(copy)

    def publish(self, name: str, content: bytes) -> str:
        (file := self._folder / name).write_bytes(content)
        file.chmod(0o644)
        return str(file)


def _entries(folder: str) -> list[Path]:
    with suppress(OSError):
        return [Path(folder, name) for name in sorted(os.listdir(folder))]
    return []


def _subject_hash(authority: str) -> str:
    """Returns the hash that `openssl x509 -hash` prints: of the subject in lower case, without its two bytes of type and
    length.
    """
    subject = x509.load_pem_x509_certificate(authority.encode()).subject
    lowered = x509.Name([x509.NameAttribute(each.oid, each.value.lower()) for each in subject])
    return hashlib.sha1(lowered.public_bytes()[2:], usedforsecurity=False).digest()[:4][::-1].hex()
