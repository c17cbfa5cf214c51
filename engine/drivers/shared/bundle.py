"""What another host needs: this engine, its libraries for HTTP/2 and Docker, and psutil where that host has none."""

import gzip
import hashlib
import importlib
import io
import tarfile
from functools import cache
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

import engine

PURE_PYTHON = ("hpack", "hyperframe")  # the link proxy imports them
FOR_DOCKER = (
    "docker",
    "requests",
    "urllib3",
    "idna",
    "certifi",
    "charset_normalizer",
)  # these need no compiled part


@cache
def bundle(with_psutil: bool) -> tuple[str, bytes]:
    """Packs the engine for a remote host. Returns the name `engine-<digest>` and a reproducible tar.gz."""
    root = Path(engine.__file__).parent
    files = {f"engine/{path.relative_to(root)}": path for path in root.rglob("*.py")}
    for package in (*PURE_PYTHON, *FOR_DOCKER, *["psutil"] * with_psutil):
        files |= _package_files(package)
    tar = io.BytesIO()
    with tarfile.open(fileobj=tar, mode="w") as archive:
        for name, path in sorted(files.items()):
            content = path.read_bytes()
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    name = f"engine-{hashlib.sha256(tar.getvalue()).hexdigest()[:16]}"
    return name, gzip.compress(tar.getvalue(), mtime=0)


def is_psutil_portable(version: tuple[int, int], ours: tuple[int, int]) -> bool:
    """Returns whether this host's psutil also runs on Python `version`, given a similar machine."""
    bound = [p for p in _package_files("psutil") if p.endswith(".so") and ".abi3." not in p]
    return version == ours or not bound


def _package_files(package: str) -> dict[str, Path]:
    root = Path(importlib.import_module(package).__path__[0])
    suffixes = (".py", *EXTENSION_SUFFIXES) if package == "psutil" else (".py", ".pem")
    return {
        f"{package}/{path.relative_to(root)}": path
        for path in root.rglob("*")
        if path.is_file() and path.name.endswith(suffixes) and path.parent.name != "tests"
    }
