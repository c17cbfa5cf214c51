"""An HTTP/2 client for checks, by httpx. `engine.wire.http` is faster, but only speaks HTTP/1.1."""

import ssl
from collections import Counter
from collections.abc import Mapping

import httpx

from engine.wire import NO_HTTP2, Lost, NotConnected, reach, reason, root
from engine.wire.http_body import Body, Response, Skim
from engine.wire.http_reader import CLOSED


class Http2:
    """Requests to one address, which share a connection. The arguments are those of `engine.wire.http.Http`."""

    def __init__(self, host: str, port: int, keep: bytes, tls: ssl.SSLContext | None) -> None:
        self._host, self._port, self._keep, self._tls = host, port, keep, tls
        self._answered = False
        self._current = self._new_transport()
        self._requests: Counter[httpx.AsyncHTTPTransport] = Counter()  # the open ones of each

    def _new_transport(self) -> httpx.AsyncHTTPTransport:
        return httpx.AsyncHTTPTransport(http1=False, http2=True, verify=self._tls or False, trust_env=False)

    async def request(self, method: str, path: str, headers: Mapping[str, str], skim: Skim) -> Response:
        """Sends a request, and returns the response. `headers` must include Host. Raises WireError."""
        try:
            await reach.resolve(self._host, self._port)
        except OSError as error:
            raise NotConnected(reason(error)) from None
        transport = self._current
        self._requests[transport] += 1
        try:
            url = httpx.URL(scheme="https" if self._tls else "http", host=self._host, port=self._port)
            sent = [
                (name.encode(), value.encode(errors="surrogateescape")) for name, value in headers.items()
            ]
            request = httpx.Request(method, url, headers=sent, extensions={"target": path.encode()})
            return await self._read_response(transport, await transport.handle_async_request(request), skim)
        except httpx.ConnectError as error:
            raise NotConnected(reason(root(error))) from None
        except (httpx.RemoteProtocolError, httpx.ReadError) as error:
            raise Lost((str(error) or CLOSED) if self._answered else NO_HTTP2) from None
        except (httpx.HTTPError, httpx.InvalidURL) as error:
            raise Lost(str(error) or CLOSED) from None
        finally:
            self._requests[transport] -= 1
            if transport is not self._current and not self._requests[transport]:
                del self._requests[transport]
                await transport.aclose()

    async def _read_response(
        self, transport: httpx.AsyncHTTPTransport, answer: httpx.Response, skim: Skim
    ) -> Response:
        self._answered = True
        headers: dict[bytes, list[bytes]] = {}
        for name, value in answer.headers.raw:
            headers.setdefault(name.lower(), []).append(value)
        length = answer.headers.get("content-length", "")
        body = Body(
            answer.status_code, headers, int(length) if length.isdecimal() else None, self._keep, skim
        )
        try:
            if start := body.start():
                return start
            async for piece in answer.aiter_raw():
                body.add(piece)
                if start := body.start():
                    return start
            return body.end()
        finally:
            if not answer.is_closed and transport is self._current:
                self._current = (
                    self._new_transport()
                )  # httpx can't reset a stream, so its connection must end
            await answer.aclose()

    async def close(self) -> None:
        for transport in {self._current, *self._requests}:
            await transport.aclose()
