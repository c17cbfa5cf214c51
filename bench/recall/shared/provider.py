"""A third party's API. POST /records stores a record, once for each Idempotency-Key, and GET /records lists them.

To try a case by hand, PUT /mode with {"status": 429} or {"delay": 20}, and with {} to end that.
"""

import json
import os
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

records, mode = {}, {}


class Handler(BaseHTTPRequestHandler):
    def answer(self, value):
        time.sleep(mode.get("delay", 0))  # a slow provider
        body = json.dumps(value).encode()
        self.send_response(mode.get("status", 200))
        if mode.get("status") == 429:
            self.send_header("Retry-After", "1")
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def body(self):
        return json.loads(self.rfile.read(int(self.headers["Content-Length"])))

    def do_GET(self):
        self.answer(list(records.values()) if self.path == "/records" else {"rate": 3})

    def do_POST(self):
        record = self.body()
        if "status" not in mode:
            records[self.headers.get("Idempotency-Key") or uuid.uuid4()] = record
        self.answer(record)

    def do_PUT(self):
        wanted = self.body()
        mode.clear()
        self.answer(wanted)
        mode.update(wanted)

    def log_message(self, *_):
        pass


ThreadingHTTPServer.request_queue_size = 128
server = ThreadingHTTPServer(("127.0.0.1", int(os.environ["API"])), Handler)
print("ready")
server.serve_forever()
