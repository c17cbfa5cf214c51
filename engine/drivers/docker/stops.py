"""Whether a container was told to stop. Its exit status can't tell: many programs then exit with 0."""

import signal
import time
from contextlib import suppress

from engine.drivers.docker import addresses
from engine.drivers.docker import engine as containers
from engine.errors import EngineError
from engine.target import Node

MAX_GRACE = 120.0  # seconds from the signal to the exit
SLACK = 2.0  # seconds by which the engine may report an exit later than the kernel
SIGNALS = {str(int(one)) for one in (signal.SIGTERM, signal.SIGINT, signal.SIGQUIT)}


def was_stopped(node: Node, exited_at: float) -> bool:
    """Returns whether Docker's events show a stop request before the exit at `exited_at` (epoch seconds)."""
    if node.control != "docker":
        return False
    engine = addresses.Engine(node.control_params.get("context", ""), node.control_params.get("base_url", ""))
    wanted = {"container": node.control_params.get("container"), "event": ["start", "kill", "die", "stop"]}
    since, until = (f"{at:.6f}" for at in (exited_at - MAX_GRACE, min(exited_at + SLACK, time.time())))
    is_stopped = has_ended = False
    with suppress(EngineError), containers.engine(engine.url(), containers.READ_TIMEOUT) as api:
        for event in api.events(since=since, until=until, filters=wanted, decode=True):
            action, facts = event["Action"], event["Actor"]["Attributes"]
            if facts.get("name") != wanted["container"]:  # the filter also takes names that begin with it
                continue
            if action == "start" and has_ended:
                break
            if action == "start":
                is_stopped = False
            has_ended |= action == "die" and event["timeNano"] / 1e9 > exited_at - SLACK
            is_stopped |= action == "stop" or (action == "kill" and facts.get("signal") in SIGNALS)
    return is_stopped
