"""A host that is reached over SSH, and the library that logs in to it."""

import re
import shlex
import warnings
from dataclasses import dataclass
from typing import Any

from engine.errors import EngineError, Refused

DESTINATION = re.compile(
    r"(?:ssh://)?(?:(?P<user>.+)@)?(?:\[(?P<ipv6>.+)\]|(?P<host>[^:]+))(?::(?P<port>\d+))?"
)
PLAIN_NAME = re.compile(r"(?!-)[\w.:%+@/=,\\-]*")


@dataclass(frozen=True)
class Place:
    """The host on which the engine runs, and how to reach it: the parameters of the driver."""

    host: str
    port: int | None = None  # None for the port in the configuration of ssh
    user: str = ""
    key: str = ""
    known_hosts: str = ""
    python: str = "python3"
    folder: str = "~/.chaosboard"
    passphrase: str = ""  # sealed, as is the password
    password: str = ""
    sudo: bool = False
    jumps: str = ""  # as for `ssh -J`, in place of the ProxyJump in the configuration
    is_jump: bool = False

    def __post_init__(self) -> None:
        """Refuses a name that a shell would interpret, since ProxyCommand and `Match exec` pass it to one."""
        for name in (self.host, self.user):
            if not PLAIN_NAME.fullmatch(name):
                raise Refused(f"{name!r} is not a valid host or user name for SSH.", "Correct the name.")

    def __str__(self) -> str:
        name = self.host if self.port in (None, 22) else f"{self.host}:{self.port}"
        return f"the jump host {name}" if self.is_jump else name

    def command(self, program: str, *options: str) -> str:
        """Returns the command with which `program`, such as ssh, reaches this host."""
        port = ["-p", str(self.port)] if self.port else []
        jumps = ["-o", f"ProxyJump={self.jumps}"] if self.jumps else []
        login = f"{self.user}@{self.host}" if self.user else self.host
        return shlex.join([program, *options, *port, *jumps, login])


def place_at(destination: str, user: str = "", **other: Any) -> Place:
    """Parses `[user@]host[:port]` into a Place."""
    if not (parts := DESTINATION.fullmatch(destination)):  # an IPv6 address without brackets
        return Place(destination, None, user, **other)
    port = int(parts["port"]) if parts["port"] else None
    return Place(parts["ipv6"] or parts["host"], port, parts["user"] or user, **other)


def import_asyncssh() -> Any:
    warnings.filterwarnings("ignore", "DSA is deprecated", module="asyncssh")  # ten lines at its import
    try:
        import asyncssh
    except ImportError:
        raise EngineError("asyncssh is not installed on this host.", "pip install asyncssh") from None
    return asyncssh
