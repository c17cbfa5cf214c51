"""What the readers of all languages return."""

import posixpath
import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from engine.secrets import MASK

_INSIDE_PACKAGE = re.compile(r"/(site-packages|dist-packages|node_modules)/[^/]")
# Among an application's packages: a server or launcher has started it, so that only a stack can show which is its own.
# The Java package of an unknown launcher may follow.
ANY_PACKAGE = "*"
# Among an application's folders: each path may be its own, and each relative path is.
ANYWHERE, RELATIVE = "/", "."


class Frame(NamedTuple):
    file: str
    line: int  # 0 if the runtime gave none
    function: str
    is_own: bool


@dataclass
class Stack:
    """The frames of one thread or one exception, innermost first."""

    error: str = ""
    frames: list[Frame] = field(default_factory=list)
    is_wait: bool = False  # a log has it because a request was slow
    emitter: str = ""  # of Node.js: the class of the object whose error event had no listener


@dataclass(frozen=True)
class Trace:
    """`frames` belong to the deepest cause that passed through own code. `error` is the outermost exception."""

    language: str
    frames: tuple[Frame, ...]
    location: str | None
    call: str
    error: str
    frame: Frame | None = None  # of the location
    is_wait: bool = False
    emitter: str = ""


def resolve_parent_steps(file: str) -> str:
    """Resolves `../` in a path, since `shop/../other/a.py` is no file of the package `shop`."""
    return posixpath.normpath(file) if "../" in file else file


def is_inside(path: str, folders: Sequence[str]) -> bool:
    return any(f"{path}/".startswith(f"{folder.rstrip('/')}/") for folder in folders)


class Application(NamedTuple):
    """What is known of the process: its working directory, its own packages, and the folders of its code."""

    root: str
    packages: Sequence[str]
    folders: Sequence[str]  # empty if the process was not examined

    @classmethod
    def from_own_names(cls, root: str, own: Sequence[str]) -> "Application":
        """Splits `own` into the application's packages and its folders."""
        folders = [each for each in own if each.startswith((ANYWHERE, RELATIVE))]
        return cls(root, [each for each in own if each not in folders], folders)

    def contains(self, file: str) -> bool:
        """Returns whether the file is in the application's folders, or else in its working directory.

        If both are unknown, no path can be ruled out.
        """
        folders = self.folders or [RELATIVE, self.root if self.root and MASK not in self.root else ANYWHERE]
        if RELATIVE in folders and not file.startswith(("/", "../")):
            return True
        return is_inside(posixpath.normpath(posixpath.join("/", self.root, file)), folders)

    def has(self, package: str) -> bool:
        """Returns whether an installed package is the application's, or a part such as `shop_core` or `@shop/core`."""
        scope = package.partition("/")[0]
        return any(
            package.startswith((f"{own}_", f"{own}-")) or scope in (own.partition("/")[0], f"@{own}")
            for own in self.packages
        )

    def relative(self, file: str) -> str:
        """Returns the file's path from the working directory, if it is within that."""
        return file.removeprefix(f"{self.root.rstrip('/')}/") if self.root.strip("/") else file

    def owns(self, file: str, foreign: re.Pattern[str]) -> bool:
        """Returns whether the file is the application's own, and does not match `foreign`.

        A process that runs inside an installed package owns the files of that package.
        """
        is_foreign = foreign.search(self.relative(file) if _INSIDE_PACKAGE.search(self.root) else file)
        return not is_foreign and self.contains(file)
