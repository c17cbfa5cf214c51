"""Requests to a real web server with TLS."""

import ssl
from pathlib import Path

import pytest
import trustme

from engine.wire import WireError, root, web
from tests.support.servers.web_server import WebServer, server

__all__ = ["server"]


def test_the_certificate_is_checked_for_the_name_although_the_address_is_dialled(
    server: WebServer, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    authority, context = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("localhost").configure_cert(context)
    accept = server.get_request

    def accept_tls() -> tuple[ssl.SSLSocket, object]:
        connection, address = accept()
        return context.wrap_socket(connection, server_side=True), address

    monkeypatch.setattr(server, "get_request", accept_tls)
    server.text = b"an answer"
    with pytest.raises(WireError, match="certificate is not trusted"):
        web.ask("GET", f"https://localhost:{server.server_port}/")
    authority.cert_pem.write_to_path(tmp_path / "ca.pem")
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    assert web.ask("GET", f"https://localhost:{server.server_port}/") == b"an answer"
    with pytest.raises(WireError, match="certificate is not valid for"):
        web.ask("GET", f"https://127.0.0.1:{server.server_port}/")


def test_a_proxy_of_the_environment_is_used_unless_the_host_is_excepted(
    server: WebServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    server.text = b"from the proxy"
    monkeypatch.setenv("http_proxy", f"http://127.0.0.1:{server.server_port}")
    monkeypatch.setenv("no_proxy", "localhost")
    assert web.ask("GET", "http://calendar.invalid/freeze.ics") == b"from the proxy"
    with pytest.raises(WireError, match="refused"):
        web.ask("GET", "http://localhost:1/")
    with pytest.raises(WireError, match=r"169\.254\.169\.254"):
        web.ask("GET", "http://169.254.169.254/")


def test_the_root_of_errors_that_cause_each_other_is_found() -> None:
    outer, inner = OSError("outer"), OSError("inner")
    outer.__cause__, inner.__context__ = inner, outer
    assert root(outer) is inner
