"""The folders of installed packages that a process uses."""

import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path, PurePosixPath

from engine.host.code.own_code import Process

_OF_PACKAGES = re.compile(r"(/.*?/(?:site-packages|dist-packages|node_modules|gems))(?:/|$)")
_OF_PYTHON = ("lib*/py*/*-packages", "local/lib*/py*/*-packages")
_BELOW_PREFIX = {
    **dict.fromkeys(("python", "pypy", "uwsgi"), _OF_PYTHON),
    "ruby": ("lib*/ruby/gems/*/gems", "../var/lib/gems/*/gems"),
}
_EDITABLE = ("*.pth", "*.egg-link", "__editable__*_finder.py")
_PATH = re.compile(r"^(/.*)|': '(/[^']+)'", re.MULTILINE)  # a line, or a value in the finder of setuptools


def find_package_folders(process: Process, scripts: Sequence[str]) -> list[str]:
    """Returns the folders, such as site-packages, from which the process loads installed packages. Its mapped native
    modules show them even if a title has replaced its command and environment.
    """
    variables = process.environment
    named = [*map(process.resolved, scripts), *variables.get("PYTHONPATH", "").split(":")]
    named += re.findall(r" (/.*)", Path(f"/proc/{process.pid}/maps").read_text("utf-8", "replace"))
    found = [match[1] for match in map(_OF_PACKAGES.match, named) if match]
    for pattern in _BELOW_PREFIX.get(process.runtime, ()):
        found += [path for prefix in _prefixes(process, scripts) for path in process.glob(prefix, pattern)]
    found += process.glob(variables["GEM_HOME"], "gems") if "GEM_HOME" in variables else []
    for script in scripts if process.runtime == "node" else ():
        found += [
            path for up in PurePosixPath(script).parents for path in process.glob(str(up), "node_modules")
        ]
    return list(dict.fromkeys(found))


def _prefixes(process: Process, scripts: Sequence[str]) -> list[str]:
    """Returns the process's installation prefixes, such as /usr. A virtual environment replaces all others."""
    programs = [process.program, process.absolute(process.words[0]), *scripts]
    found = {os.path.dirname(os.path.dirname(program)) for program in programs}
    found |= {process.environment.get("VIRTUAL_ENV", "/"), process.environment.get("HOME", "") + "/.local"}
    return sorted([each for each in found if process.path(f"{each}/pyvenv.cfg").exists()] or found)


def linked_projects(process: Process, installed: Sequence[str]) -> Iterator[str]:
    """Yields the projects that are installed in place, by `pip install -e` or as a workspace of npm."""
    for folder in installed:
        if folder.endswith("node_modules"):
            entries = (*process.glob(folder, "[!.@]*"), *process.glob(folder, "@*/*"))
            paths = [process.resolved(entry) for entry in entries if os.path.islink(process.root + entry)]
        else:
            texts = (process.read(file) for pattern in _EDITABLE for file in process.glob(folder, pattern))
            paths = [os.path.normpath("".join(path)) for text in texts for path in _PATH.findall(text)]
        yield from (path for path in paths if not _OF_PACKAGES.match(path))
