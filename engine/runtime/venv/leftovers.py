"""Removes what an installer that failed or was killed has half written into this environment."""

import csv
import shutil
import sysconfig
from os.path import normpath
from pathlib import Path


def entries() -> set[Path]:
    """Returns the top-level files and folders of this environment's package and script directories."""
    folders = {Path(sysconfig.get_path(name)) for name in ("purelib", "platlib", "scripts")}
    return {entry for folder in folders for entry in folder.iterdir()}


def remove_since(before: set[Path]) -> None:
    """Removes the entries that are not in `before`, except complete packages: a person may have installed one meanwhile."""
    new = entries() - before
    files = [file for info in new if info.suffix == ".dist-info" for file in _files_if_complete(info)]
    for entry in new - {path for file in files for path in (file, *file.parents)}:
        if entry.is_dir() and not entry.is_symlink():
            shutil.rmtree(entry, ignore_errors=True)
        else:
            entry.unlink(missing_ok=True)


def _files_if_complete(info: Path) -> list[Path]:
    """Returns the files of a package, or [] if one is missing. pip and uv write INSTALLER last."""
    try:
        rows = csv.reader((info / "RECORD").read_text("utf-8", "replace").splitlines())
    except OSError:
        return []
    files = [info / "INSTALLER", *(Path(normpath(info.parent / row[0])) for row in rows if row)]
    return files if all(file.exists() for file in files) else []
