"""Managers that alone may start a process: pm2, and failover managers."""

from dataclasses import asdict

from engine.formats.json_object import Json
from engine.host.managers import failover, pm2
from engine.host.managers.base import Manager
from engine.target.capabilities import Captured

KINDS: dict[str, type[Manager]] = {"failover": failover.Failover, "pm2": pm2.Pm2}


def find(pid: int, port: int | None = None) -> Manager | None:
    """The manager of a process; `port` is that by which it was found. Raises EngineError."""
    return failover.find(pid) or pm2.find(pid, port)


def dump(manager: Manager | None) -> Json:
    """Returns the manager as an undo record stores it under `captured["manager"]`."""
    return {kind: asdict(manager) for kind, cls in KINDS.items() if manager and isinstance(manager, cls)}


def from_captured(captured: Captured) -> Manager | None:
    """The manager of a captured process."""
    if "manager" not in captured:  # captured by a version that knew no managers
        return failover.of_launch(captured["how"]) if captured.get("how") else None
    if fields := captured["manager"].get("failover"):
        return failover.starters().get(fields["name"], failover.Failover)(**fields)
    return next((KINDS[kind](**fields) for kind, fields in captured["manager"].items()), None)
