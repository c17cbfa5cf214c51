"""How a message reaches the agent of another host. The board provides it, because the engine knows no broker."""

from collections.abc import Callable, Mapping
from typing import Any

from engine.errors import Unreachable

Post = Callable[[str, Mapping[str, object], float], Any]
_post: Post | None = None
_present: Callable[[], set[str]] = set


def use(post: Post, present: Callable[[], set[str]] = set) -> None:
    """Sets the function that delivers messages, and the one that names the agents that run.

    `post(host, message, seconds)` returns the agent's answer, or raises Unreachable after `seconds`. With 0 seconds
    it does not wait, and returns {}.
    """
    global _post, _present
    _post, _present = post, present


def has_board() -> bool:
    """Returns whether this process can send messages to agents, as the dashboard can."""
    return _post is not None


def present() -> set[str]:
    """Returns the names of the running agents. Without a dashboard, there are none."""
    return _present()


def post(host: str, message: Mapping[str, object], seconds: float) -> Any:
    """Sends a message to the agent of `host`, and waits up to `seconds` for its answer. Raises Unreachable."""
    if _post is None:
        raise Unreachable(
            f"The agent of {host} can only be used from the dashboard.",
            "Run this in the dashboard, or use `image` for a pod and the ssh driver for a host.",
        )
    return _post(host, message, seconds)
