"""Has Node.js, Ruby and Python load a file from `_preloads`, which tells a run where their calls wait.

For Python, it also adds the CA of `--trust`.
Node.js and Ruby refuse to start if they can't read a preload. So it must lie where every later process of the command can.
"""

import os
import re
import shutil
import stat
import tempfile
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

from engine.host.code import waits
from engine.proxy.exec import _folders

SWITCH = "CHAOSBOARD_PRELOAD"
HELP = f"Node.js, Ruby and asyncio programs also report where their calls wait, unless {SWITCH}=0 is set."
INSTALLED = Path(__file__).resolve().with_name("_preloads")
COPIES = Path("/run")  # for root, whose command may change its user. No cleaner removes files here
_OURS = r"[^\s:]*/(?:proxy/exec/_preloads|chaosboard-preloads-\w+)"
_VARIABLES = {  # what each gets, what separates its parts, and the pattern of what an outer `exec` has added
    b"NODE_OPTIONS": ("--require {}/waits.cjs", " ", rf"--require {_OURS}/waits\.cjs ?"),
    b"RUBYOPT": ("-r{}/waits.rb", " ", rf"-r{_OURS}/waits\.rb ?"),
    b"PYTHONPATH": ("{}", ":", rf"{_OURS}(?::|$)"),
}
_SANDBOXED_NODE = re.compile(r"--(experimental-)?(permission|policy)\b")  # it would refuse the file
_WITHOUT_PYTHONPATH = re.compile(
    r"python[\d.]*( -\w+)*? -[A-Za-z]*[EIS]|\bPYTHONPATH=(?!\S*\$\{?PYTHONPATH)|\benv -i "
)


def begin(command: Sequence[str], environ: dict[bytes, bytes]) -> Path | None:
    """Adds the preloads' variables to `environ`, and returns the folder in which runs ask for stacks, or None. It never
    keeps the command from starting.
    """
    with suppress(OSError):
        if environ.get(SWITCH.encode()) != b"0" and (preloads := _readable_preloads()):
            folder = _folders.create(waits.PREFIX, waits.ANSWERS)
            (folder / waits.ANSWERS).mkdir()
            (folder / waits.ANSWERS).chmod(0o1733)
            environ[waits.VARIABLE.encode()] = os.fsencode(folder)
            for name, (added, separator, earlier) in _VARIABLES.items():
                given = re.sub(earlier, "", os.fsdecode(environ.get(name, b"")))
                if name != b"NODE_OPTIONS" or not _SANDBOXED_NODE.search(" ".join([given, *command])):
                    environ[name] = os.fsencode(separator.join(filter(None, [added.format(preloads), given])))
            return folder
    return None


def reaches_python(environ: Mapping[str, str], script: str) -> bool:
    """Returns whether Python will load the preload, as far as `script` shows: the command with the text of its start
    scripts.
    """
    return bool(re.match(_OURS, environ.get("PYTHONPATH", ""))) and not _WITHOUT_PYTHONPATH.search(script)


def _readable_preloads() -> Path | None:
    """Returns a folder of the preloads that the command can read, or None. Root may get a copy in /run, since its command
    may change user.
    """
    files = sorted(path for path in INSTALLED.iterdir() if path.is_file())
    is_public = all(path.stat().st_mode & stat.S_IXOTH for path in files[0].parents) and all(
        path.stat().st_mode & stat.S_IROTH for path in (INSTALLED, *files)
    )
    if re.fullmatch(r"[\w/.@+-]+", str(INSTALLED)) and (is_public or os.geteuid()):  # RUBYOPT has no quotes
        return INSTALLED
    if os.geteuid():
        return None
    copy = COPIES / f"chaosboard-preloads-{zlib.crc32(b''.join(map(Path.read_bytes, files))):08x}"
    if not copy.is_dir():
        # Another `exec` may be faster.
        with tempfile.TemporaryDirectory(dir=COPIES) as parent, suppress(OSError):
            (new := Path(parent, "new")).mkdir()
            for file in files:
                shutil.copyfile(file, new / file.name).chmod(0o644)
            new.chmod(0o755)
            new.rename(copy)
    return copy if copy.is_dir() and copy.lstat().st_uid == 0 else None
