"""The daemon of pm2: which process it is, and calls to it on the socket that the `pm2` command uses."""

import contextlib
import json
import socket
import struct
from dataclasses import dataclass
from typing import Any

import psutil

from engine.errors import EngineError, Unreachable
from engine.host.process_tracking import host_snapshot

SOCKET = "/rpc.sock"  # in PM2_HOME
TIMEOUT = 15.0  # seconds; the answer to a start waits for an app with `wait_ready`
_TWO_PARTS = b"\x12"  # how a message of the AMP protocol begins: version 1, two parts, each after its length


@dataclass(frozen=True)
class App:
    """One instance of an app. `pid` is 0 where pm2 has stopped it or given up."""

    id: int
    name: str
    pid: int
    status: str
    pid_file: str
    clustered: bool
    logs: tuple[str, ...] = ()  # the files of its stdout and stderr


@host_snapshot.once
def socket_of(pid: int) -> str:
    """The path of the socket if `pid` is a daemon of pm2 or pm2-runtime; else ""."""
    with contextlib.suppress(psutil.Error):
        process = psutil.Process(pid)
        if "pm2" in " ".join(process.cmdline()[:2]).lower():
            paths = (str(connection.laddr) for connection in process.net_connections("unix"))
            return next((path for path in paths if path.endswith(SOCKET)), "")
    return ""


@host_snapshot.once
def apps(path: str) -> list[App]:
    """Returns all instances that the daemon at the socket `path` manages, sorted by id. Raises EngineError."""
    rows = [(row, row["pm2_env"]) for row in call(path, "getMonitorData", {})]
    listed = [
        App(
            row["pm_id"],
            row["name"],
            row.get("pid") or 0,
            env["status"],
            env["pm_pid_path"],
            env.get("exec_mode") == "cluster_mode",
            tuple(env[key] for key in ("pm_out_log_path", "pm_err_log_path") if env.get(key)),
        )
        for row, env in rows
        if isinstance(row["pm_id"], int)  # during a reload, the old instance has the id `_old_0`
    ]
    return sorted(listed, key=lambda app: app.id)


def call(path: str, method: str, argument: object) -> Any:
    """Calls a method of the pm2 daemon and returns its result. Raises Unreachable, or EngineError with pm2's message."""
    parts = [b"j:" + json.dumps({"type": "call", "method": method, "args": [argument]}).encode(), b"s:1"]
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(TIMEOUT)
            connection.connect(path)
            connection.sendall(_TWO_PARTS + b"".join(struct.pack(">I", len(part)) + part for part in parts))
            with connection.makefile("rb") as stream:
                (length,) = struct.unpack(">xI", stream.read(5))
                answer = json.loads(stream.read(length).removeprefix(b"j:"))
    except (OSError, ValueError, struct.error) as error:
        raise Unreachable(f"pm2 does not answer at {path}: {error}.", "Check it with `pm2 list`.") from None
    if "error" in answer:
        raise EngineError(f"pm2 says: `{answer['error']}`.", "Check it with `pm2 list`.")
    return answer["args"][0]
