"""A web application that logs and answers every secret it has whenever its dependency is down.

python leaking_application.py PORT [DEPENDENCY_PORT]
"""

import base64
import json
import logging
import os
import secrets
import sys
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import quote, urlsplit

SIGN = "PLANTED"  # in each secret
logins: list[str] = []


def planted() -> str:
    return f"{secrets.token_hex(4)}{SIGN}{secrets.token_hex(4)}"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.answer(200, "up")

    def do_POST(self) -> None:
        sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/login":
            logins.append(sent["password"])
            self.answer(200, json.dumps({"ticket": planted()}))
            return
        try:
            dependency = HTTPConnection("127.0.0.1", int(sys.argv[2]), timeout=0.5)
            dependency.request("GET", "/")
            self.answer(200, dependency.getresponse().read().decode())
        except OSError:
            lines = self.leaks(sent["ticket"])
            logging.exception("no rates\n%s", "\n".join(lines))
            self.answer(500, "\n".join(["no rates", *lines]))

    def leaks(self, ticket: str) -> list[str]:
        """First those that only their value gives away, then those that only their shape does."""
        login = base64.b64decode(self.headers["Authorization"].split()[1]).decode()
        pem = "PRIVATE KEY-----"
        return [
            f"own {os.environ['PAYMENT_KEY']} {urlsplit(os.environ['DATABASE_URL']).password}",
            f"given {login} {quote(logins[-1])} {logins[-1]!r}",
            f"issued {ticket} {self.headers['Cookie'].partition('=')[2]}",
            f"redis://:{planted()}@cache password={planted()} --api-key {planted()}",
            json.dumps({"body": json.dumps({"client_secret": planted()})}),
            f"-----BEGIN {pem}\n{(planted() * 3)[:64]}\n{planted()}=\n-----END {pem}",
            "that was all",
        ]

    def answer(self, status: int, text: str) -> None:
        self.send_response(status)
        self.send_header("Set-Cookie", f"visit={planted()}")
        self.end_headers()
        self.wfile.write(text.encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
