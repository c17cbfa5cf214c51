"""A node that calls all others: `python mesh_node.py FOLDER NAME`. FOLDER/nodes.json has their addresses.

Each answer touches FOLDER/heard/CALLER-CALLED-HOW, where HOW is `new`, or `kept` for a connection that stays open.
"""

import json
import socket
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path

FOLDER, NAME = Path(sys.argv[1]), sys.argv[2]
INTERVAL, TIMEOUT = 0.2, 0.5


def echo(connection: socket.socket) -> None:
    with connection, suppress(OSError):
        while connection.recv(1):
            connection.sendall(b".")


def call(name: str, address: tuple[str, int], how: str) -> None:
    while True:
        with suppress(OSError), socket.create_connection(address, TIMEOUT) as connection:
            connection.settimeout(None if how == "kept" else TIMEOUT)
            while connection.send(b".") and connection.recv(1):
                (FOLDER / "heard" / f"{NAME}-{name}-{how}").touch()
                if how == "new":
                    break
                time.sleep(INTERVAL)
        time.sleep(INTERVAL)


def main() -> None:
    addresses = {name: tuple(each) for name, each in json.loads((FOLDER / "nodes.json").read_text()).items()}
    own = addresses.pop(NAME, None)
    for name, address in addresses.items():
        for how in ("new", "kept"):
            threading.Thread(target=call, args=(name, address, how)).start()
    if own:
        listener = socket.create_server(own)
        while True:
            threading.Thread(target=echo, args=(listener.accept()[0],)).start()


if __name__ == "__main__":
    main()
