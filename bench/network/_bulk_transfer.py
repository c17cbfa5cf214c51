"""The two ends of a bulk transfer, each in its own process.

python -m bench.network._bulk_transfer sink PORT                      prints `ready`
python -m bench.network._bulk_transfer source PORT CONNECTIONS SECONDS    prints bytes and seconds, until the sink has all
"""

import select
import socket
import sys
import time

CHUNK = 1 << 20  # bytes


def sink(port: int) -> None:
    """Receives data and answers with one byte at the end of each connection.

    The kernel discards the data (MSG_TRUNC); copying it would measure the sink instead of the proxy.
    """
    listener = socket.create_server(("127.0.0.1", port), backlog=64)
    listener.setblocking(False)
    poll, connections = select.epoll(), {}
    poll.register(listener, select.EPOLLIN)
    buffer = bytearray(CHUNK)
    print("ready", flush=True)
    while True:
        for fd, _ in poll.poll():
            if fd == listener.fileno():
                connection, _ = listener.accept()
                connections[connection.fileno()] = connection
                poll.register(connection, select.EPOLLIN)
            elif _over(connections[fd], buffer):
                poll.unregister(fd)
                connections.pop(fd).close()


def _over(connection: socket.socket, buffer: bytearray) -> bool:
    try:
        if connection.recv_into(buffer, CHUNK, socket.MSG_TRUNC):
            return False
        connection.sendall(b"!")
    except OSError:
        pass  # a connection that only tested the port
    return True


def source(port: int, count: int, seconds: float) -> None:
    connections = [socket.create_connection(("127.0.0.1", port)) for _ in range(count)]
    poll, by_fd = select.epoll(), {connection.fileno(): connection for connection in connections}
    data = memoryview(bytes(CHUNK // 4))
    for connection in connections:
        connection.setblocking(False)
        poll.register(connection, select.EPOLLOUT)
    sent, start = 0, time.monotonic()
    while time.monotonic() < start + seconds:
        for fd, _ in poll.poll(0.1):
            sent += by_fd[fd].send(data)
    for connection in connections:
        connection.setblocking(True)
        connection.shutdown(socket.SHUT_WR)
    for connection in connections:
        if connection.recv(1) != b"!":
            raise SystemExit("the sink did not get everything")
    print(sent, time.monotonic() - start)


if __name__ == "__main__":
    if sys.argv[1] == "sink":
        sink(int(sys.argv[2]))
    else:
        source(int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4]))
