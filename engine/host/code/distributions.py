"""An application that pip has installed may consist of many top-level packages, while its command names only one."""

import re
from collections.abc import Iterator
from contextlib import suppress

from engine.formats.stack_traces import known
from engine.host.code import installations, own_code
from engine.host.code.own_code import UNREADABLE, Process

MAX_RECORD = 2**22  # characters of a distribution's list of files
_TOP_LEVEL = re.compile(r"^(\w+)(?:/[^,\n]*)?\.py,", re.MULTILINE)


def own_packages(pid: int) -> list[str]:
    """Returns the packages that the process was started with, and the others of their distributions."""
    started = own_code.packages(pid)
    found = set(started)
    if own_code.runtime(pid) == "python":
        with suppress(*UNREADABLE):
            process = Process(pid)
            for folder in installations.find_package_folders(process, [process.absolute(process.script)]):
                for package in started:
                    found |= _installed_with(package, process, folder)
    return sorted(found)


def _installed_with(package: str, process: Process, folder: str) -> set[str]:
    """Returns the top-level packages of the distribution that has `package`, unless it is a known library."""
    is_installed = any(process.path(f"{folder}/{package}{suffix}").exists() for suffix in ("", ".py"))
    if not is_installed or known.PYTHON.has(package):
        return set()
    return next((names for names in _distributions(process, folder, package) if package in names), set())


def _distributions(process: Process, folder: str, likely: str) -> Iterator[set[str]]:
    """Yields the top-level packages of each distribution in `folder`. Only setuptools writes top_level.txt, and Debian
    removes RECORD.
    """
    for info in sorted(process.glob(folder, "*.*-info"), key=lambda path: f"/{likely}-" not in path.lower()):
        names = process.read(f"{info}/top_level.txt").split()
        names = names or _TOP_LEVEL.findall(process.read(f"{info}/RECORD", MAX_RECORD))
        yield set(filter(str.isidentifier, names))
