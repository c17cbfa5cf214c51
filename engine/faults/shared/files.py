"""Faults on the data directory of a node: stop the node, change its data, start it again."""

import filecmp
import fnmatch
import os
import stat
import time
from abc import abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine.drivers import RemoteDriver, driver_for
from engine.drivers.shared import data_directories
from engine.errors import EngineError, NotYet, Refused
from engine.faults import Fault, Part
from engine.formats.text import count
from engine.host.processes import describe
from engine.host.restarting.wrapping import MAX_GRACE
from engine.host.storage.backups import Aside
from engine.host.storage.directories import check, in_words, refuse_other_than_data, writers
from engine.parameters import param
from engine.target import Node, Target
from engine.target.capabilities import Captured, Effect, Needs, ReadBack
from engine.target.capabilities import Host as IsHere
from engine.target.capabilities import Restart as CanRestart

POLL_INTERVAL = 0.02  # seconds
BLOCK = 1 << 16
FOUND_LATER = "{data}"  # the directory of a template, until it is found or entered


@dataclass(frozen=True, kw_only=True)
class OnData(Fault):
    """The base of faults on the directory in which a node keeps its data."""

    directory: str = param(
        "",
        help="Data directory. {node} stands for the node's name. Default: found from the node's processes.",
    )
    largest: float = param(
        2 * 2.0**30, unit="size", help="Maximum size of the directory, which is copied first."
    )
    grace: float = param(
        5.0,
        unit="duration",
        help="Grace period before SIGKILL. During the rollback it is at most 2s.",
    )
    watch: float = param(1.0, unit="duration", help="How long the node must stay up after it starts.")

    breaks: ClassVar[Part] = "Disks and files"
    setup: ClassVar[float] = 60.0
    needs: ClassVar[Needs] = (CanRestart, IsHere)

    def rehearse(self, target: Target) -> None:
        if self.directory not in ("", FOUND_LATER) and not os.path.isabs(self.directory):
            raise Refused(
                f"The directory {self.directory} is not an absolute path.", "Start the path with /."
            )
        for node in self.candidates(target):
            self.rehearse_at(node, ())

    def rehearse_at(self, node: Node, peers: Sequence[Node]) -> None:
        """Refuses a directory that holds more than data. A run checks the rest when its workload has started."""
        _, driver = driver_for(node, self.required())
        if isinstance(driver, RemoteDriver) or self.directory == FOUND_LATER:
            return
        try:
            directory = self._find_directory(driver, node)
        except EngineError:  # the node may not have written anything yet
            return
        if directory.is_dir():
            refuse_other_than_data(directory)

    def _find_directory(self, driver: Any, node: Node) -> Path:
        found = data_directories.find(driver, node, self.directory)
        return next(filter(self.suits, found), found[0]) if len(found) > 1 else found[0]

    def capture(self, driver: Any, node: Node) -> Captured:
        directory = self._find_directory(driver, node)
        size = check(directory, self.largest)
        self.consider(directory, size)
        data = {"directory": str(directory), "inode": directory.stat().st_ino}
        captured = driver.capture(node)
        if why := captured.get("why_not_stay_down"):
            raise Refused(why)
        return {**captured, "data": data}

    def suits(self, directory: Path) -> bool:
        """Returns whether the fault prefers this directory if the node has several."""
        return True

    def consider(self, directory: Path, size: int) -> None:
        """Raises Refused if the fault can't be used on this directory of `size` bytes."""

    def stop(self, driver: Any, node: Node, captured: Captured) -> None:
        """Stops the node; raises EngineError where another process still writes to its directory."""
        driver.stop(captured, self.grace)
        if driver.running(node, captured).gone:
            raise EngineError(f"{node.name} did not stop, so its files were left alone.")
        directory = captured["data"]["directory"]
        if pids := writers(Path(directory)):
            raise EngineError(
                f"{directory} is in use by {describe(pids[0])} too, so its files were left alone.",
                "Choose a directory that only this node uses.",
            )

    def start(self, driver: Any, node: Node, captured: Captured) -> str:
        """Starts the node. Returns "" if it stays up, or else why not, which is a result and no error."""
        try:
            driver.start(node, captured)
        except EngineError as error:
            return f"{node.name} does not start with the changed files: {error}"
        if self.survives_watch_time(driver, node, captured):
            return ""
        return f"{node.name} exited after starting with the changed files"

    def survives_watch_time(self, driver: Any, node: Node, captured: Captured) -> bool:
        """Whether the node runs for `watch` seconds."""
        end = time.monotonic() + self.watch
        while driver.running(node, captured).gone is not False:
            if time.monotonic() > end:
                return True
            time.sleep(POLL_INTERVAL)
        return False

    def halt(self, driver: Any, node: Node, captured: Captured) -> None:
        """Stops the node's current process, whoever started it. Raises EngineError if it keeps running."""
        if driver.running(node, captured).gone is False:
            return
        why = ""
        try:
            driver.stop(driver.capture(node), min(self.grace, MAX_GRACE))
        except EngineError as error:  # the node may have ended by itself
            why = str(error)
        if driver.running(node, captured).gone:
            raise EngineError(f"{node.name} does not stop, so its files are not restored. {why}".strip())

    def aside(self, captured: Captured, mark: str) -> Aside:
        return Aside(Path(captured["data"]["directory"]), mark)


