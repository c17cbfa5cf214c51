"""The known keys of a host, and the error for a key that is not among them."""

import getpass
import os
import shlex
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine.drivers.ssh.place import Place, import_asyncssh
from engine.errors import Unreachable
from engine.records.causes import Cause, Reason

OF_USER = ("~/.ssh/known_hosts", "~/.ssh/known_hosts2")
OF_SYSTEM = ("/etc/ssh/ssh_known_hosts",)
TYPES = "ssh-ed25519,ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521,rsa-sha2-512,rsa-sha2-256"


class HostKeys:
    """`options` are those of asyncssh for the place."""

    def __init__(self, place: Place, options: Any) -> None:
        self.place = place
        configured = list(options.config.get("UserKnownHostsFile", OF_USER))
        lasting = [name for name in configured if name != os.devnull] or list(OF_USER)
        own = [place.known_hosts] if place.known_hosts else lasting
        system = [] if place.known_hosts else options.config.get("GlobalKnownHostsFile", OF_SYSTEM)
        self.ssh_options = [] if own == configured else ["-o", f"UserKnownHostsFile={own[0]}"]
        self.files = {name: read(name) for name in (*own, *system)}
        host = options.host if options.port == 22 else f"[{options.host}]:{options.port}"
        self.name = (options.host_key_alias or host).lower()  # as ssh writes it into the file

    def match(self, host: str, address: str, port: int | None) -> list[list[Any]]:
        """Returns the trusted keys, the trusted authorities and the revoked keys of a host."""
        found = [keys.match(host.lower(), address, port) for keys in self.files.values()]
        return [[key for each in found for key in each[kind]] for kind in range(3)]

    def types(self) -> str:
        """Returns the host key algorithms to request. Unlike ssh, asyncssh would only ask for known ones."""
        return f"+{TYPES}" if any(self.match(self.name, "", None)) else f"^{TYPES}"

    def error(self, fingerprint: str) -> Unreachable:
        """Returns the error for a changed or unknown host key, with the command that accepts it."""
        accept = self.place.command("ssh", "-o", "StrictHostKeyChecking=accept-new", *self.ssh_options)
        remedy = f"If {fingerprint} is its key, run this as {getpass.getuser()} on {os.uname().nodename}:"
        for file, keys in self.files.items():
            if keys.match(self.name, "", None)[0]:
                message = f"The host key of {self.place} does not match the key in {file}."
                forget = shlex.join(["ssh-keygen", "-R", self.name, "-f", os.path.expanduser(file)])
                return Unreachable(
                    Reason(message, Cause.CHANGED_HOST_KEY), f"{remedy} `{forget} && {accept} true`"
                )
        message = f"The host key of {self.place} is not known."
        return Unreachable(Reason(message, Cause.UNKNOWN_HOST_KEY), f"{remedy} `{accept} true`")


def read(name: str) -> Any:
    """Returns the keys in a file. Skips a missing file and damaged lines, as ssh does."""
    keys = import_asyncssh().import_known_hosts("")
    with suppress(OSError):
        for line in Path(os.path.expanduser(name)).read_text("utf-8", "replace").splitlines():
            with suppress(ValueError):
                keys.load(line)
    return keys
