"""`front.py PORT LOG URL COMMAND…`: each request of /call makes the command call the URL once. LOG gets its outcomes."""

import subprocess
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

client = subprocess.Popen(sys.argv[4:], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
turn = threading.Lock()


def call():
    with turn, open(sys.argv[2], "a") as log:
        print(sys.argv[3], file=client.stdin, flush=True)
        log.write(outcome := client.stdout.readline())
    return outcome


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200 if self.path != "/call" or call().startswith("200") else 502)
        self.end_headers()


call()
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
