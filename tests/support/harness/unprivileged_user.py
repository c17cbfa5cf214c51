"""Running something without the rights that the tests themselves have."""

import os
import sys
from pathlib import Path


def another_user() -> list[str]:
    """A command before one that is to run as somebody without rights, who can read this interpreter all the same."""
    if os.geteuid() != 0:
        return []
    python = Path(sys.base_prefix)
    closed = next((p for p in reversed(python.parents) if not p.stat().st_mode & 0o001), None)
    lines = ["true"]
    if closed:
        lines = [
            "there=$(mktemp -d)",
            f"mount --bind {python} $there",
            f"mount -t tmpfs -o mode=755 none {closed}",
            f"mkdir -p {python}",
            f"mount --move $there {python}",
            "rmdir $there",
        ]
    become = 'exec setpriv --reuid=65534 --regid=65534 --clear-groups "$@"'
    script = " && ".join([*lines, become])
    return ["unshare", "--mount", "--propagation", "private", "sh", "-c", script, "sh"]
