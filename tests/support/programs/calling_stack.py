"""Small servers that call each other over short connections, and a scene that watches them.

`python -m tests.support.programs.calling_stack scene` must run in a network namespace of its own. It prints what was learnt.
"""

import json
import os
import signal
import socket
import socketserver
import ssl
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

WEB, STORE, STRANGERS, UNUSED = 21001, 21003, 21004, 21005
SOCKET = "\0calling-stack"
PROVIDER, MAIL = "10.77.0.1", "10.77.0.2"  # addresses of other hosts
WORK = 0.001  # seconds that a call takes


def call(address: Any) -> None:
    with socket.socket(socket.AF_UNIX if isinstance(address, str) else socket.AF_INET) as client:
        client.connect(address)
        client.sendall(b"GET / HTTP/1.0\r\n\r\n")
        client.recv(64)


def hello(name: str) -> bytes:
    """Returns the first message of a TLS client."""
    sent = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        ssl.create_default_context().wrap_bio(ssl.MemoryBIO(), sent, server_hostname=name).do_handshake()
    return sent.read()


def work(role: str) -> None:
    if role == "web":
        call(SOCKET)
    elif role == "app":
        call(("127.0.0.1", STORE))
        time.sleep(20 * WORK)  # as a page takes
    elif role == "outward":
        import dns.message
        import dns.query

        with socket.create_connection((PROVIDER, 443)) as client:
            client.sendall(hello("pay.example.test"))
            client.recv(1)
        dns.query.udp(dns.message.make_query("mail.example.test", "A"), MAIL, 5)
        call((MAIL, 25))
    else:
        time.sleep(WORK)  # the length of a short connection


def serve(role: str, address: Any) -> None:
    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            if self.request.recv(4096):
                work(role)
                self.request.sendall(b"HTTP/1.0 204 No Content\r\n\r\n")

    kind = socketserver.UnixStreamServer if isinstance(address, str) else socketserver.TCPServer
    kind.allow_reuse_address = True
    with kind(address, Handler) as server:
        print(flush=True)
        server.serve_forever()


def command(*words: object) -> list[str]:
    return [sys.executable, "-m", __spec__.name, *map(str, words)]


@contextmanager
def started(*words: object) -> Iterator["subprocess.Popen[bytes]"]:
    with subprocess.Popen(command(*words), stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout
            process.stdout.readline()
            yield process
        finally:
            process.kill()


def target(name: str, port: int, *needs: str) -> Any:
    from engine.target import Target

    node = {"address": f"127.0.0.1:{port}", "driver": {"process": {"port": port}}}
    return Target.from_dict({"name": name, "kind": "http", "nodes": [node], "depends_on": needs})


def report(watch: Any) -> None:
    from engine.inspection.dependencies import call_learning

    learnt = call_learning.learn(watch, ask=False)
    ports = {each.name: each.nodes[0].port for each in learnt.services}
    rows = [
        [ports[d.caller], ports.get(d.name, d.name), d.over_socket, d.is_worker] for d in learnt.dependencies
    ]
    print(json.dumps({"calls": sorted(rows, key=str), "notes": learnt.notes}))


def scene() -> None:
    """web calls app over a Unix socket, and app the store. A stranger and this process call another server."""
    from engine.inspection.dependencies import call_learning
    from tests.support.servers.name_server import loopback_up

    loopback_up()
    with ExitStack() as stack:
        for words in (("web", WEB), ("app", 0), ("store", STORE), ("store", STRANGERS), ("store", UNUSED)):
            stack.enter_context(started(*words))
        stack.enter_context(started("hold", STRANGERS))
        others = [target("store", STORE), target("strangers", STRANGERS), target("unused", UNUSED)]
        with call_learning.watch_calls(target("web", WEB), others) as watch:
            for _ in range(3):
                call(("127.0.0.1", WEB))
                call(("127.0.0.1", UNUSED))
        report(watch)


def outward() -> None:
    """web calls two other hosts, whose networks are not wired to this one."""
    from engine.inspection.dependencies import call_learning

    with started("outward", WEB):
        with call_learning.watch_calls(target("web", WEB)) as watch:
            call(("127.0.0.1", WEB))
        report(watch)


def killed() -> None:
    """Dies while it watches, once its standard input has a line."""
    from engine.inspection.dependencies import call_learning

    with call_learning.watch_calls(target("web", WEB)):
        print(flush=True)
        sys.stdin.readline()
        os.kill(os.getpid(), signal.SIGKILL)


if __name__ == "__main__":
    role, *given = sys.argv[1:]
    if not given:
        {"scene": scene, "outward": outward, "killed": killed}[role]()
    elif role == "hold":
        os.chdir("/")
        held = socket.create_connection(("127.0.0.1", int(given[0])))
        print(flush=True)
        threading.Event().wait()
    elif given[0].startswith("/"):
        serve(role, given[0])
    else:
        serve(role, ("127.0.0.1", int(given[0])) if int(given[0]) else SOCKET)
