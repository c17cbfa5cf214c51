"""When the certificate chain of a node ends, read from a connection of its own, whether it is trusted or not."""

from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Any, NamedTuple

from engine import kinds
from engine.target import Node
from engine.wire.dial import open_connection


class End(NamedTuple):
    """When a certificate of a chain expires."""

    at: datetime
    authority: str  # the name in the certificate that ends then; "" for the node's own


async def first_end(node: Node) -> End | None:
    """Returns the earliest expiry in the node's certificate chain, or None without TLS. Raises OSError or EngineError if
    no certificate is shown.
    """
    context = replace(node.connection, verify=False).context()
    if context is None or node.portless:
        return None
    reader, writer = await open_connection(node.host, node.port)
    try:
        await kinds.facts_of(node.kind).start_tls(reader, writer)
        await writer.start_tls(context, server_hostname=node.host)
        ends = _chain_expiries(writer.get_extra_info("ssl_object"))
        with suppress(OSError, EOFError):
            await kinds.facts_of(node.kind).end_handshake(b"", reader, writer)
        return min(ends, key=lambda end: end.at)
    except (EOFError, ValueError) as error:
        raise OSError(f"no certificate: {error}") from None
    finally:
        writer.transport.abort()


def _chain_expiries(tls: Any) -> list[End]:
    """Returns when each certificate expires, in the chain that OpenSSL builds even without verifying.

    That chain stops at the first trusted authority, so a cross-signature that clients don't need is not in it.
    """
    from cryptography import x509  # not above: bare remote hosts have none

    ends = [End(x509.load_der_x509_certificate(tls.getpeercert(binary_form=True)).not_valid_after_utc, "")]
    for link in (tls._sslobj.get_verified_chain() or ())[1:]:  # public only since Python 3.13
        with suppress(ValueError):  # OpenSSL reads some old authorities that cryptography refuses
            issuer = x509.load_pem_x509_certificate(link.public_bytes().encode())
            names = issuer.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
            name = str(names[0].value) if names else issuer.subject.rfc4514_string()
            ends.append(End(issuer.not_valid_after_utc, name or "without a name"))
    return ends
