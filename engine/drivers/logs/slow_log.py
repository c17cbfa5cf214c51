"""The slow logs of PHP-FPM. Its master opens one only to write a stack, so their paths come from its configuration."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

import psutil

from engine import credentials
from engine.host.storage import mounts

MAX_FILES, MAX_READ = 100, 2**18  # of one `include`; characters of one file
_OF_THE_READER = ("/dev/", "/proc/")  # /dev/stderr would be that of chaosboard
_TITLE = re.compile(r"php-fpm[\d.]*: master process \((.+)\)")
_SETTING = re.compile(
    r"^\s*(?:\[(.+?)\]|(include|slowlog|prefix)\s*=\s*[\"']?([^\"';\n]*[^\"';\s]))", re.MULTILINE
)


def find_slow_logs(pid: int) -> list[tuple[str, str]]:
    """Returns (path, link) of each slow log of a PHP-FPM master, but never another user's file."""
    found, root = [], f"/proc/{pid}/root"
    with suppress(psutil.Error, OSError, ValueError):
        process = psutil.Process(pid)
        title = _TITLE.match(" ".join(process.cmdline()))
        for name in _configured_paths(root, os.path.join(process.cwd(), title[1])) if title else ():
            path = mounts.resolve_in_root(root, name)
            with suppress(OSError):
                if os.lstat(
                    root + path
                ).st_uid == process.uids().effective and not credentials.may_hold_own_secret(Path(path)):
                    found.append((path, root + path))
    return found


def _configured_paths(root: str, main: str) -> Iterator[str]:
    """Yields the `slowlog` paths in PHP-FPM's configuration. Relative ones start at the pool's prefix."""
    usual = prefix = os.path.dirname(os.path.dirname(main))
    pool, settings = "", _settings(root, main)
    for pattern in [value for _, key, value in settings if key == "include"]:
        folder, name = os.path.split(os.path.join(usual, pattern))
        for file in islice(Path(root + mounts.resolve_in_root(root, folder)).glob(name), MAX_FILES):
            settings += _settings(root, f"{folder}/{file.name}")
    for section, key, value in settings:
        if section:
            pool, prefix = section, usual
        elif key == "prefix":
            prefix = value
        elif key == "slowlog" and not value.startswith(_OF_THE_READER):
            yield os.path.join(prefix, value).replace("$pool", pool)


def _settings(root: str, name: str) -> list[tuple[str, str, str]]:
    if not (path := Path(root + mounts.resolve_in_root(root, name))).is_file():
        return []
    with path.open(encoding="utf-8-sig", errors="replace") as file:
        return _SETTING.findall(file.read(MAX_READ))
