"""When the switch sends a delayed packet."""

import time
from types import SimpleNamespace

from engine.lab.switch.effect import Effect
from engine.lab.switch.frames import TO
from engine.lab.switch.lanes import Lanes


def port(name, **parts):
    quiet = {"keep_whole": lambda _: None, "stamp": lambda _: None}
    return SimpleNamespace(name=name, mac=name.encode() * 6, fileno=name, **quiet, **parts)


def test_a_packet_that_arrives_while_the_switch_stalls_gets_its_whole_delay():
    arrived, due, readers = [], [], {}

    def receive(buffer):
        if arrived:
            raise BlockingIOError
        time.sleep(0.2)  # the stall
        arrived.append(time.monotonic_ns())
        buffer[TO] = b"b" * 6
        return 64, time.time_ns()

    loop = SimpleNamespace(
        instant=time.monotonic_ns,
        watch=lambda name, read, _: readers.update({name: read}),
        at=lambda when, _: due.append(when),
    )
    lanes = Lanes(loop, [port("a", receive=receive), port("b")])
    lanes.lane("a", "b").put("mark", Effect(latency=60))
    lanes.adapt_ports()
    readers["a"](1)
    assert (due[0] - arrived[0]) / 1e9 >= 59.999
