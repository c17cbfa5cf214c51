"""The part `cluster` of `bench.nodes`."""

import os
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import redis

from tests.support.dashboard.board import Board, clear
from tests.support.databases import postgres, sentinel
from tests.support.harness.deadline import until

INTERVAL = 5.0  # seconds between two checks: the default


def _write(cluster: sentinel.Watched, stop: threading.Event) -> None:
    client = redis.Sentinel([("127.0.0.1", port) for port in cluster.sentinels]).master_for(sentinel.NAME)
    while not stop.wait(0.01):
        with suppress(redis.RedisError):
            client.incr("written")


def _took(is_done: Callable[[], object]) -> float:
    began = time.monotonic()
    until(lambda: time.sleep(0.2) or is_done(), 300)  # asks five times a second
    return time.monotonic() - began


def _incidents(board: Board) -> list[dict[str, Any]]:
    return list(board.api("GET", "incidents")["incidents"])


def _stopped(board: Board, what: str, stop: Callable[[], object], resume: Callable[[], object]) -> bool:
    before = len(_incidents(board))
    stop()
    opened = _took(lambda: len(_incidents(board)) > before)
    time.sleep(20)  # in which no second incident may open
    resume()
    closed = _took(lambda: _incidents(board)[0]["ended_at"])
    new = [one["headline"] for one in _incidents(board)[: len(_incidents(board)) - before]]
    print(
        f"nodes: {what}: opened after {opened:.0f} s, closed {closed:.0f} s after the repair: {new}",
        flush=True,
    )
    return len(new) == 1


def measure(folder: Path, seconds: float) -> bool:
    with ExitStack() as stack:
        cache, pair = (
            stack.enter_context(sentinel.watched(folder)),
            stack.enter_context(postgres.running_pair()),
        )
        _, standby = pair.roles()
        stack.enter_context(postgres.writing(pair))
        stack.callback((stop := threading.Event()).set)
        threading.Thread(target=_write, args=(cache, stop)).start()
        stack.callback(clear, folder / "board")
        board = Board(folder / "board")
        print(f"nodes: the dashboard is at {board.url}, admin / {board.password}", flush=True)
        service = board.api("POST", "services", {**cache.document(), "name": "cache"})
        board.api("POST", "services", {key: pair.target.to_dict()[key] for key in ("name", "kind", "nodes")})
        time.sleep(4 * INTERVAL)

        with redis.Redis(port=cache.sentinels[0]) as client:
            client.sentinel_failover(sentinel.NAME)
        seen = _took(lambda: board.api("GET", f"services/{service['id']}/metrics")["failovers"])
        time.sleep(60)  # Sentinel demotes the former primary, and an incident would have opened
        failovers = board.api("GET", f"services/{service['id']}/metrics")["failovers"]
        print(
            f"nodes: failover listed after {seen:.1f} s, {len(failovers)} in all, incidents: {len(_incidents(board))}"
        )
        results = [seen <= 2 * INTERVAL and len(failovers) == 1 and not _incidents(board)]

        pause, resume = (f"SELECT pg_wal_replay_{verb}()" for verb in ("pause", "resume"))
        what = "paused replay of PostgreSQL"
        results.append(
            _stopped(board, what, lambda: pair.order(standby, pause), lambda: pair.order(standby, resume))
        )
        with (
            redis.Redis(port=cache.servers[0]) as replica,
            redis.Redis(port=cache.views()[0]["port"]) as primary,
        ):

            def refuse() -> None:
                replica.config_set("masteruser", "unknown")
                replica.config_set("masterauth", "wrong")
                primary.client_kill_filter(_type="replica")

            def accept() -> None:
                replica.config_set("masterauth", "")
                replica.config_set("masteruser", "")

            results.append(_stopped(board, "wrong password of a Redis replica", refuse, accept))

        before = len(_incidents(board))
        time.sleep(seconds)
        new = [one["headline"] for one in _incidents(board)[: len(_incidents(board)) - before]]
        print(
            f"nodes: incidents in {seconds / 60:g} healthy minutes: {new} (load {os.getloadavg()[2]:.1f})",
            flush=True,
        )
        board.command.end()
    return all(results) and not new
