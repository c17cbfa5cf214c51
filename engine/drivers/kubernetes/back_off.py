"""The kubelet's back-off: it restarts a container at once, then after 10 s, 20 s, 40 s and so on.

Only a new pod or 10 minutes without a restart reset it. chaosboard deletes no pod for that, since a deletion runs hooks,
may move the leader, and empties each emptyDir.
"""

import time
from datetime import datetime

from engine.drivers.kubernetes import containers
from engine.drivers.kubernetes.answers import Object
from engine.formats.text import seconds

FIRST, LONGEST = 10.0, 300.0  # seconds
RESET_AFTER = 600.0  # seconds


def max_restart_delay(pod: Object, container: str) -> float:
    """Returns an upper bound in seconds on the kubelet's back-off before the container's next restart."""
    status = containers.status(pod, container)
    restarts, started = (
        status.get("restartCount", 0),
        _status_timestamp(status, "state", "running", "startedAt"),
    )
    if not restarts or time.time() - started > RESET_AFTER:
        return 0.0
    return float(min(FIRST * 2 ** min(restarts - 1, 5), LONGEST))


def describe_delay(pod: Object, delay: float) -> str:
    name = pod["metadata"]["name"]
    return (
        f"Kubernetes delays the restart of {name} by up to {seconds(delay)}, because of its recent restarts"
    )


def last_restart_delay(pod: Object, container: str) -> float:
    """Returns the seconds between the container's last exit and its present start, or 0 if that was no back-off."""
    status = containers.status(pod, container)
    ended = _status_timestamp(status, "lastState", "terminated", "finishedAt")
    down = _status_timestamp(status, "state", "running", "startedAt") - ended
    return down if ended and down >= FIRST else 0.0


def _status_timestamp(status: Object, which: str, state: str, field: str) -> float:
    text = ((status.get(which) or {}).get(state) or {}).get(field)
    return datetime.fromisoformat(text).timestamp() if text else 0.0
