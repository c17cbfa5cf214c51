"""The hosts of an ssh configuration, each with the address that `ssh -G` gives it.

`ssh -G` runs the commands of `Match exec`, and refuses a file with an option of another version. It therefore gets
a copy with only the lines that decide on addresses. Without ssh, asyncssh reads that copy.
"""

import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from engine.drivers.ssh import config as ssh_config
from engine.drivers.ssh import place as ssh_place
from engine.errors import Unreachable

SYSTEM = Path("/etc/ssh/ssh_config")
MAX_HOSTS = 1_000
TIMEOUT = 5.0  # seconds for one host; CanonicalizeHostname asks the name server
KEPT = re.compile(r"host|match|include|hostname|user|tag|proxyjump|canonical\w+")
EXEC = re.compile(r"(?<![\w.-])exec(?![\w.-])", re.IGNORECASE)
NEVER = "match originalhost !*"
NOT_RUN = "`Match exec` not run"


@dataclass(frozen=True)
class Host:
    """A host of the ssh configuration. `doubt` says why ssh may connect to another address."""

    name: str
    address: str
    doubt: str = ""


def hosts(file: Path) -> list[Host]:
    """The hosts that are named without wildcards. Raises Unreachable."""
    with tempfile.TemporaryDirectory(prefix="chaosboard-ssh-") as folder:
        copies = _Addresses(Path(folder))
        own, names = copies.add(file, file.parent), list(copies.names)
        if len(names) > MAX_HOSTS:
            raise Unreachable(f"Can't list {file}: more than {MAX_HOSTS:,} hosts.")
        system = [copies.add(SYSTEM, SYSTEM.parent)] if os.access(SYSTEM, os.R_OK) else []
        config = copies.write([f'host *\ninclude "{copy}"' for copy in (own, *system)])
        with ThreadPoolExecutor(4, "discovery") as pool:
            found = list(pool.map(lambda name: copies.host(name, config), names))
    doubts = {host.doubt for host in found}
    if len(doubts) == 1 and not doubts & {"", NOT_RUN}:  # the mistake is in the file, not in one host
        raise Unreachable(f"{doubts.pop()}.")
    return found


class _Addresses(ssh_config.Copies):
    """Copies with the lines that decide on addresses."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.names: dict[str, None] = {}
        self.needs_command = False  # whether the current block does
        self.doubt = ""
        self.ssh = shutil.which("ssh")

    def line(self, key: str, value: str, base: Path, depth: int) -> str:
        if not KEPT.fullmatch(key):
            return ""
        plain = ssh_config.unquoted_words(value)
        if key == "host":
            self.names |= dict.fromkeys(word for word in plain if word and not set(word) & set("*?!"))
        if key in ("host", "match"):
            self.needs_command = key == "match" and bool(EXEC.search(" ".join(plain).replace("\\", "")))
            if self.needs_command:
                return NEVER
        elif self.needs_command and key in ("hostname", "include"):
            self.doubt = NOT_RUN
        return super().line(key, value, base, depth)

    def host(self, name: str, config: Path) -> Host:
        try:
            address = (
                _address_by_ssh(self.ssh, name, config) if self.ssh else _address_by_asyncssh(name, config)
            )
        except subprocess.TimeoutExpired:
            return Host(name, name, "Can't resolve the address: no answer from ssh")
        except (OSError, ValueError, IndexError) as error:  # asyncssh's answer to an empty word is the last
            return Host(name, name, f"Can't resolve the address: {self.explain(error)}")
        return Host(name, address, self.doubt)


def _address_by_ssh(ssh: str, name: str, config: Path) -> str:
    done = subprocess.run(
        [ssh, "-G", "-F", config, "--", name.encode()],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        encoding="utf-8",
        errors="replace",
        timeout=TIMEOUT,
        env={"SHELL": "/bin/false"},  # ssh starts every command with it
        check=False,
    )
    if found := re.search(r"^hostname (.*)$", done.stdout, re.MULTILINE):
        return found[1]
    causes = [line for line in done.stderr.splitlines() if not line.startswith("Pseudo-terminal")]
    raise ValueError(", ".join(causes[:2]) or "ssh failed")


def _address_by_asyncssh(name: str, config: Path) -> str:
    options = ssh_place.import_asyncssh().SSHClientConnectionOptions(
        host=name, config=[config], known_hosts=None, client_keys=None, agent_path=None
    )
    return str(options.host).lower()
