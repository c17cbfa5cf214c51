"""A small web application in a thread of the test. It notes each request, and a test can change its answers."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from email.message import Message
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ssl import SSLContext
from typing import Any, NamedTuple

from engine.target import Target

PASSWORD = 'p4ss "wörd"&{mark}'
LOGIN = {
    "post": "/login",
    "json": {"user": "anna", "password": "env:SHOP_PASSWORD"},
    "keep": {"token": "token"},
}
BEARER = {"Authorization": "Bearer {token}"}
ORDER = {"post": "/orders", "headers": BEARER, "json": {"ref": "{mark}"}, "status": 201, "keep": {"id": "id"}}
LOOK = {"get": "/orders/{id}", "headers": BEARER}
STORED = {"name": "stored", "get": "/orders", "find": "[].ref"}
JOURNEY = {"name": "order", "timeout": "60s", "setup": [LOGIN], "steps": [ORDER, LOOK], "effects": [STORED]}


class Asked(NamedTuple):
    method: str
    path: str
    headers: Message
    body: bytes
    client_port: int


class Answer(NamedTuple):
    status: int = 200
    body: Any = None  # bytes, or what is sent as JSON
    headers: tuple[tuple[str, str], ...] = ()


@dataclass
class Application:
    """`routes` are by `METHOD /path` without the query, and come before the shop's own. None drops the connection."""

    port: int = 0
    routes: dict[str, Callable[[Asked], Answer | None]] = field(default_factory=dict)
    asked: list[Asked] = field(default_factory=list)
    tokens: set[str] = field(default_factory=set)
    orders: list[str] = field(default_factory=list)
    lock: threading.RLock = field(default_factory=threading.RLock)

    def service(self, name: str = "shop", **more: Any) -> Target:
        node = {"name": f"{name}1", "address": f"127.0.0.1:{self.port}"}
        return Target.from_dict({"name": name, "kind": "http", "nodes": [node], **more})

    @property
    def lines(self) -> list[str]:
        return [f"{asked.method} {asked.path}" for asked in self.asked]

    def answer(self, asked: Asked) -> Answer | None:
        self.asked.append(asked)
        route = self.routes.get(f"{asked.method} {asked.path.partition('?')[0]}")
        return route(asked) if route else self.shop(asked)

    def shop(self, asked: Asked) -> Answer:
        with self.lock:
            if asked.path == "/":
                return Answer()
            if asked.path == "/login":
                if json.loads(asked.body)["password"] != PASSWORD:
                    return Answer(403, {"error": "wrong password"})
                self.tokens.add(token := f"t0ken-{len(self.asked)}-{len(self.tokens)}")
                return Answer(200, {"token": token})
            if asked.headers.get("Authorization", "").removeprefix("Bearer ") not in self.tokens:
                return Answer(401, {"error": "log in"})
            if asked.method == "POST":
                self.orders.append(json.loads(asked.body)["ref"])
                return Answer(201, {"id": len(self.orders)})
            return Answer(200, [{"ref": ref} for ref in self.orders] if asked.path == "/orders" else {})


@contextmanager
def serving(tls: SSLContext | None = None) -> Iterator[Application]:
    application = Application()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def respond(self) -> None:
            sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            answer = application.answer(
                Asked(self.command, self.path, self.headers, sent, self.client_address[1])
            )
            if answer is None:
                self.close_connection = True
                return
            body = answer.body if isinstance(answer.body, bytes) else json.dumps(answer.body).encode()
            self.send_response(answer.status)
            for name, value in (*answer.headers, ("Content-Length", str(len(body)))):
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

        def log_message(self, *arguments: Any) -> None:
            pass

    class Server(ThreadingHTTPServer):
        request_queue_size = 512

        def handle_error(self, request: Any, client_address: Any) -> None:
            """Clients close their connections without a word."""

    with Server(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        application.port = server.server_port
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield application
        finally:
            server.shutdown()
