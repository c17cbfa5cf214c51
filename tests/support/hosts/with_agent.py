"""`python -m tests.support.hosts.with_agent NETWORK STATE ARGUMENTS…` runs the engine's command with one agent.

The agent is an engine in the network namespace NETWORK, and a pipe stands in for the broker.
"""

import sys
import threading
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from engine.__main__ import main
from engine.wire import agent
from tests.support.hosts.remote_end import HERE, FarEnd
from tests.support.network.networks import entering

if __name__ == "__main__":
    network, state, *arguments = sys.argv[1:]
    far, turn = FarEnd(Path(state), entering(network, *HERE)), threading.Lock()

    def ask(message: Mapping[str, Any]) -> Any:
        with turn:
            return far.ask(**message)

    def post(host: str, message: Mapping[str, Any], seconds: float) -> Any:
        """As with the broker, the renewal of a lease does not wait for an injection that is under way."""
        if seconds:
            return ask(message)
        return threading.Thread(target=ask, args=[message], daemon=True).start()

    agent.use(post)
    sys.exit(main(arguments))
