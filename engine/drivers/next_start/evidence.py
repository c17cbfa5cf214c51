"""Judges the settings and the mounts that a driver has found, by the facts of the node's kind."""

import posixpath
import re
from collections.abc import Mapping, Sequence
from pathlib import PurePosixPath

from engine import kinds
from engine.drivers.server_settings import parser
from engine.errors import EngineError
from engine.target import Node

ROOT = "/"
NO_DIRECTORY = "Its data directory was not found, and not all of its mounts outlast it."
VARIABLE = re.compile(r"\$[({]?(\w+)[)}]?")


def why_not_persistent(node: Node, words: Sequence[str], read: parser.Reader) -> str:
    """Returns a warning if the command `words` doesn't turn on the server's persistence, or else ""."""
    facts = kinds.facts_of(node.kind)
    if not facts._persistence:
        return ""
    name, wanted = facts._persistence
    files = parser.config_files_of(words, facts.programs)
    settings = parser.parse_command(words, files, read)
    value = parser.last_value(name, settings)
    if value.lower() == wanted:
        return ""
    if value == parser.UNREAD or not (value or files or _names_program(words, facts.programs)):
        return f"Can't check whether the next start of {node.name} has `{name} {wanted}`. Its settings were not read."
    return f"The next start of {node.name} lacks `{name} {wanted}`, so it can come back empty."


def named_directories(node: Node, words: Sequence[str], read: parser.Reader, cwd: str) -> list[str]:
    """Returns the data directories that a container's options, variables or files name. Raises EngineError.

    Without a `cwd`, a relative path names none.
    """
    facts = kinds.facts_of(node.kind)
    files = parser.config_files_of(words, facts.programs)
    settings = parser.parse_command(words, files, lambda file: read(file) or "")
    variables = dict(word.split("=", 1) for word in words if "=" in word)
    found = []
    for name in facts._image_settings or facts.data_settings:
        value = VARIABLE.sub(lambda m: variables.get(m[1], m[0]), parser.last_value(name, settings))
        if value.startswith("$"):
            raise EngineError("A variable that was not read names its data directory.")
        found += [posixpath.join(cwd, path) for path in value.split(",") if path]
    return [posixpath.normpath(path) for path in found if posixpath.isabs(path)]


def why_not_stored(node: Node, named: Sequence[str], mounts: Mapping[str, str]) -> str:
    """Returns a warning if the node's data is on a mount that ends with it, or "". Raises EngineError.

    `mounts` has each mount point, with ROOT. Its value is "" if the mount lasts, and else says what the mount is.
    Without `named` directories, those that the images of its kind use count.
    """
    usual = kinds.facts_of(node.kind)._image_directories
    directories = named or [path for path in usual if _mount_of(path, mounts) != ROOT]
    for directory in directories:
        inner = (point for point in mounts if PurePosixPath(point).is_relative_to(directory))
        if point := next((point for point in (_mount_of(directory, mounts), *inner) if mounts[point]), ""):
            return f"{node.name} keeps {directory} on {mounts[point]}."
    if directories or not any(mounts.values()) or (usual and not mounts[ROOT]):
        return ""
    if all(mounts.values()):
        return f"{node.name} has no volume that outlasts it, so it comes back empty."
    raise EngineError(NO_DIRECTORY)


def _mount_of(path: str, mounts: Mapping[str, str]) -> str:
    return max((point for point in mounts if PurePosixPath(path).is_relative_to(point)), key=len)


def _names_program(words: Sequence[str], programs: Sequence[str]) -> bool:
    return any(posixpath.basename(word) in programs for word in words)
