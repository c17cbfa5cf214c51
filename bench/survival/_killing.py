"""Kills the assessment of a Redis without persistence at random moments, and reads the servers with redis-py."""

import os
import random
import signal
import subprocess
import time
from pathlib import Path

import redis

from bench.survival._assessing import ASSESS
from bench.witness.clusters._cluster import wait_for
from bench.witness.clusters._systems import THREE, Sentinel
from engine.undo import store

KEYS = {f"order:{n}".encode(): str(n).encode() for n in range(1000)}
AFTER_START, INTO_FAULT = (3.0, 22.0), (0.0, 5.0)  # seconds
PROBE = b"chaosboard:probe"  # the key of the health check, which expires


def kill_and_resume(cluster: Sentinel, kills: int, folder: Path) -> bool:
    """The assessment has no consent to lose data, so all keys must stay.

    Most random moments lie between two faults. So two of three kills wait until a fault has begun.
    """
    nodes = [redis.Redis(port=6380 + n, socket_timeout=1) for n in THREE]
    nodes[0].mset(KEYS)
    options, whole, ended = ["--yes"], 0, 0
    with (folder / "output.txt").open("w") as output:
        for number in range(1, kills + 1):
            awaited = folder / "state" if number % 3 else None
            while _ends_before_kill([cluster.url, *options], output.fileno(), awaited):
                options, ended = ["--yes"], ended + 1
            began, options = time.monotonic(), ["--resume"]
            when = "during a fault" if store.records(folder / "state") else "between faults"
            wait_for(lambda: cluster.is_ready() and _has_one_primary(nodes))
            has_keys = all(_has_keys(node) for node in nodes)
            whole += has_keys
            state = "all keys" if has_keys else "LOST KEYS"
            print(f"kill {number}, {when}: whole after {time.monotonic() - began:.1f} s, {state}", flush=True)
        status = subprocess.call([*ASSESS, cluster.url, "--resume"], stdout=output, stderr=output)
    wait_for(cluster.is_ready)
    left = max(len({*node.keys()} - {*KEYS, PROBE}) for node in nodes)
    is_unchanged = all(_has_keys(node) for node in nodes)
    print(
        f"Whole after {whole} of {kills} kills. {ended + 1} assessments ended, the last with status {status}. "
        f"Keys {'unchanged' if is_unchanged else 'CHANGED'}, test keys left: {left}."
    )
    return whole == kills and is_unchanged and not left and status in (0, 1)


def _ends_before_kill(arguments: list[str], output: int, state: Path | None) -> bool:
    """With `state`, the kill waits for an undo record in that directory."""
    with subprocess.Popen(
        [*ASSESS, *arguments], stdout=output, stderr=output, start_new_session=True
    ) as process:
        while state and not store.records(state) and process.poll() is None:
            time.sleep(0.05)
        try:
            process.wait(random.uniform(*(INTO_FAULT if state else AFTER_START)))
        except subprocess.TimeoutExpired:
            os.killpg(process.pid, signal.SIGKILL)
            return False
    return True


def _has_one_primary(nodes: list[redis.Redis]) -> bool:
    return sorted(node.info().get("master_link_status", "primary") for node in nodes) == [
        "primary",
        "up",
        "up",
    ]


def _has_keys(node: redis.Redis) -> bool:
    return node.mget(list(KEYS)) == list(KEYS.values())
