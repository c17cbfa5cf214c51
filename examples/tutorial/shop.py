"""The shop of the tutorial. Its page shows a product with the ratings of another service."""

import json
import logging
import signal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.request import urlopen

RATINGS = "http://127.0.0.1:8092/ratings.json"


def ratings() -> list[int]:
    with urlopen(RATINGS) as response:
        return json.load(response)


def product() -> dict[str, object]:
    page: dict[str, object] = {"name": "Teapot", "price": 25}
    page["ratings"] = ratings()
    return page


class Shop(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        try:
            body = json.dumps(product()).encode()
        except OSError:
            logging.exception("Can't show the product")
            self.send_error(500)
            return
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128  # with the default of 5, a busy machine drops connections
    ThreadingHTTPServer.daemon_threads = False  # open requests finish before the process exits
    with ThreadingHTTPServer(("127.0.0.1", 8091), Shop) as server:
        signal.signal(signal.SIGTERM, lambda *_: Thread(target=server.shutdown).start())
        server.serve_forever()
