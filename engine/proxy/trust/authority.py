"""Makes a CA that is valid only for some hosts, and their certificate."""

import ipaddress
import time
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from engine.host.network.segments import pack_address
from engine.proxy.trust import LIFETIME, Grant
from engine.target import split_address

LOOPBACK = ("localhost", "127.0.0.1", "::1")
SKEW = timedelta(hours=1)  # of a client's clock
_USAGES = (
    "digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement",
    "key_cert_sign", "crl_sign", "encipher_only", "decipher_only",
)  # fmt: skip


def issue(hosts: Sequence[str], roots: str) -> Grant:
    names = [split_address(host)[0] for host in hosts]
    names = list(dict.fromkeys(names if {*names}.isdisjoint(LOOPBACK) else [*names, *LOOPBACK]))
    domains = [x509.DNSName(name) for name in names if not pack_address(name)]
    numbers = [name for name in names if pack_address(name)]
    expires = time.time() + LIFETIME
    signer, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    issuer = _name(f"chaosboard test CA {x509.random_serial_number():x}"[:27])

    def sign_certificate(
        subject: x509.Name,
        own: ec.EllipticCurvePrivateKey,
        usage: str,
        *more: tuple[x509.ExtensionType, bool],
    ) -> str:
        builder = x509.CertificateBuilder(
            issuer,
            subject,
            own.public_key(),
            x509.random_serial_number(),
        )
        builder = builder.not_valid_before(datetime.now(UTC) - SKEW)
        builder = builder.not_valid_after(datetime.fromtimestamp(expires, UTC) + SKEW)
        for extension, is_critical in (
            (x509.KeyUsage(**{name: name == usage for name in _USAGES}), True),
            (x509.SubjectKeyIdentifier.from_public_key(own.public_key()), False),
            (x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), False),
            *more,
        ):
            builder = builder.add_extension(extension, is_critical)
        return builder.sign(signer, hashes.SHA256()).public_bytes(serialization.Encoding.PEM).decode()

    # A kind of name that the constraints don't list would be allowed.
    permitted: list[x509.GeneralName] = [
        *(domains or [x509.DNSName("invalid")]),
        *(x509.IPAddress(ipaddress.ip_network(number)) for number in numbers or ["0.0.0.0"]),
    ]
    authority = sign_certificate(
        issuer,
        signer,
        "key_cert_sign",
        (x509.BasicConstraints(ca=True, path_length=0), True),
        (x509.NameConstraints(permitted, None), True),
    )
    addresses = [x509.IPAddress(ipaddress.ip_address(number)) for number in numbers]
    certificate = sign_certificate(
        _name("chaosboard"),
        key,
        "digital_signature",
        (x509.BasicConstraints(ca=False, path_length=None), True),
        (x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), False),
        (x509.SubjectAlternativeName([*domains, *addresses]), False),
    )
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return Grant(list(dict.fromkeys(hosts)), expires, authority, certificate + private.decode(), roots)


def _name(organization: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, organization)])
