"""`mirror_app.py PORT` has every item. `mirror_app.py ORIGIN HOW PORT` fetches them there: `once`, or `always`."""

import sys
import time
from functools import cache
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


def fetch(path: str) -> bytes:
    origin = HTTPConnection(urlsplit(sys.argv[1]).netloc)
    origin.request("GET", path)
    time.sleep(0.3)  # on a busy host, the watcher finds the owner of a connection late
    return origin.getresponse().read()


class App(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = item(self.path) if sys.argv[2:] and self.path.startswith("/items/") else b'{"name": "item"}'
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    item = cache(fetch) if "once" in sys.argv else fetch
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[-1])), App).serve_forever()
