"""For tests that find a cluster from one address."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from socketserver import BaseRequestHandler, ThreadingTCPServer
from threading import Thread
from types import SimpleNamespace

from engine import inspection
from tests.support.harness.deadline import until


def whole_cluster(url: str, *roles: str) -> inspection.Discovery:
    """Waits until the address leads to nodes with these roles, since a busy machine lets a port answer too late."""

    def complete():
        found = inspection.discover_at(url)
        print(found.to_dict())
        return sorted(found.main.roles.values()) == sorted(roles) and found

    found = until(complete, 60)
    assert all(node.control for node in found.main.service.nodes)
    return found


@contextmanager
def naming(*members: object, cluster: str = "events") -> Iterator[SimpleNamespace]:
    """A stand-in for a NATS server, which names members that no real one would."""
    received = []

    class Greeting(BaseRequestHandler):
        def handle(self) -> None:
            info = {"server_id": address, "cluster": cluster, "connect_urls": members}
            with suppress(OSError):
                self.request.sendall(f"INFO {json.dumps(info)}\r\n".encode())
                received.append(self.request.recv(4096))
                self.request.sendall(b"PONG\r\n")

    with ThreadingTCPServer(("127.0.0.1", 0), Greeting) as server:
        address = f"127.0.0.1:{server.server_address[1]}"
        Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield SimpleNamespace(address=address, received=received)
        finally:
            server.shutdown()
