"""A server that answers with the time at which a request arrived, so that a client can time each direction.

`python time_server.py PORT` takes TCP and UDP, on all addresses. To a request that is a port, it answers with the
times of its own request to that port.
"""

import json
import socket
import sys
import threading
import time


def legs(client: socket.socket, padding: int = 0) -> tuple[float, float]:
    """The seconds that a request and its response took."""
    sent = time.monotonic()
    client.sendall(b" " * padding + b"\n")
    arrived = float(client.recv(100))
    return arrived - sent, time.monotonic() - arrived


def _answer(client: socket.socket) -> None:
    with client:
        for line in client.makefile("rb"):
            if line.strip():
                with socket.create_connection(("127.0.0.1", int(line))) as peer:
                    client.sendall(json.dumps(legs(peer)).encode())
            else:
                client.sendall(b"%f" % time.monotonic())


def _answer_datagrams(server: socket.socket) -> None:
    while True:
        _, sender = server.recvfrom(100)
        server.sendto(b"%f" % time.monotonic(), sender)


def _serve(port: int) -> None:
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind(("", port))
    threading.Thread(target=_answer_datagrams, args=[datagrams]).start()
    server = socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True)
    while True:
        threading.Thread(target=_answer, args=[server.accept()[0]]).start()


if __name__ == "__main__":
    _serve(int(sys.argv[1]))
