"""How fast the processes of a control group may read and write the disks of this host, v1 and v2."""

import os
from pathlib import Path

from engine.errors import EngineError, Refused
from engine.host.control_groups import hierarchies
from engine.target.capabilities import Captured

KEYS = {"rbps": "read_bps", "wbps": "write_bps", "riops": "read_iops", "wiops": "write_iops"}
NOT_DISKS = ("loop", "ram", "zram")


def disks() -> list[str]:
    """Returns the device numbers, such as 8:0, of this host's whole disks."""
    return sorted(
        (disk / "dev").read_text().strip()
        for disk in Path("/sys/block").iterdir()
        if not disk.name.startswith(NOT_DISKS) and (disk / "size").read_text().strip() != "0"
    )


def why_not_allowed() -> str:
    """Returns why this user can't limit disks, or "". systemd delegates the controller io only if configured to."""
    uid = os.geteuid()
    delegated = Path(f"/sys/fs/cgroup/user.slice/user-{uid}.slice/user@{uid}.service/cgroup.controllers")
    if uid == 0 or (delegated.exists() and "io" in hierarchies.read(delegated).split()):
        return ""
    return "Limits on disks need root. For a rootless engine, add io to Delegate= of user@.service instead."


def capture(pid: int) -> Captured:
    """The group that limits the disks for `pid`, with its present limits. Raises Refused where there is none."""
    group = hierarchies.group_directory(pid, "io") or hierarchies.group_directory(pid, "blkio")
    if group is None or not (
        (group / "io.max").exists() or (group / "blkio.throttle.read_bps_device").exists()
    ):
        raise Refused(
            "The control groups of this host don't limit disks.",
            "Enable the controller io (v2) or blkio (v1).",
        )
    if not (devices := disks()):
        raise Refused("This host has no disks that can be limited.")
    return {
        "group": str(group),
        "disks": devices,
        "limits": _read_limits(group),
        "moved": bytes_transferred(group, devices),
    }


def limit(captured: Captured, rate: int, operations: int | None) -> None:
    """Limits each disk to `rate` bytes and `operations` per second, unless it has a stricter limit."""
    wanted = {"rbps": rate, "wbps": rate} | (
        {} if operations is None else {"riops": operations, "wiops": operations}
    )
    for disk in captured["disks"]:
        had = captured["limits"].get(disk, {})
        _write_limits(
            Path(captured["group"]), disk, {k: min(v, int(had.get(k, v))) for k, v in wanted.items()}
        )


def restore(captured: Captured) -> None:
    """Restores the group's disk limits. Idempotent, also if a restarted container has a new group or none."""
    group = Path(captured["group"])
    if describe_changes(captured):
        for disk in captured["disks"]:
            _write_limits(group, disk, dict.fromkeys(KEYS, None) | captured["limits"].get(disk, {}))


def describe_changes(captured: Captured) -> str:
    """Describes the disk limits that differ from the captured ones, or returns ""."""
    group = Path(captured["group"])
    now = _read_limits(group) if group.exists() else captured["limits"]
    different = [disk for disk in captured["disks"] if now.get(disk) != captured["limits"].get(disk)]
    return ", ".join(f"{disk} {now.get(disk, 'unlimited')}" for disk in different)


def bytes_transferred(group: Path, devices: list[str]) -> int:
    """The bytes that the group has read from and written to these disks."""
    if (group / "io.max").exists():
        lines = [line.split() for line in hierarchies.read(group / "io.stat").splitlines()]
        pairs = [pair.partition("=") for disk, *counts in lines if disk in devices for pair in counts]
        return sum(int(value) for key, _, value in pairs if key in ("rbytes", "wbytes"))
    lines = [
        line.split() for line in hierarchies.read(group / "blkio.throttle.io_service_bytes").splitlines()
    ]
    return sum(int(words[2]) for words in lines if words[0] in devices and words[1] in ("Read", "Write"))


def _read_limits(group: Path) -> dict[str, dict[str, int]]:
    """Returns the limits that are set in the group, by disk."""
    limits: dict[str, dict[str, int]] = {}
    if (group / "io.max").exists():
        for line in hierarchies.read(group / "io.max").splitlines():
            disk, *pairs = line.split()
            limits[disk] = {k: int(v) for k, v in (pair.split("=") for pair in pairs) if v != "max"}
    else:
        for key, name in KEYS.items():
            for line in hierarchies.read(group / f"blkio.throttle.{name}_device").splitlines():
                disk, value = line.split()
                limits.setdefault(disk, {})[key] = int(value)
    return {disk: values for disk, values in limits.items() if values}


def _write_limits(group: Path, disk: str, limits: dict[str, int | None]) -> None:
    """Sets the group's limits for one disk. None removes a limit."""
    try:
        if (group / "io.max").exists():
            words = (f"{key}={'max' if value is None else value}" for key, value in limits.items())
            (group / "io.max").write_text(f"{disk} {' '.join(words)}")
            return
        for key, value in limits.items():
            (group / f"blkio.throttle.{KEYS[key]}_device").write_text(f"{disk} {value or 0}")
    except FileNotFoundError:
        return  # the container has ended
    except OSError as error:
        raise EngineError(f"{group} does not accept a limit for disk {disk}: {error.strerror}.") from None
