"""An API as a team would test it, with accounts, notes, a cart and a reset: `python tested_app.py [CERTIFICATE] PORT`.

`/log` lists the requests that it has got.
"""

import gzip
import itertools
import json
import secrets
import ssl
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

ANNA = {"user": "anna", "password": "correct-horse-42"}
accounts = {ANNA["user"]: ANNA["password"]}
tokens: dict[str, str] = {}
tables: dict[str, dict[str, Any]] = {
    "notes": {"1": {"id": 1, "title": "Welcome"}},
    "comments": {},
    "orders": {},
}
carts: dict[str, list[Any]] = {}
log: list[str] = []
ids = itertools.count(2)


def add(table: str, row: dict[str, Any]) -> tuple[int, Any]:
    row = row | {"id": next(ids)}
    tables[table][str(row["id"])] = row
    return 201, row


def answer(method: str, path: list[str], sent: Any, token: str) -> tuple[int, Any]:
    match method, *path:
        case "GET", "" | "log" as page:
            return 200, log if page else {"up": True}
        case "POST", "users":
            if sent["user"] in accounts:
                return 409, {"error": "user is taken"}
            accounts[sent["user"]] = sent["password"]
            return 201, {"user": sent["user"]}
        case "POST", "login" if accounts.get(sent["user"]) == sent["password"]:
            tokens[token := secrets.token_hex(16)] = sent["user"]
            return 200, {"token": token}
        case _ if token not in tokens:
            return 401, {"error": "log in first"}
        case "DELETE", "users", name:
            return 200, {"deleted": bool(accounts.pop(name, None))}
        case "POST", "admin", "reset":
            tables["comments"].clear()
            return 200, {"ok": True}
        case "POST", "cart":
            carts.setdefault(token, []).append(sent)
            return 200, {"items": len(carts[token])}
        case "POST", "checkout":
            return add("orders", sent) if carts.pop(token, None) else (409, {"error": "the cart is empty"})
        case "POST", "notes":
            return add("notes", sent) if sent.get("title") else (422, {"error": "title is missing"})
        case "POST", "notes", note, "comments" if note in tables["notes"]:
            return add("comments", sent)
        case "GET", table if table in tables:
            return 200, list(tables[table].values())
        case _, table, row if row in tables.get(table, ()):
            tables[table][row].update(sent or {})
            return 200, tables[table].pop(row) if method == "DELETE" else tables[table][row]
    return 404, {"error": "not found"}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def serve(self) -> None:
        sent = json.loads(self.rfile.read(int(self.headers["Content-Length"] or 0)) or "null")
        log.append(f"{self.command} {self.path}")
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        status, data = answer(self.command, self.path[1:].split("/"), sent, token)
        body = json.dumps(data).encode()
        self.send_response(status)
        if "gzip" in self.headers.get("Accept-Encoding", ""):
            body = gzip.compress(body)
            self.send_header("Content-Encoding", "gzip")
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = do_DELETE = serve

    def log_message(self, *_: object) -> None:
        pass


if __name__ == "__main__":
    server = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[-1])), Handler)
    if sys.argv[2:]:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(sys.argv[1])
        server.socket = context.wrap_socket(server.socket, server_side=True)
    server.serve_forever()
