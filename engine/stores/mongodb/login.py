"""Logins to MongoDB: SCRAM (RFC 5802), a client certificate, or a plain password for LDAP."""

import hashlib
import hmac
import secrets
from base64 import b64decode, b64encode
from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache
from typing import NamedTuple

from engine.formats.json_object import Json
from engine.wire import Diagnosis, Lost, NotConnected, WireError

X509, PLAIN, EXTERNAL = "MONGODB-X509", "PLAIN", "$external"
DIGESTS = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-1": "sha1"}  # the preferred one first
MECHANISMS = (*DIGESTS, X509, PLAIN)
ITERATIONS = range(4096, 1_000_001)  # fewer would expose the password, and more would block all other checks
Ask = Callable[[Json, str], Awaitable[Json]]  # a command, and its database


class Login(NamedTuple):
    source: str  # the database that has the user
    mechanism: str


async def log_in(
    ask: Ask, hello: str, user: str, password: str, sources: Sequence[str], mechanism: str
) -> Login:
    """Logs in at the first of `sources` that has the user. `hello` is the server's name for that command."""
    if mechanism not in ("", *MECHANISMS):
        why = f"authMechanism {mechanism} is not supported; use one of {', '.join(MECHANISMS)}"
        raise NotConnected(Diagnosis(why, "options"))
    if mechanism == X509:
        await ask({"authenticate": 1, "mechanism": X509, **({"user": user} if user else {})}, EXTERNAL)
        return Login(EXTERNAL, X509)
    if mechanism == PLAIN:
        await ask({"saslStart": 1, "mechanism": PLAIN, "payload": f"\0{user}\0{password}".encode()}, EXTERNAL)
        return Login(EXTERNAL, PLAIN)
    for source in sources:
        reply = await ask({hello: 1, "saslSupportedMechs": f"{source}.{user}"}, "admin")
        if offered := [name for name in DIGESTS if name in reply.get("saslSupportedMechs", ())]:
            return await _log_in_with_scram(ask, Login(source, mechanism or offered[0]), user, password)
    # A server that names no mechanism does not tell where the user is. The specification then asks for SHA-1.
    *first, last = (Login(source, mechanism or "SCRAM-SHA-1") for source in sources)
    for login in first:
        try:
            return await _log_in_with_scram(ask, login, user, password)
        except Lost:
            raise
        except WireError:  # the server has refused it
            continue
    return await _log_in_with_scram(ask, last, user, password)


async def _log_in_with_scram(ask: Ask, login: Login, user: str, password: str) -> Login:
    digest, nonce = DIGESTS[login.mechanism], secrets.token_urlsafe(24)
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={nonce}"
    start = {"saslStart": 1, "mechanism": login.mechanism, "options": {"skipEmptyExchange": True}}
    reply = await ask({**start, "payload": f"n,,{first}".encode()}, login.source)
    step = {"saslContinue": 1, "conversationId": reply["conversationId"]}
    challenge = reply["payload"].decode()
    its = dict(part.split("=", 1) for part in challenge.split(","))
    if not its["r"].startswith(nonce) or int(its["i"]) not in ITERATIONS:
        raise Lost("its challenge for the login is not valid")
    salted = _salt_password(digest, user, password, its["s"], int(its["i"]))
    final = f"c=biws,r={its['r']}"
    signed = f"{first},{challenge},{final}".encode()
    key = hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, key).digest(), signed, digest)
    proof = b64encode(bytes(a ^ b for a, b in zip(key, signature, strict=True)))
    reply = await ask({**step, "payload": final.encode() + b",p=" + proof}, login.source)
    expected = b"v=" + b64encode(hmac.digest(hmac.digest(salted, b"Server Key", digest), signed, digest))
    if not hmac.compare_digest(reply["payload"], expected):
        raise Lost("it accepts the login, but does not know the password")
    if not reply["done"]:  # before 4.4
        await ask({**step, "payload": b""}, login.source)
    return login


@lru_cache(maxsize=256)  # it is slow on purpose, and each new connection needs it
def _salt_password(digest: str, user: str, password: str, salt: str, iterations: int) -> bytes:
    if digest == "sha1":
        password = hashlib.md5(f"{user}:mongo:{password}".encode(), usedforsecurity=False).hexdigest()
    elif not password.isascii():
        from pymongo.saslprep import saslprep

        password = saslprep(password)
    return hashlib.pbkdf2_hmac(digest, password.encode(), b64decode(salt), iterations)
