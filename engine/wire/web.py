"""One request to a web service of the team, such as its calendar, and only to an address that may be reached."""

import socket
import ssl
import urllib.request
from time import monotonic
from typing import Any

import httpx

from engine.wire import CLOSED_EARLY, Lost, NotConnected, reach, reason, root
from engine.wire.dial import make_tls_context

TIMEOUT = 10.0  # seconds
MAX_ANSWER = 10 << 20  # bytes


class ErrorStatus(Lost):
    """The service answered with another status than 2xx. `retry_after` is the value of that header."""

    status = 0
    retry_after = ""


def ask(method: str, url: str, *, patience: float = 0.0, **request: Any) -> bytes:
    """Sends an HTTP request with httpx's arguments, and returns the body. Raises WireError, without the URL, which may
    hold secrets.

    `patience` replaces TIMEOUT once the service is connected.
    """
    patience = patience or TIMEOUT
    end = monotonic() + patience
    authorities = make_tls_context()  # the system's, with those of the company; httpx has its own
    timeout = httpx.Timeout(patience, connect=TIMEOUT)
    client = httpx.Client(
        transport=_Transport(verify=authorities), timeout=timeout, follow_redirects=method == "GET"
    )
    try:
        with client, client.stream(method, url, **request) as answer:
            if not answer.is_success:
                refusal = ErrorStatus(f"status {answer.status_code}")
                refusal.status, refusal.retry_after = (
                    answer.status_code,
                    answer.headers.get("Retry-After", ""),
                )
                raise refusal
            body = bytearray()
            for chunk in answer.iter_bytes():
                body += chunk
                if len(body) > MAX_ANSWER:
                    raise Lost("the response is too large")
                if monotonic() > end:
                    raise Lost(f"no complete answer within {patience:.0f} s")
            return bytes(body)
    except httpx.TimeoutException as error:
        waited = TIMEOUT if isinstance(error, httpx.ConnectTimeout) else patience
        raise Lost(f"no answer within {waited:.0f} s") from None
    except httpx.ConnectError as error:
        raise NotConnected(reason(root(error))) from None
    except (httpx.HTTPError, httpx.InvalidURL) as error:
        raise Lost(str(error) or CLOSED_EARLY) from None


class _Transport(httpx.HTTPTransport):
    """Connects to the very address that was checked, also after redirects: a name may stand for another one soon.

    Where the environment names a proxy (HTTPS_PROXY, NO_PROXY), that proxy connects.
    """

    def __init__(self, verify: ssl.SSLContext) -> None:
        super().__init__(verify=verify)
        environment = urllib.request.getproxies()
        self._proxies = {
            scheme: httpx.HTTPTransport(verify=verify, proxy=environment[scheme])
            for scheme in ("http", "https")
            if environment.get(scheme)
        }

    def close(self) -> None:
        for proxy in self._proxies.values():
            proxy.close()
        super().close()

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        url = request.url
        if url.scheme in self._proxies and not urllib.request.proxy_bypass(url.host):
            _refuse_forbidden(url)
            return self._proxies[url.scheme].handle_request(request)
        try:
            port = url.port or {"http": 80, "https": 443}[url.scheme]
            records = reach.permitted(socket.getaddrinfo(url.host, port, type=socket.SOCK_STREAM))
        except KeyError:
            raise NotConnected("the address does not begin with http:// or https://") from None
        except OSError as error:
            raise NotConnected(reason(error)) from None
        extensions = request.extensions | {"sni_hostname": url.host}
        for i, record in enumerate(records):
            request.url, request.extensions = url.copy_with(host=record[4][0]), extensions
            try:
                return super().handle_request(request)
            except httpx.ConnectError:
                if i == len(records) - 1:
                    raise
            finally:
                request.url = url  # from which redirects are resolved
        raise NotConnected("no address")


def _refuse_forbidden(url: httpx.URL) -> None:
    """Raises NotConnected if the URL's host has a forbidden address. An unknown name passes: often only the proxy can
    look it up.
    """
    try:
        records = socket.getaddrinfo(url.host, url.port or 443, type=socket.SOCK_STREAM)
    except OSError:
        return
    try:
        reach.permitted(records)
    except OSError as error:
        raise NotConnected(reason(error)) from None
