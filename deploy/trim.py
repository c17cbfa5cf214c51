"""Makes the small image small. `trim.py FOLDER` removes what it goes without from the packages installed under FOLDER.

`trim.py` alone then compiles only the modules that chaosboard loads, and fails if one that it needs was removed.
"""

import compileall
import importlib
import os
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import distributions
from pathlib import Path

BROWSER_DRIVER = ("playwright", "greenlet")
PDF = ("weasyprint", "cssselect2", "fonttools", "pillow", "pydyf", "pyphen", "tinyhtml5", "zopfli")
SCIPY = (
    "cluster datasets fft fftpack integrate interpolate io ndimage odr optimize signal spatial special stats"
)
UNUSED = (
    *(f"scipy/{name}" for name in SCIPY.split()),  # the checkers need only sparse graphs
    *(f"pyarrow/{name}" for name in ("*flight*", "*s3*", "include", "libarrow_python.so", "*.so.*.*")),
    *(f"{name}/**/tests" for name in ("numpy", "scipy", "pyarrow")),
    *(f"**/*.{ending}" for ending in ("a", "c", "cc", "cpp", "h", "pxd", "pxi", "pyi", "pyx")),
    "kubernetes/aio",
    "django/contrib/gis",
    "**/LC_MESSAGES",  # the pages are in English only
    "**/__pycache__",
)
WITH_SYMBOLS = ("aiohttp", "aiokafka", "asyncmy", "cryptography", "httptools", "selectolax", "uvloop", "yaml")
GENERATED = "kubernetes/client"  # kept as bytecode alone: nobody reads it, and it is slow to compile
LOADED = (
    "aiokafka aiormq apprise asyncmy asyncssh celery.apps.worker celery.apps.beat chaosboard.asgi chaosboard.urls "
    "chaosboard.supervisor.celery_parts "
    "docker engine.run.runner grpc kombu.transport.redis kubernetes psycopg pyarrow.compute pyarrow.csv pyarrow.json "
    "pymongo pyroute2 redis.asyncio scipy.sparse.csgraph uvicorn uvloop"
)


def trim(folder: Path) -> None:
    [site] = folder.glob("**/site-packages")
    for package in list(distributions(path=[str(site)])):
        if package.name.lower() in (*BROWSER_DRIVER, *PDF):
            for top in {file.parts[0] for file in package.files or ()} - {"..", "__pycache__"}:
                remove(site / top)
    for path in [path for pattern in UNUSED for path in site.glob(pattern)]:
        remove(path)
    libraries = [path for name in WITH_SYMBOLS for path in site.glob(f"{name}/**/*.so")]
    subprocess.run(["strip", "--strip-unneeded", *libraries], check=True)
    compileall.compile_dir(site / GENERATED, quiet=1, legacy=True)
    for path in list((site / GENERATED).glob("**/*.py")):
        path.unlink()


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def load() -> None:
    """Python saves the bytecode of what it imports. The user of the image may not write that."""
    sys.path.insert(0, str(Path(__file__).parents[1]))
    with tempfile.TemporaryDirectory() as state:  # the settings create keys, which no image may hold
        os.environ |= {"CHAOSBOARD_STATE": state, "DJANGO_SETTINGS_MODULE": "chaosboard.settings"}
        importlib.import_module("django").setup()
        for name in LOADED.split():
            importlib.import_module(name)


if __name__ == "__main__":
    if sys.argv[1:]:
        trim(Path(sys.argv[1]))
    else:
        load()
