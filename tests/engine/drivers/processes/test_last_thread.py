"""The main thread of a killed process can end before the others, which then still have its ports and locks."""

import socket
import subprocess
import sys

import pytest

from engine.drivers import control
from engine.host.network import ports
from engine.target import Node

pytestmark = pytest.mark.slow
# The server sleeps until the test kills it. Its threads have a lower priority, so that the main thread ends first.
SERVER = """
import os, threading, time

def wait_at_low_priority():
    os.nice(5)
    time.sleep(600)

memory = b"x" * 2**26
for _ in range(50):
    threading.Thread(target=wait_at_low_priority).start()
print(flush=True)
time.sleep(600)
"""


@pytest.mark.parametrize("attempt", range(3))
def test_the_port_is_free_as_soon_as_the_kill_returns(attempt):
    [port] = ports.choose(1)
    with socket.create_server(("127.0.0.1", port)) as listener:
        server = subprocess.Popen(
            [sys.executable, "-c", SERVER], pass_fds=[listener.fileno()], stdout=subprocess.PIPE
        )
    with server:
        try:
            server.stdout.readline()
            node = Node("n1", f"127.0.0.1:{port}", control="process", control_params={"pid": server.pid})
            driver = control(node)
            driver.signal(driver.capture(node), "KILL")
            assert ports.free(port)
        finally:
            server.kill()
