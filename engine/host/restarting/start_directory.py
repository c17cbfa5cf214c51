"""The directory in which a process was started, where it has changed to another one since.

PostgreSQL and MySQL change to their data directory, and daemons to the root. The relative paths of such a command
line, as in `postgres -D data`, are wrong there. Linux does not keep the first directory, so those paths must show it.
"""

import os
import re
from collections.abc import Iterator, Mapping, Sequence

_DIRECTORY_OPTION = re.compile(r"-D|--?[\w.-]*(dir|directory|data|path)|PGDATA", re.IGNORECASE)


def find_start_directory(argv: Sequence[str], environ: Mapping[str, str], cwd: str) -> str:
    """Returns the directory in which the process started. That is `cwd`, unless its relative paths fit another directory
    better.
    """
    settings = [*_options_with_values(argv), ("PGDATA", environ.get("PGDATA", ""))]
    relative = [(option, path) for option, path in settings if path and not os.path.isabs(path)]
    missing = [(option, path) for option, path in relative if not os.path.lexists(os.path.join(cwd, path))]
    shell = environ.get("PWD", "")  # may be missing, or be that of an ancestor
    for option, path in missing:
        if _DIRECTORY_OPTION.fullmatch(option):
            above = cwd.removesuffix(os.path.normpath(path))
            for folder in filter(os.path.isabs, (shell, above)):
                if os.path.realpath(os.path.join(folder, path)) == cwd:
                    return os.path.normpath(folder)
    files = [path for _, path in relative if re.search(r"[./]", path)]  # not a command, as in `flask run`
    if os.path.isabs(shell) and _files_in(shell, files) > _files_in(cwd, files):
        return shell
    return cwd


def _options_with_values(argv: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Each word with the option before it, for `--dir data`, `--dir=data` and `-Ddata`."""
    for before, word in zip(["", *argv], argv, strict=False):
        if not word.startswith("-"):
            yield before, word
        elif "=" in word:
            option, _, value = word.partition("=")
            yield option, value
        elif not word.startswith("--"):
            yield word[:2], word[2:]


def _files_in(folder: str, paths: Sequence[str]) -> set[str]:
    return {path for path in paths if os.path.isfile(os.path.join(folder, path))}
