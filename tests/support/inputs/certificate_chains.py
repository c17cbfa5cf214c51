"""Chains in which each certificate has an end of its own, which trustme can't make."""

import ssl
from datetime import datetime, timedelta
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat


class Issuer:
    """A certificate with its key; self-signed without `by`."""

    def __init__(
        self,
        name: str,
        ends: datetime,
        by: "Issuer | None" = None,
        key: ec.EllipticCurvePrivateKey | None = None,
    ) -> None:
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        self.name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
        by, number = by or self, x509.random_serial_number()
        made = x509.CertificateBuilder(
            by.name, self.name, self.key.public_key(), number, ends - timedelta(999), ends
        )
        signed = made.add_extension(x509.BasicConstraints(True, None), True).sign(by.key, hashes.SHA256())
        self.pem = signed.public_bytes(Encoding.PEM)

    def write(self, folder: Path) -> str:
        (folder / "trusted.pem").write_bytes(self.pem)
        return str(folder / "trusted.pem")


def serve_with(folder: Path, own: Issuer, *sent: Issuer) -> ssl.SSLContext:
    key = own.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (folder / "chain.pem").write_bytes(b"".join([key, own.pem, *(issuer.pem for issuer in sent)]))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "chain.pem")
    return context
