"""Running in a network namespace of its own, so that rules and devices affect nothing else; root or not."""

import os

from engine.host.network import networks
from engine.lab import namespaces

OUTSIDE = (
    "CHAOSBOARD_OUTSIDE"  # the variable with the inode of the network namespace that this process came from
)
_SCRIPT = 'ip link set lo up && exec "$@"'


def apart() -> bool:
    """Whether this process is in a network namespace of its own."""
    outside = os.environ.get(OUTSIDE)
    return outside is not None and outside != str(networks.namespace_inode())


def go_apart(*argv: str, without_root: bool = False) -> str:
    """Replaces this process by `argv` in a network namespace of its own; without root, also in a user namespace.

    Returns only where that is not needed, with "", or where the machine forbids it, with the reason.
    """
    if OUTSIDE in os.environ:
        return ""
    root = os.geteuid() == 0 and not without_root
    if why := namespaces.why_not(root):
        return why
    os.environ[OUTSIDE] = str(networks.namespace_inode())
    own = ["--net"] if root else ["--user", "--map-root-user", "--net", "--mount"]
    os.execvp("unshare", ["unshare", *own, "sh", "-c", _SCRIPT, "sh", *argv])
