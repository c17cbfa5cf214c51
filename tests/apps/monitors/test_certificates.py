"""Certificates of real TLS servers, on the pages, in the metrics and in notifications."""

import threading
from collections.abc import Iterator
from datetime import datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from django.db import transaction
from django.test import Client
from django.utils import timezone

from apps.dashboard import attention
from apps.monitors import certificates
from apps.monitors.models import Certificate
from apps.notifications.models import Notice, Route, Severity
from apps.targets.models import Environment, Node, Target
from chaosboard import metrics
from tests.support.dashboard.monitoring import monitoring
from tests.support.databases.logins import Authority
from tests.support.harness.deadline import until
from tests.support.inputs.certificate_chains import Issuer, serve_with

pytestmark = pytest.mark.django_db(transaction=True)


class Server(ThreadingHTTPServer):
    """Speaks TLS with a certificate that can be renewed."""

    def __init__(self, authority: Authority) -> None:
        super().__init__(("127.0.0.1", 0), BaseHTTPRequestHandler)
        self.authority = authority
        self.renew(timezone.now() + timedelta(days=10, hours=1))

    def renew(self, ends: datetime) -> None:
        self.context = self.authority.server("127.0.0.1", ends=ends)

    def finish_request(self, request, client_address) -> None:  # type: ignore[no-untyped-def]
        with self.context.wrap_socket(request, server_side=True) as connection:
            super().finish_request(connection, client_address)

    def handle_error(self, *_: object) -> None:
        """Clients leave after the handshake."""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with Server(Authority(tmp_path)) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


@pytest.fixture
def shop(server: Server) -> Target:
    Route.objects.create(name="the team", severity=Severity.WARNING)
    with transaction.atomic():
        environment, _ = Environment.objects.get_or_create(name="default")
        connection = {"tls": True, "ca": server.authority.ca}
        shop = Target.objects.create(name="shop", kind="tcp", environment=environment, connection=connection)
        Node.objects.create(target=shop, name="n1", address=f"127.0.0.1:{server.server_port}")
    return shop


def test_a_certificate_that_expires_soon_is_shown_and_told(shop: Target, admin_client: Client) -> None:
    with monitoring():
        until(lambda: Notice.objects.exists() and Node.objects.filter(up=True).exists())
    assert Notice.objects.get().title == "shop: certificate expires in 10 days"
    assert "Expires in 10 days" in admin_client.get(f"/services/{shop.pk}/").content.decode()
    assert attention.items()[0]["text"] == "shop: certificate expires in 10 days"
    metrics.latest._values.clear()
    name = 'chaosboard_certificate_expiry_timestamp_seconds{environment="default",node="n1",service="shop"}'
    assert name in admin_client.get("/metrics").content.decode()


def test_an_issuer_that_expires_first_is_named(
    shop: Target, server: Server, admin_client: Client, tmp_path: Path
) -> None:
    now = timezone.now()
    issuer = Issuer("R3 <b>", now + timedelta(days=3, hours=1), Issuer("root", now + timedelta(days=900)))
    server.context = serve_with(tmp_path, Issuer("shop", now + timedelta(days=300), issuer), issuer)
    certificates.read_due()
    assert Notice.objects.get().title == "shop: certificate expires in 3 days"
    assert attention.items()[0]["note"] == "n1 (issuer R3 <b>)"
    assert "Issuer R3 &lt;b&gt;" in admin_client.get(f"/services/{shop.pk}/").content.decode()


def test_a_certificate_is_read_once_an_hour_and_told_of_once(shop: Target, server: Server) -> None:
    certificates.read_due()
    server.renew(timezone.now() - timedelta(minutes=1))
    certificates.read_due()
    assert certificates.ending()[shop][0].ends_at > timezone.now()
    for _ in range(2):
        Certificate.objects.update(due_at=timezone.now())
        certificates.read_due()
    assert [(notice.title, notice.severity) for notice in Notice.objects.all()] == [
        ("shop: certificate expires in 10 days", Severity.WARNING),
        ("shop: certificate has expired", Severity.CRITICAL),
    ]
    server.renew(timezone.now() + timedelta(days=90))
    Certificate.objects.update(due_at=timezone.now())
    certificates.read_due()
    assert certificates.ending() == {}
