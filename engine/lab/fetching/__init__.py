"""Gets the programs that this machine lacks, from Debian, conda-forge or Maven. Needs only the standard library.

Root installs Debian's packages. Other users get them unpacked into a folder: the files of each package in
`packages/NAME`, and what starts them in `bin`, where `engine.lab.programs` looks.
"""

import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import IO

from engine import state
from engine.errors import EngineError
from engine.lab import CannotRun
from engine.lab.fetching import apt, conda, maven, unpacked
from engine.lab.fetching.commands import Commands, Interrupted
from engine.lab.programs import MAVEN, Program
from engine.runtime import venv

SWITCH = venv.SWITCH
LOCK_POLL_INTERVAL = 0.2  # seconds


def fetch(
    programs: Sequence[Program], folder: Path, say: Callable[[str], None], stop: threading.Event | None = None
) -> dict[Program, str]:
    """Fetches `programs`, and returns an error message for each that it could not get. Setting `stop` ends it."""
    wanted = list(dict.fromkeys(programs))
    if venv.is_off():
        return {program: _error_message(program, f"{SWITCH} is off", may_pass=False) for program in wanted}
    failed = dict.fromkeys(wanted, "interrupted")
    try:
        if wanted:
            with open_session(folder, say, stop or threading.Event()) as session:
                for program in wanted:
                    failed[program] = session.get(program)
    except Interrupted:
        pass
    except EngineError as error:
        failed = {program: why and str(error).rstrip(".") for program, why in failed.items()}
    except OSError as error:
        failed = {
            program: why and f"can't write to {folder} ({error.strerror})" for program, why in failed.items()
        }
    return {
        program: _error_message(program, why, may_pass=_has_source(program))
        for program, why in failed.items()
        if why
    }


def _error_message(program: Program, why: str, *, may_pass: bool) -> str:
    remedy = f"Try again, or {program.remedy}" if may_pass else f"To use it, {program.remedy}"
    return f"Can't get {program.name}: {why}. {remedy}."


def _has_source(program: Program) -> bool:
    if program.maven:
        return bool(MAVEN.find()) or _has_source(MAVEN)
    return bool(program.package and apt.available()) or bool(program.conda and conda.manager())


class _Session:
    """Fetches one program after the other, with the same package lists."""

    def __init__(self, folder: Path, scratch: Path, commands: Commands, *, waited: bool) -> None:
        self.folder = folder
        self.scratch = scratch
        self.commands = commands
        self.waited = waited
        self.apt = apt.Apt(commands, scratch)

    def get(self, program: Program) -> str:
        """Fetches a program from the first source that has it. Returns "" on success, or else why none had it."""
        if self.waited and program.find():
            return ""
        reasons = []
        for source in (self._fetch_from_debian, self._fetch_from_conda, self._fetch_from_maven):
            try:
                if source(program):
                    return ""
            except CannotRun as error:
                reasons.append(str(error).rstrip("."))
        tools = [tool for tool, package in (("apt", program.package), ("conda", program.conda)) if package]
        return "; ".join(reasons) or f"this machine has no {' or '.join(tools)}"

    def _fetch_from_debian(self, program: Program) -> bool:
        if not (program.package and apt.available()):
            return False
        if os.geteuid() == 0:
            self.commands.say(f"Installing the package {program.package} with apt (once)")
            self.apt.install(program.package)
            return True
        if program.package not in unpacked.RELOCATABLE:
            raise CannotRun("only root can install it")
        tree = self.folder / "packages" / program.package
        self.commands.say(f"Fetching the package {program.package} with apt into {tree} (once)")
        files = self.scratch / program.package
        for archive in self.apt.download(program.package):
            self.commands.run("dpkg-deb", "--extract", str(archive), str(files))
            archive.unlink()
        unpacked.relocate(files)
        shutil.rmtree(tree, ignore_errors=True)
        files.rename(tree)
        self._publish(program, unpacked.launchers(tree, self.scratch / f"{program.package}.bin"))
        return True

    def _fetch_from_conda(self, program: Program) -> bool:
        if not (program.conda and (manager := conda.manager())):
            return False
        tree = self.folder / "packages" / f"conda-{program.conda}"
        self.commands.say(f"Fetching {program.conda} of conda-forge into {tree} (once)")
        conda.create(self.commands, manager, program.conda, tree)
        self._publish(program, conda.links(tree, self.scratch / f"{program.conda}.links"))
        return True

    def _fetch_from_maven(self, program: Program) -> bool:
        if not program.maven:
            return False
        if not MAVEN.find() and (why := self.get(MAVEN)):
            raise CannotRun(f"it needs Maven, and {why}")
        _, artifact, version = program.maven[0].split(":")
        tree = self.folder / "packages" / f"maven-{artifact}"
        self.commands.say(f"Fetching {artifact} {version} with Maven into {tree} (once)")
        mvn = MAVEN.find() or str(self.folder / "bin" / "mvn")
        jars = maven.download(self.commands, mvn, program.maven, self.scratch / artifact)
        shutil.rmtree(tree, ignore_errors=True)
        jars.rename(tree)
        return True

    def _publish(self, program: Program, launchers: list[Path]) -> None:
        """Moves the launchers into `bin`. The program's own comes last, so that the others exist once it is found."""
        own = {*program.commands, *(Path(pattern).name for pattern in program.elsewhere)}
        for launcher in sorted(launchers, key=lambda path: path.name in own):
            target = self.folder / "bin" / launcher.name
            launcher.replace(target)
            if launcher.name in own and not os.access(target, os.X_OK):
                raise CannotRun(f"programs can't be run in {self.folder} (mounted with noexec)")


@contextmanager
def open_session(folder: Path, say: Callable[[str], None], stop: threading.Event) -> Iterator[_Session]:
    for name in ("bin", "packages"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    lock, waited = _lock(folder, say, stop)
    scratch = folder / "partial"
    with lock:
        shutil.rmtree(scratch, ignore_errors=True)  # of a fetch that was killed
        scratch.mkdir()
        try:
            yield _Session(folder, scratch, Commands(say, stop, lock), waited=waited)
        finally:
            shutil.rmtree(scratch, ignore_errors=True)


def _lock(folder: Path, say: Callable[[str], None], stop: threading.Event) -> tuple[IO[str], bool]:
    """Waits for the folder's lock, and returns it with whether another process held it."""
    waited, deadline = False, time.monotonic() + venv.time_limit()
    while isinstance(lock := state.lock(folder / "lock", str(os.getpid())), str):
        if not waited:
            say(f"Waiting for another download into {folder}")
        waited = True
        if time.monotonic() > deadline:
            raise CannotRun(f"another download into {folder} is still running")
        if stop.wait(LOCK_POLL_INTERVAL):
            raise Interrupted
    return lock, waited
