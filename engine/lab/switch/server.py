"""`python -m engine.lab.switch.server`: the process of a lab's switch.

Its keeper writes one line of JSON to its standard input: {"path": of the socket for orders, "hub":
descriptor of the namespace with the switch's ends of the cables, "ports": [{name, device, mac, far, space}],
"networks": [numbers of the lab's namespaces]}. When that input ends, the keeper is dead: all that lives in
the lab's namespaces is killed, and the switch ends.
"""

import gc
import json
import os
import sys
from pathlib import Path

from engine.lab import namespaces
from engine.lab.switch.lanes import Lanes
from engine.lab.switch.orders import Orders
from engine.lab.switch.ports import Port
from engine.proxy.links.listening import listen_at
from engine.proxy.loop import Loop
from engine.proxy.toxiproxy_api.responder import Responder
from engine.runtime.clock import hurry

READY = b"ready\n"
_EPOLLIN_OR_HUP = 0x1 | 0x10


def main() -> None:
    spec = json.loads(sys.stdin.readline())
    hurry()
    namespaces.enter(spec["hub"])
    loop = Loop()
    orders = Orders(loop, Lanes(loop, [Port(**port) for port in spec["ports"]]))
    Responder(loop, listen_at(Path(spec["path"])), orders.answer)
    loop.watch(0, lambda mask: _exit_if_keeper_died(spec["networks"]), _EPOLLIN_OR_HUP)
    gc.collect()
    gc.disable()
    os.write(1, READY)
    loop.run()


def _exit_if_keeper_died(networks: list[int]) -> None:
    if not os.read(0, 4096):
        namespaces.kill_all_in(networks)
        os._exit(0)


if __name__ == "__main__":
    main()
