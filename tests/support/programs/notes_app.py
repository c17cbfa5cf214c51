"""A small web application with a login form, a CSRF token and uploads: `python notes_app.py [REDIS_PORT] PORT`.

With a port of Redis, it stores its notes there over short connections.
"""

import html
import secrets
import socket
import sys
from http.cookies import SimpleCookie
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl

PASSWORD = "correct-horse-42"
LOGIN = "<form method=post action=/login><input name=user><input type=password name=password><button>Sign in</button></form>"
FORMS = """<form method=post action=/notes><input type=hidden name=nonce value="{}"><input name=title><button>Save</button></form>
<form method=post action=/files enctype=multipart/form-data><input type=file name=picture><button>Upload</button></form>
<button onclick="fetch('/ticket').then(r => r.json()).then(t => location = '/notes?t=' + t.ticket)">Refresh</button>"""
nonces: dict[str, str] = {}
notes: list[str] = []


def store(command: str) -> None:
    if len(sys.argv) > 2:
        with socket.create_connection(("127.0.0.1", int(sys.argv[1])), timeout=2) as redis:
            redis.sendall(f"{command}\r\n".encode())
            redis.recv(100)


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def answer(self, status: int, text: str = "", headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in ({"Content-Type": "text/html"} | (headers or {})).items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())

    def nonce(self) -> str | None:
        cookie = SimpleCookie(self.headers.get("Cookie", "")).get("sid")
        return nonces.get(cookie.value) if cookie else None

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        if path == "/login":
            store("PING")
            self.answer(200, LOGIN)
        elif path not in ("/", "/notes", "/ticket"):
            self.answer(404)
        elif not self.nonce():
            self.answer(302, headers={"Location": "/login"})
        elif path == "/ticket":
            self.answer(200, '{"ticket": "t-1"}', {"Content-Type": "application/json"})
        else:
            self.answer(
                200, FORMS.format(self.nonce()) + "".join(f"<p>{html.escape(n)}</p>\n" for n in notes)
            )

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode("latin-1")))
        if self.path == "/login" and form.get("password") == PASSWORD:
            nonces[session := secrets.token_hex(16)] = secrets.token_hex(16)
            self.answer(303, headers={"Location": "/notes", "Set-Cookie": f"sid={session}; HttpOnly; Path=/"})
        elif self.path == "/notes" and form.get("nonce", "") == self.nonce():
            store(f"RPUSH notes {form['title'].replace(' ', '_')}")
            notes.append(form["title"])
            self.answer(303, headers={"Location": "/notes"})
        elif self.path == "/files":
            self.answer(200, "Uploaded")
        else:
            self.answer(403, "Refused")


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[-1])), Handler).serve_forever()
