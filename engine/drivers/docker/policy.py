"""Signals to a container that leave its restart policy in force.

An engine turns the policy off when it sends a signal itself, until the container is started through it again.
Only `always` and `on-failure` stay in force after another signal than SIGKILL or the stop signal.
"""

import os
import time
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from pathlib import Path
from signal import SIGKILL, Signals
from typing import Any

from engine.drivers.docker import engine as containers
from engine.drivers.docker.engine import Attrs, restart_policy_of
from engine.drivers.shared.processes import wait_until
from engine.host.processes import KILL_TIMEOUT, SIGNAL_TIMEOUT
from engine.runtime.clock import now_ns
from engine.target.capabilities import Captured, ReadBack

DELAY = 0.1  # seconds that an engine waits before its first restart


def signal(api: Any, attrs: Attrs, captured: Captured, number: Signals) -> None:
    """Signals the container, and waits a limited time for it to end. After a crash, it restarts as its policy says."""
    crash = not captured.get("keep_down")
    if not crash and number != SIGKILL and restart_policy_of(attrs) in ("always", "on-failure"):
        api.update_container(attrs["Id"], restart_policy={"Name": "no"})
    unseen = crash and (_signal_by_pid(attrs, number) or _signal_from_shell(api, attrs, number))
    if not unseen:
        captured["policy_off"] = restart_policy_of(attrs) != "no"
        api.kill(attrs["Id"], number.name)
    ended = wait_until(lambda: _has_ended(api, attrs), KILL_TIMEOUT if number == SIGKILL else SIGNAL_TIMEOUT)
    if crash and ended and not unseen and _should_policy_restart(containers.inspect(api, attrs["Id"])):
        time.sleep(DELAY)
        api.start(attrs["Id"])


def _signal_by_pid(attrs: Attrs, number: Signals) -> bool:
    """Signals the container's first process if it is on this host. Returns whether that worked."""
    pid = attrs["State"]["Pid"]
    with suppress(OSError):  # of another host or another user
        if attrs["Id"] in Path(f"/proc/{pid}/cgroup").read_text():
            os.kill(pid, number)
            return True
    return False


def _signal_from_shell(api: Any, attrs: Attrs, number: Signals) -> bool:
    """Signals pid 1 from a shell in the container, and returns whether it did. Never sends SIGKILL."""
    import docker

    if number == SIGKILL or restart_policy_of(attrs) == "no" or attrs["HostConfig"].get("PidMode"):
        return False
    with suppress(docker.errors.APIError):
        shell = api.exec_create(attrs["Id"], ["sh", "-c", f"kill -s {number.name.removeprefix('SIG')} 1"])
        api.exec_start(shell)
        if api.exec_inspect(shell)["ExitCode"] in (0, 128 + SIGKILL):  # the shell ends with the container
            return True
    return _has_ended(api, attrs)


def _has_ended(api: Any, before: Attrs) -> bool:
    now = containers.inspect(api, before["Id"])
    return not now or not containers.is_up(now) or now["State"]["StartedAt"] != before["State"]["StartedAt"]


def _should_policy_restart(attrs: Attrs | None) -> bool:
    """Returns whether the container has exited in a way that its restart policy covers."""
    if attrs is None or attrs["State"]["Running"]:
        return False
    if restart_policy_of(attrs) != "on-failure":
        return restart_policy_of(attrs) != "no"
    most = attrs["HostConfig"]["RestartPolicy"].get("MaximumRetryCount")
    return attrs["State"]["ExitCode"] != 0 and (not most or attrs["RestartCount"] < most)


def start(api: Any, attrs: Attrs, captured: Captured) -> None:
    """Starts the container if it is down, and makes sure that its restart policy is on. Idempotent."""
    state, off = attrs["State"], captured.get("policy_off")
    if not state["Running"]:
        if off and not captured.get("keep_down") and _should_policy_restart(attrs):  # it took its time to end
            now, ended = map(datetime.fromisoformat, (api.info()["SystemTime"], state["FinishedAt"]))
            captured["own_wait"] = max(0.0, (now - ended).total_seconds() - DELAY)
        api.start(attrs["Id"])
        captured["restarted_at"] = now_ns()
    elif off and containers.is_up(attrs) and state["StartedAt"] == captured["started_at"]:
        api.restart(attrs["Id"])  # it has survived the signal, and nothing else turns the policy on again


def restore(api: Any, attrs: Attrs, captured: Captured) -> None:
    """Restores the restart policy that `signal` turned off to keep the container down. Idempotent."""
    if _is_policy_disabled(attrs, captured):
        api.update_container(attrs["Id"], restart_policy=captured["policy"])


def read_back(attrs: Attrs | None, captured: Captured, container: ReadBack) -> ReadBack:
    """Extends a container's rollback check to its restart policy, and adds the delay of its restart."""
    if container.gone and attrs and _is_policy_disabled(attrs, captured):
        return replace(container, gone=False, text=f"{container.text}, but has no restart policy")
    return replace(container, own_wait=captured.get("own_wait", 0.0))


def _is_policy_disabled(attrs: Attrs, captured: Captured) -> bool:
    had = (captured.get("policy") or {}).get("Name") or "no"
    return bool(captured.get("keep_down")) and had != "no" and restart_policy_of(attrs) == "no"
