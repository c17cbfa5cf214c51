"""Packages from the sources that apt has on this machine: installed by root, or downloaded by any user."""

import re
import shutil
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import cached_property
from pathlib import Path

from engine.lab import CannotRun
from engine.lab.fetching.commands import Commands, Failed, Interrupted

LOCK_TIMEOUT, LOCK_POLL_INTERVAL = 300.0, 1.0  # seconds
INSTALL = ("install", "--yes", "--no-install-recommends")
# The machine's hooks and further indexes are for root's lists.
PRIVATE_CONF = """\
#clear APT::Update::Pre-Invoke;
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
#clear APT::Update::Post-Invoke-Stats;
#clear APT::Install::Pre-Invoke;
#clear APT::Install::Post-Invoke-Success;
#clear AptCli::Hooks;
#clear Acquire::IndexTargets::deb::DEP-11;
#clear Acquire::IndexTargets::deb::DEP-11-icons-small;
#clear Acquire::IndexTargets::deb::DEP-11-icons;
#clear Acquire::IndexTargets::deb::CNF;
#clear Acquire::IndexTargets::deb::Contents-deb;
#clear Acquire::IndexTargets::deb-src;
#clear Acquire::Languages;
Acquire::Languages "none";
Acquire::GzipIndexes "false";
Acquire::Retries "1";
Acquire::http::Timeout "20";
Debug::NoLocking "true";
Dir::Cache::archives "archives";
Dir::Cache::pkgcache "pkgcache.bin";
Dir::Cache::srcpkgcache "srcpkgcache.bin";
"""
VARIABLES = {
    "DEBIAN_FRONTEND": "noninteractive",
    "CHAOSBOARD_INSTALLS": "1",
    "NEEDRESTART_SUSPEND": "1",  # or Ubuntu restarts unrelated services that use outdated libraries
}
UNIT_LINKS = Path("/etc/systemd/system")
ENABLED_BY_PACKAGES = Path("/var/lib/systemd/deb-systemd-helper-enabled")  # has a file for each such link
POLICY_FILE = Path("/usr/sbin/policy-rc.d")
POLICY = """\
#!/bin/sh
# Servers that chaosboard installs must not start. Other installations are not affected.
[ -z "$CHAOSBOARD_INSTALLS" ] || exit 101
"""


def available() -> bool:
    return bool(shutil.which("apt-get") and shutil.which("dpkg-deb"))


class Apt:
    """Updates the package lists once: the machine's for `install`, a copy in `scratch` for `download`."""

    def __init__(self, commands: Commands, scratch: Path) -> None:
        self.commands = commands
        self.home = scratch / "apt"
        self._update_output: str | None = None
        self._waiting_since = 0.0  # one limit for all packages

    def install(self, package: str, *more: str) -> None:
        with self._with_updated_lists():
            self._run_apt_get(*INSTALL, "--download-only", package, *more)
            with _prevent_service_starts():
                self._run_apt_get(*INSTALL, "--no-remove", package, *more, finish=True)

    def download(self, package: str) -> list[Path]:
        """Downloads the package and the dependencies that this machine lacks, and returns the archives.

        Packages named like it come even if installed: redis-server is a link into redis-tools beside it.
        """
        archives = self.home / package
        with self._with_updated_lists(*self._private_options):
            everything = self._would_install(package, "-oDir::State::status=/dev/null")
            family = {name for name in everything if name.startswith(package.partition("-")[0])}
            archives.mkdir()
            self._run_apt_get(
                *self._private_options, "download", *family | self._would_install(package), cwd=archives
            )
        return sorted(archives.glob("*.deb"))

    def _would_install(self, package: str, *options: str) -> set[str]:
        plan = self._run_apt_get(*self._private_options, *options, "--simulate", *INSTALL, package)
        return set(re.findall(r"^Inst (\S+)", plan, re.MULTILINE))

    @cached_property
    def _private_options(self) -> tuple[str, ...]:
        """The options with which apt writes only into `home`."""
        for name in ("lists", "archives"):
            (self.home / name / "partial").mkdir(parents=True)
        (self.home / "apt.conf").write_text(PRIVATE_CONF)
        places = {
            "State::lists": "lists",
            "State::extended_states": "extended_states",
            "Cache": "",
            "Log": "",
        }
        options = [f"-oDir::{key}={self.home / name}" for key, name in places.items()]
        return ("-c", str(self.home / "apt.conf"), *options)

    @contextmanager
    def _with_updated_lists(self, *options: str) -> Iterator[None]:
        """Updates the package lists once before the block. A source that is down is reported only if the block fails,
        since it may not be needed.
        """
        if self._update_output is None:
            try:
                self._update_output = self._run_apt_get(*options, "update")
            except Failed as failed:
                self._update_output = failed.output
        try:
            yield
        except Failed as failed:
            down = re.search(r"^[WE]: Failed to fetch \S+ +(.*)", self._update_output, re.MULTILINE)
            if down and re.search("Unable to locate|no installation candidate", failed.output):
                raise CannotRun(f"apt can't reach its sources (`{down[1][:150]}`)") from None
            raise

    def _run_apt_get(self, *arguments: str, cwd: Path = Path("/"), finish: bool = False) -> str:
        """Runs apt-get, and retries while a lock is held. DPkg::Lock::Timeout is silent, and covers only dpkg's locks."""
        waiting = False
        while True:
            try:
                with _disable_new_units() if finish else nullcontext():
                    return self.commands.run(
                        "apt-get", *arguments, cwd=cwd, finish=finish, variables=VARIABLES
                    )
            except Failed as failed:
                held = re.search(r"Could not get lock (\S+?)\.? (?:It is held by (.*))?", failed.output)
                if not held:
                    raise
            holder = held[2] or "another process"
            self._waiting_since = self._waiting_since or time.monotonic()
            if time.monotonic() > self._waiting_since + LOCK_TIMEOUT:
                raise CannotRun(f"{holder} still holds apt's lock after {LOCK_TIMEOUT:.0f} s")
            if not waiting:
                self.commands.say(f"Waiting up to {LOCK_TIMEOUT:.0f} s for {holder} to release {held[1]}")
            waiting = True
            if self.commands.stop.wait(LOCK_POLL_INTERVAL):
                raise Interrupted


@contextmanager
def _prevent_service_starts() -> Iterator[None]:
    """Keeps Debian from starting the servers that it installs during the block, by a policy-rc.d. A machine's own policy
    stays.
    """
    if POLICY_FILE.exists() and POLICY_FILE.read_bytes() != POLICY.encode():
        yield
        return
    POLICY_FILE.write_text(POLICY)
    POLICY_FILE.chmod(0o755)
    try:
        yield
    finally:
        POLICY_FILE.unlink(missing_ok=True)


@contextmanager
def _disable_new_units() -> Iterator[None]:
    """Disables the units that packages enable meanwhile. Debian's records stay, so an upgrade leaves them disabled."""
    before = set(ENABLED_BY_PACKAGES.glob("*/*"))
    try:
        yield
    finally:
        for record in set(ENABLED_BY_PACKAGES.glob("*/*")) - before:
            if (link := UNIT_LINKS / record.relative_to(ENABLED_BY_PACKAGES)).is_symlink():
                link.unlink()
