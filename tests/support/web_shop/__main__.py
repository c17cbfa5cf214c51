"""`python -m tests.support.web_shop [--fixed]` runs the shop until Ctrl-C, to try the dashboard on it."""

import signal
import sys
from contextlib import suppress

from tests.support.web_shop import running

signal.signal(signal.SIGTERM, signal.default_int_handler)
with suppress(KeyboardInterrupt), running(fixed="--fixed" in sys.argv) as port:
    print(port, f"CHAOSBOARD_DISCOVERY_PORTS={','.join(map(str, port.values()))}", sep="\n", flush=True)
    signal.pause()