@dataclass(frozen=True, kw_only=True)
class OnFiles(OnData):
    """The base of faults that damage files in a copy of the directory, which takes its place for a while."""

    files: list[str] = param(["*"], unit="paths", help="File patterns, for example *.wal or wal/*.")
    count: int = param(1, help="Number of files. Enter 0 for all.", least=0)
    keep: bool = param(
        False, help="Keep the corrupted files at rollback, to see whether the node repairs them."
    )

    measures: ClassVar[str] = "files that differ from the original in the node's directory"

    @abstractmethod
    def damage(self, path: Path) -> bool:
        """Damages one file. Returns False if there was nothing to damage."""

    @abstractmethod
    def order(self, paths: list[Path]) -> list[Path]:
        """Returns the files in the order in which to damage them."""

    def suits(self, directory: Path) -> bool:
        return bool(self.matching_files(directory))

    def consider(self, directory: Path, size: int) -> None:
        if not self.matching_files(directory):
            raise NotYet(
                f"No non-empty file matches {' '.join(self.files)} in {directory}.",
                "Correct `files`, or write some data first.",
            )

    def matching_files(self, directory: Path) -> list[Path]:
        """Returns the non-empty regular files below the directory that match the `files` patterns."""
        paths = []
        for folder, _, names in os.walk(directory):
            for path in (Path(folder, name) for name in names):
                if self._matches(str(path.relative_to(directory)), path.name) and _is_nonempty_file(path):
                    paths.append(path)
        return paths

    def _matches(self, *names: str) -> bool:
        return any(fnmatch.fnmatch(name, pattern) for name in names for pattern in self.files)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str:
        """Stops the node, swaps in a copy of its directory with damaged files, and starts it."""
        aside = self.aside(captured, mark)
        aside.begin()
        self.stop(driver, node, captured)
        aside.duplicate()
        hit = self._damage_some(aside.copy)
        differ = [not filecmp.cmp(aside.copy / name, aside.directory / name, shallow=False) for name in hit]
        captured["data"]["damaged"] = sum(differ)  # now: once it runs, the node may repair them
        aside.swap()
        return "; ".join(filter(None, [f"hit: {in_words(hit)}", self.start(driver, node, captured)]))

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        data = captured["data"]
        swapped = Path(data["directory"]).stat().st_ino != data["inode"]
        damaged = data.get("damaged", 0) if swapped else 0
        return Effect(swapped, f"damaged {count(damaged, 'file')}", damaged > 0)

    def _damage_some(self, directory: Path) -> list[str]:
        hit: list[str] = []
        for path in self.order(self.matching_files(directory)):
            if (not self.count or len(hit) < self.count) and self.damage(path):
                hit.append(str(path.relative_to(directory)))
        if not hit:
            raise EngineError(
                f"After the node was stopped, none of its files matched {' '.join(self.files)}."
            )
        return hit

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        aside, changed = self.aside(captured, mark), list[str]()
        if aside.left():
            if not (self.keep and self._stays_up(driver, node, captured, aside)):
                changed = self._restore_original_files(driver, node, captured, aside)
            aside.save_original(aside.refused, aside.kept)
            aside.remove()
        if aside.original.exists():
            captured["data"]["has_saved_original"] = True
        driver.start(node, captured)
        if changed:
            raise EngineError(
                f"{aside.directory} was restored, but other changes were made during the fault: {in_words(changed)}."
            )

    def _stays_up(self, driver: Any, node: Node, captured: Captured, aside: Aside) -> bool:
        """Starts the node on its damaged files, and returns whether it stays up."""
        return aside.directory.exists() and not self.start(driver, node, captured)

    def _restore_original_files(self, driver: Any, node: Node, captured: Captured, aside: Aside) -> list[str]:
        """Restores the original files, and returns those that something changed while they were set aside.

        If the node ran on the damaged files but not on the original ones, it gets the damaged ones back. That happens in
        a Raft group, whose peers know what the node has agreed to since.
        """
        changed = list[str]()
        if not aside.refused.exists():
            if aside.kept.exists():
                if driver.running(node, captured).gone:
                    aside.lived.touch()
                self.halt(driver, node, captured)
                changed = aside.restore()
            if not aside.lived.exists() or not self._stays_down(driver, node, captured):
                return changed
            self.halt(driver, node, captured)
        aside.fall_back()
        if self.start(driver, node, captured):
            self.halt(driver, node, captured)
            aside.insist()
        return changed

    def _stays_down(self, driver: Any, node: Node, captured: Captured) -> bool:
        """Returns whether two starts in a row fail. A single failure may have another cause."""
        return all(self.start(driver, node, captured) for _ in range(2))

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        aside = self.aside(captured, mark)
        if aside.left():
            return ReadBack(False, f"the backup of {aside.directory} still exists")
        try:
            original = aside.directory.stat().st_ino == captured["data"]["inode"]
        except OSError as error:
            return ReadBack(False, f"{aside.directory} cannot be read: {error.strerror}")
        answer: ReadBack = driver.running(node, captured)
        if not answer.gone:
            return answer
        if original:
            return ReadBack(True, f"{answer.text}, with its original files")
        now = f"{answer.text}, on the damaged files"
        if self.keep:
            return ReadBack(True, now + mention_original(aside))
        if aside.original.exists():  # damage may be left, so a person must choose between the two
            return ReadBack(
                None,
                f"{now}; it did not stay up with its original files, which are in {aside.original}. "
                "Restore or rebuild its data, then move or delete that folder",
            )
        if captured["data"].get("has_saved_original"):
            return ReadBack(True, f"{answer.text}, and {aside.original} was removed by hand")
        return ReadBack(None, f"{now}; it did not stay up with its original files")


def mention_original(aside: Aside) -> str:
    return f"; its original files are in {aside.original}" if aside.original.exists() else ""


def _is_nonempty_file(path: Path) -> bool:
    seen = path.lstat()
    return stat.S_ISREG(seen.st_mode) and seen.st_size > 0


def describe_patterns(files: Sequence[str]) -> str:
    return "files" if list(files) == ["*"] else " ".join(files)


def size_without_padding(path: Path) -> int:
    """Returns a file's size without its trailing zeros, since some systems preallocate their files."""
    with open(path, "rb") as file:
        end = file.seek(0, os.SEEK_END)
        while end:
            start = max(0, end - BLOCK)
            file.seek(start)
            if data := file.read(end - start).rstrip(b"\0"):
                return start + len(data)
            end = start
    return 0
