"""The first end in the chain that clients verify counts."""

import asyncio
import ssl
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from engine.inspection.certificates import End, first_end
from engine.target import Node
from engine.target.connection import Connection
from tests.support.inputs.certificate_chains import Issuer, serve_with
from tests.support.servers.tcp_server import serving

NOW = datetime.now(UTC).replace(microsecond=0)


def days(count: int) -> datetime:
    return NOW + timedelta(count)


async def end_of(context: ssl.SSLContext, ca: str = "") -> End | None:
    async def wait(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()

    async with serving(wait, context) as port:
        return await first_end(Node("n1", f"127.0.0.1:{port}", connection=Connection(tls=True, ca=ca)))


@pytest.mark.parametrize("trusted", [True, False])
@pytest.mark.parametrize(
    ("own", "second", "first", "name"), [(5, 30, 40, ""), (300, 3, 40, "R2"), (300, 30, -1, "R1")]
)
async def test_the_first_end_counts(
    own: int, second: int, first: int, name: str, trusted: bool, tmp_path: Path
) -> None:
    root = Issuer("root", days(900))
    r1 = Issuer("R1", days(first), root)
    r2 = Issuer("R2", days(second), r1)
    context = serve_with(tmp_path, Issuer("shop", days(own), r2), r2, r1)
    end = await end_of(context, root.write(tmp_path) if trusted else "")
    assert end == (days(min(own, second, first)), name)


async def test_a_trusted_root_counts_although_it_is_not_sent(tmp_path: Path) -> None:
    root = Issuer("root", days(2))
    context = serve_with(tmp_path, Issuer("shop", days(60), root))
    assert await end_of(context, root.write(tmp_path)) == (days(2), "root")


async def test_expired_certificates_that_clients_do_not_need_do_not_count(tmp_path: Path) -> None:
    root = Issuer("root", days(900))
    cross_signed = Issuer("root", days(-1), Issuer("old root", days(-1)), root.key)
    r1 = Issuer("R1", days(400), root)
    context = serve_with(tmp_path, Issuer("shop", days(60), r1), Issuer("other", days(-1)), r1, cross_signed)
    assert await end_of(context, root.write(tmp_path)) == (days(60), "")
