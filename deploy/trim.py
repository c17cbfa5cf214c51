"""`python trim.py FOLDER` removes what the small image goes without from the packages installed under FOLDER."""

import shutil
import subprocess
import sys
from importlib.metadata import distributions
from pathlib import Path

BROWSER_DRIVER = ("playwright", "greenlet")
PDF = ("weasyprint", "cssselect2", "fonttools", "pillow", "pydyf", "pyphen", "tinyhtml5", "zopfli")
SCIPY = (
    "cluster datasets fft fftpack integrate interpolate io ndimage odr optimize signal spatial special stats"
)
UNUSED = (
    *(f"scipy/{name}" for name in SCIPY.split()),  # the checkers need only sparse graphs
    *(f"pyarrow/*{name}*" for name in ("flight", "substrait", "include")),
    *(f"{name}/**/tests" for name in ("numpy", "scipy", "pyarrow")),
    "kubernetes/aio",
    "kubernetes/**/test",
    "*/**/LC_MESSAGES",  # the pages are in English only
)
WITH_DEBUG_SYMBOLS = ("asyncmy", "uvloop", "selectolax", "httptools", "cryptography")


def main(folder: Path) -> None:
    [site] = folder.glob("**/site-packages")
    for package in list(distributions(path=[str(site)])):
        if package.name.lower() in (*BROWSER_DRIVER, *PDF):
            for top in {file.parts[0] for file in package.files or ()} - {"..", "__pycache__"}:
                remove(site / top)
    for path in [path for pattern in UNUSED for path in site.glob(pattern)]:
        remove(path)
    libraries = [path for name in WITH_DEBUG_SYMBOLS for path in site.glob(f"{name}/**/*.so")]
    subprocess.run(["strip", "--strip-debug", *libraries], check=True)


def remove(path: Path) -> None:
    if path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
