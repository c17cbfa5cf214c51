"""The program of every target: `_server.py PORT FOLDER`. It answers HTTP and returns datagrams, both at PORT.

At port 53 it is a name server instead. It imports nothing of chaosboard, so that it also runs in the containers.
"""

import contextlib
import os
import socket
import sys
import threading
import time

BYSTANDER = ("192.0.2.1", 8099)
BIG = 300_000  # bytes
WORKER = "sleep 86399"  # a second process in each container
LIFE = os.urandom(4).hex()
kept: list[socket.socket] = []


def call(connection: socket.socket, path: str) -> bytes:
    """The answer of the bystander, without its padding."""
    connection.sendall(f"GET /{path} HTTP/1.1\r\nHost: bystander\r\n\r\n".encode())
    with connection.makefile("rb") as answer:
        status, *headers = iter(lambda: answer.readline().strip(), b"")
        sizes = [int(header[15:]) for header in headers if header.lower().startswith(b"content-length:")]
        size = len(answer.read(sum(sizes)))
    return b"%s %d" % (status.split()[1], size)


def work(path: str) -> bytes:
    action, _, rest = path.partition("/")
    if action == "big":
        return b"x" * BIG
    if action == "call":
        with socket.create_connection(BYSTANDER, timeout=1) as connection:
            return call(connection, rest)
    if action == "open":
        kept[:] = [socket.create_connection(BYSTANDER, timeout=1)]
    if action in ("open", "reuse"):
        return call(kept[0], "")
    if action == "write":
        with open(f"{sys.argv[2]}/written", "wb") as file:
            os.unlink(file.name)  # also a write that fails leaves nothing
            file.write(bytes(int(rest)))
            file.flush()
            os.fsync(file.fileno())
    if action == "read":
        with open(f"{sys.argv[2]}/records", "rb") as records:
            return records.read()
    if action == "resolve":
        return socket.gethostbyname("bystander.test.").encode()
    if action == "time":
        return b"%f" % time.time()
    return LIFE.encode()


def answer(connection: socket.socket) -> None:
    """The header Took has the seconds that the work took, and status 500 has the name of its error."""
    with contextlib.suppress(OSError), connection:
        while request := connection.recv(65536):
            path, began = request.decode("latin-1").partition(" /")[2].partition(" ")[0], time.monotonic()
            try:
                status, body = 200, work(path)
            except (OSError, ValueError) as error:
                status, body = 500, type(error).__name__.encode()
            head = f"HTTP/1.1 {status} -\r\nTook: {time.monotonic() - began}\r\nContent-Length: {len(body)}\r\n\r\n"
            connection.sendall(head.encode() + body)


def echo(datagrams: socket.socket) -> None:
    while True:
        with contextlib.suppress(OSError):
            datagrams.sendto(*datagrams.recvfrom(2048))


def resolve(datagrams: socket.socket) -> None:
    """Each name has the address of the bystander."""
    record = b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(BYSTANDER[0])
    while True:
        query, sender = datagrams.recvfrom(512)
        question = query[12 : query.index(0, 12) + 5]
        datagrams.sendto(query[:2] + b"\x81\x80\0\1\0\1\0\0\0\0" + question + record, sender)


def main(port: int) -> None:
    datagrams = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    datagrams.bind((BYSTANDER[0] if port == 53 else "", port))
    if port == 53:
        resolve(datagrams)
    threading.Thread(target=echo, args=[datagrams], daemon=True).start()
    if os.getpid() == 1:
        os.posix_spawnp("sleep", WORKER.split(), os.environ)
    server = socket.create_server(("", port))
    while True:
        try:
            threading.Thread(target=answer, args=[server.accept()[0]], daemon=True).start()
        except OSError:
            time.sleep(0.05)  # it has no file descriptor left


if __name__ == "__main__":
    main(int(sys.argv[1]))
