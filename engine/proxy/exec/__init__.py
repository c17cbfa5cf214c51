"""`exec`: runs a command so that faults reach its outgoing calls, without root.

Each TCP connection that the command opens passes a link proxy of its own, the relay, from its first byte on. So a
fault needs to reset nothing, and the command depends on no other process of chaosboard.

    wrapper     passes on signals and the exit status; lets connections go direct if the relay has died
      relay     answers connect() (`connects`), forwards and disturbs (`relay`)
        command

The relay is an ancestor of the command, because Yama lets only ancestors read the memory of a process.
It takes the orders of `engine.proxy`, with `to` and `pid` in place of `listen` and `openers`.
"""

import json
import socket
import struct

from engine import proxy
from engine.errors import EngineError, Unreachable


def address(relay: int) -> str:
    """Returns the address of a relay's socket for orders. It is abstract, so it needs no state directory and ends with
    the relay.
    """
    return f"\0chaosboard exec {relay}"


def peer(connection: socket.socket) -> tuple[int, int]:
    """Returns the pid and the uid of the process at the other end of a Unix socket."""
    pid, user, _ = struct.unpack("iII", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return pid, user


def call(relay: int, order: proxy.Order) -> proxy.Answer:
    """Sends an order to the relay with this pid, and returns its answer. Raises what `engine.proxy.call` does."""
    answer: proxy.Answer | None = None
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(proxy.ANSWER_TIMEOUT)
            connection.connect(address(relay))
            if peer(connection)[0] == relay:
                connection.sendall(json.dumps(order).encode() + b"\n")
                answer = json.loads(connection.makefile().readline() or "null")
    except ConnectionError:
        pass
    except (OSError, ValueError):
        raise Unreachable(f"The `chaosboard exec` relay (pid {relay}) is not responding.") from None
    if answer is None:
        raise proxy.Gone(
            f"The `chaosboard exec` relay (pid {relay}) does not accept commands.",
            "Run chaosboard as the user that runs the service.",
        )
    if "error" in answer:
        raise EngineError(answer["error"])
    return answer
