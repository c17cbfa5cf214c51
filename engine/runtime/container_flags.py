"""The flags of `docker run` that faults need where chaosboard runs in one container."""

import os

MISSING = "CHAOSBOARD_MISSING_FLAGS"  # set by the container's first process, separated by commas

PIDS = "--pid host"
CAPABILITIES = {"--cap-add SYS_ADMIN": 21, "--cap-add SYS_PTRACE": 19, "--cap-add NET_ADMIN": 12}
APPARMOR = "--security-opt apparmor=unconfined"
GROUP_NAMES = "--cgroupns host"
GROUP_FILES = "-v /sys/fs/cgroup:/sys/fs/cgroup"

NETWORK = (PIDS, *CAPABILITIES, APPARMOR)
PRESSURE = (*NETWORK, GROUP_NAMES, GROUP_FILES)


def remedy(needed: tuple[str, ...]) -> str:
    """Returns the instruction to add the `needed` flags that are missing, or "" if none is, or outside of that container."""
    missing = [flag for flag in needed if flag in os.environ.get(MISSING, "").split(",")]
    return f"Start chaosboard's container with {' '.join(missing)}." if missing else ""
