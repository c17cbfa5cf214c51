"""The first process of the container: python -m chaosboard.laptop"""

import os
import sys

from chaosboard import environment
from chaosboard.laptop import container, network, rollback
from chaosboard.paths import STATE
from chaosboard.supervisor import preparation
from chaosboard.supervisor.board import Board, say
from chaosboard.supervisor.preparation import CannotStart
from engine.errors import EngineError
from engine.inspection.sources.processes import PORTS
from engine.runtime import container_flags, terminal, utf8_mode


def main() -> int:
    environment.check_file()
    own = container.inspect_own_container()
    if not (text := os.environ.get("PORT") or "8000").isdecimal() or not 0 < (port := int(text)) < 65536:
        raise CannotStart(f"Invalid PORT={text}. Use 1 to 65535.")
    url = container.url(own, port)
    environment.redis("REDIS_URL")
    environment.database("DATABASE_URL")
    os.environ.setdefault("CHAOSBOARD_URL", url)
    os.environ.setdefault(PORTS, "")  # the other processes that it sees are those of the engine's host
    os.environ[container_flags.MISSING] = ",".join(container.missing_flags(own))
    for faults, needed in (("Network", container_flags.NETWORK), ("Pressure", container_flags.PRESSURE)):
        if remedy := container_flags.remedy(needed):
            say(f"{faults} faults are unavailable. {remedy}")
    host, port = network.arrange_network(own, port)
    preparation.make_state(STATE)
    with rollback.run_rollback_container(own, STATE):
        board = Board(STATE, host, port, demo=False, say=lambda text: say(text.replace(board.url, url)))
        return board.run()


if __name__ == "__main__":
    utf8_mode.ensure()
    terminal.protect()
    try:
        sys.exit(main())
    except (CannotStart, EngineError) as error:
        sys.exit(str(error))
