"""Passwords and tokens: sealed as soon as they are read, and revealed only where a connection is made.

A sealed text can be stored, compared and sent around: only who has the key of the state directory reads it. It is
made by AES-SIV (RFC 5297), so that equal texts are sealed alike. `env:NAME` and `file:PATH` name a text that is kept
elsewhere; they are stored as they stand.

Undo records are sealed as a whole, by nothing but Python's own library: a fault must heal on hosts that have no more.
"""

import base64
import hashlib
import hmac
import json
import os
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any

from engine import state
from engine.errors import Refused
from engine.runtime import installation

KEY = "CHAOSBOARD_SEAL_KEY"  # in the environment: the key, as any long text, for boards on several hosts
SEALED, FROM_ENVIRONMENT, FROM_FILE = "sealed:", "env:", "file:"
OF_LABS = ("demo", "labs")  # folders of the state directory with systems to try things on
REFERENCES = (SEALED, FROM_ENVIRONMENT, FROM_FILE)


def seal(text: str) -> str:
    """Encrypts a secret so that it can be stored. A reference or an empty text stays as it is."""
    if not text or text.startswith(REFERENCES):
        return text
    return SEALED + base64.urlsafe_b64encode(_cipher(_seal_key()).encrypt(text.encode(), None)).decode()


def fingerprint(secret: str) -> str:
    """Returns a keyed hash of `secret` in eight characters, to compare secrets without revealing them."""
    return hmac.digest(_seal_key(), secret.encode(), "sha256").hex()[:8]


def references(value: object) -> Iterator[str]:
    """Yields each `env:NAME` and `file:PATH` in `value`, also within lists and mappings."""
    if isinstance(value, str):
        if value.startswith((FROM_ENVIRONMENT, FROM_FILE)):
            yield value
    elif isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from references(part)


def reveal(stored: str) -> str:
    """Returns the secret behind a sealed text or a reference. Raises Refused if it is unavailable."""
    if stored.startswith(FROM_ENVIRONMENT):
        name = stored.removeprefix(FROM_ENVIRONMENT)
        if name in state.SECRETS:
            raise Refused(
                f"{name} is one of chaosboard's own secrets, so it can't be sent to a service.",
                "Use another variable.",
            )
        if name not in os.environ:
            raise Refused(
                f"The environment variable {name}, which holds a password, is not set.", "Set the variable."
            )
        return os.environ[name]
    if stored.startswith(FROM_FILE):
        path = Path(stored.removeprefix(FROM_FILE))
        if "\0" in stored:
            raise Refused("The path of a password file has an invalid character.", "Enter it again.")
        if may_hold_own_secret(path):
            raise Refused(
                f"{path} is one of chaosboard's own secrets, so it can't be sent to a service.",
                "Use another file.",
            )
        try:
            return path.read_text(encoding="utf-8-sig").rstrip("\r\n")
        except (OSError, UnicodeDecodeError) as error:
            why = error.strerror if isinstance(error, OSError) else "it is not text"
            raise Refused(f"The password in {path} can't be read: {why}.", "Check the file.") from None
    if stored.startswith(SEALED):
        return _unseal(stored)
    return stored


def may_hold_own_secret(path: Path) -> bool:
    """Returns whether the file is in chaosboard's state directory, is its settings, or is in /proc."""
    real, root = Path(os.path.realpath(path)), state.root().resolve()
    if real.is_relative_to(root):
        return not any(real.is_relative_to(root / folder) for folder in OF_LABS)
    return real.parts[1:2] == ("proc",) or real == installation.settings_file().resolve()


def _unseal(stored: str) -> str:
    from cryptography.exceptions import InvalidTag

    try:
        sealed = base64.urlsafe_b64decode(stored.removeprefix(SEALED))
        return str(_cipher(_seal_key()).decrypt(sealed, None), "utf-8")
    except (InvalidTag, ValueError):
        raise Refused(
            "A stored password was encrypted with a different key.",
            f"Enter the password again, or restore the previous value of {KEY}.",
        ) from None


def seal_data(folder: Path, data: dict[str, Any]) -> dict[str, Any]:
    """Encrypts JSON data with the state directory's own key, whatever the environment says."""
    if not data or is_sealed(data):
        return data
    sealed = _HashCipher(_file_key(folder)).encrypt(json.dumps(data).encode())
    return {"sealed": base64.b64encode(sealed).decode()}


def reveal_data(folder: Path, data: dict[str, Any]) -> dict[str, Any]:
    """Decrypts what `seal_data` made. The data stays sealed if the directory has another key now."""
    if not is_sealed(data):
        return data
    try:
        revealed: dict[str, Any] = json.loads(_decrypt_cached(_file_key(folder), data["sealed"]))
    except ValueError:
        return data
    return revealed


@lru_cache(maxsize=256)
def _decrypt_cached(key: bytes, sealed: str) -> bytes:
    """Decrypts with a cache, since the warden reads all active faults' records many times a second."""
    return _HashCipher(key).decrypt(base64.b64decode(sealed))


def is_sealed(data: dict[str, Any]) -> bool:
    return data.keys() == {"sealed"}


class _HashCipher:
    """The construction of AES-SIV with SHA-2 and SHAKE256 in place of AES, which Python does not have itself."""

    def __init__(self, key: bytes) -> None:
        self._check = key[:32]
        self._mask = key[32:]

    def encrypt(self, data: bytes) -> bytes:
        tag = hmac.digest(self._check, data, "sha256")
        return tag + self._xor_with_keystream(tag, data)

    def decrypt(self, sealed: bytes) -> bytes:
        """Returns the plain data. Raises ValueError if it was not encrypted with this key."""
        tag, data = sealed[:32], self._xor_with_keystream(sealed[:32], sealed[32:])
        if not hmac.compare_digest(tag, hmac.digest(self._check, data, "sha256")):
            raise ValueError
        return data

    def _xor_with_keystream(self, tag: bytes, data: bytes) -> bytes:
        mask = hashlib.shake_256(self._mask + tag).digest(len(data))
        return (int.from_bytes(data) ^ int.from_bytes(mask)).to_bytes(len(data))


def _seal_key() -> bytes:
    """Returns a key of 64 bytes, derived from $CHAOSBOARD_SEAL_KEY or the state directory's key file."""
    if given := os.environ.get(KEY):
        return hashlib.sha512(given.encode()).digest()
    return _file_key(state.root())


def _file_key(folder: Path) -> bytes:
    """Returns a key of 64 bytes, derived from the folder's `seal.key`, which is created if missing."""
    path = folder / "seal.key"
    try:
        return hashlib.sha512(path.read_bytes()).digest()
    except FileNotFoundError:
        state.write_once(path, os.urandom(64).hex())
        return hashlib.sha512(path.read_bytes()).digest()


@lru_cache(maxsize=4)
def _cipher(key: bytes) -> Any:
    """Returns cryptography's AESSIV. It is imported here because remote hosts lack the library."""
    from cryptography.hazmat.primitives.ciphers.aead import AESSIV

    return AESSIV(key)
