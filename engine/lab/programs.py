"""The programs of lab systems: where each is on this machine, and which package contains it."""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from engine import state
from engine.lab import CannotRun

SBIN = ("/usr/local/sbin", "/usr/sbin", "/sbin")
CONDA = Path(sys.prefix, "servers", "bin")  # where .ci/package puts what it fetches
FETCHED = "{fetched}"  # in `elsewhere`: each folder with fetched programs


@dataclass(frozen=True)
class Program:
    """A program that a lab needs. Its `commands` are looked for on the PATH, then the globs `elsewhere` on the disk, and
    the first match is used.

    `package` (Debian) and `conda` (conda-forge) contain it; each is "" where there is none. `maven` are the
    artifacts of a Java program that neither has, as `group:artifact:version`.
    """

    name: str
    commands: tuple[str, ...]
    package: str
    conda: str = ""
    elsewhere: tuple[str, ...] = ()
    maven: tuple[str, ...] = ()

    def find(self) -> str | None:
        for command in self.commands:
            if path := shutil.which(command, path=_search_path()):
                return path
        for pattern in self.elsewhere:
            roots = folders() if pattern.startswith(FETCHED) else [Path("/")]
            for root in roots:
                for found in sorted(root.glob(pattern.removeprefix(FETCHED).lstrip("/")), reverse=True):
                    return str(found)
        return None

    def get(self) -> str:
        """Returns the program's path. Raises CannotRun with the package to install if it is missing."""
        if path := self.find():
            return path
        raise CannotRun(f"there is no {self.name} for this machine; {self.remedy}")

    @property
    def remedy(self) -> str:
        if self.maven:
            return "install Maven and Java 17 or newer, with which `lab up` fetches it"
        if not self.package:
            return f"install {self.conda} from conda-forge"
        conda = f", or {self.conda} from conda-forge" if self.conda else ""
        return f"install the package {self.package}{conda}"


def folder() -> Path:
    """Where chaosboard puts the programs that it fetches."""
    return state.root() / "programs"


def folders() -> list[Path]:
    return [CONDA.parent, folder()]


def run(*argv: str) -> None:
    """Runs a program to its end; raises CannotRun with the last lines of its errors where it fails."""
    result = subprocess.run(argv, capture_output=True, text=True, cwd="/", stdin=subprocess.DEVNULL)
    if result.returncode:
        errors = result.stderr.strip().splitlines() or ["it left no message"]
        raise CannotRun(f"{Path(argv[0]).name}: {' '.join(errors[-3:])[:600]}")


def _search_path() -> str:
    """Returns the PATH with the folders of servers, but without this interpreter's, where a wheel may have put a script
    with a server's name.
    """
    scripts = Path(sys.executable).parent
    usual = os.environ.get("PATH", os.defpath).split(os.pathsep)
    fetched = [str(folder / "bin") for folder in folders()]
    return os.pathsep.join(f for f in (*usual, *SBIN, *fetched) if Path(f) != scripts)


# chaosboard itself needs this one. The programs of other stores are in their `lab.py`.
VALKEY = Program("Valkey or Redis", ("valkey-server", "redis-server"), "redis-server", "valkey-server")
HAPROXY = Program("HAProxy", ("haproxy",), "haproxy")
NGINX = Program("nginx", ("nginx",), "nginx-light")
JAVA = Program("Java", ("java",), "default-jre-headless", "openjdk")
MAVEN = Program("Maven", ("mvn",), "maven", "maven")
PANGO = Program(  # the library that lays out the text of PDF reports
    "Pango",
    (),
    "libpangoft2-1.0-0",
    elsewhere=(
        "/usr/lib/*-linux-*/libpangoft2-1.0.so.0",
        f"{FETCHED}/packages/libpangoft2-1.0-0/*/lib/*/libpangoft2-1.0.so.0",
    ),
)
