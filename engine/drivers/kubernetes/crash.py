"""The crash of a container: an agent or an ephemeral container signals it, and its kubelet starts it again."""

from engine.drivers import RemoteDriver
from engine.drivers.kubernetes import coming_back
from engine.drivers.kubernetes.api import Api
from engine.drivers.shared.processes import wait_until
from engine.errors import Refused, Unreachable
from engine.target import Node
from engine.target.capabilities import Captured

REPORT_TIMEOUT = 5.0  # seconds for a kubelet to report that a container has ended
KILL_TIMEOUT = 30.0  # the same after SIGKILL, which no container survives, so only a busy kubelet takes long
POLL_INTERVAL = 0.1  # seconds


def prepare(inside: RemoteDriver, captured: Captured) -> None:
    """Makes sure that the container can be reached. Raises Refused or Unreachable."""
    if why := inside.why_not_inject(_node(captured)):
        raise Refused(
            f"Can't signal pod {captured['pod']}: {why.rstrip('.')}.",
            "Use the fault `stop` to delete the pod instead.",
        )
    inside.connect()


def signal(api: Api, inside: RemoteDriver, captured: Captured, name: str) -> None:
    """Signals the captured container, never its successor, and waits until the cluster has noticed its end."""

    def has_ended() -> bool:
        return not coming_back.is_untouched(coming_back.find_live_pod(api, captured), captured)

    timeout = KILL_TIMEOUT if name == "KILL" else REPORT_TIMEOUT
    inside.connect()  # at once, unless `prepare` was left out
    if has_ended():
        raise Unreachable(f"The container of pod {captured['pod']} ended before the fault.", "Try again.")
    try:
        inside.ask({"do": "signal", "node": inside.remote_node(_node(captured)), "signal": name})
    except Unreachable:  # an ephemeral container ends with the one that it kills, and may not answer
        if not wait_until(has_ended, timeout, POLL_INTERVAL):
            raise
    wait_until(has_ended, timeout, POLL_INTERVAL)


def _node(captured: Captured) -> Node:
    return Node(captured["pod"], "")
