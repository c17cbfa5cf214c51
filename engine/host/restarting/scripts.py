"""Whether a shell may start a process again, read from its script and from what it is doing."""

import contextlib
import re
from pathlib import Path

import psutil

from engine.errors import Unreachable
from engine.host import processes

SHELL = re.compile(r"(ba|da|a|z|k)?sh")
MAX_LENGTH = 1 << 20  # characters of a script that are read
_COMMENT = re.compile(r"^\s*#.*", re.MULTILINE)
_MERE_WAIT = re.compile(r"\b(while|until|for)\b[^\n;]*[;\n]\s*do\s+(sleep [\d.]+|:|true)\s*[;\n]\s*done\b")
_MAY_REPEAT = re.compile(r"\b(while|until|for|source|eval)\b|\(\)|\$0|CHLD|(^|[;&|])\s*\.\s", re.MULTILINE)
_ENDLESS_LOOP = re.compile(r"\bwhile (true|:)\s*[;\n]\s*do\b(?:(?!\bdone\b).)*\bdone\W*\Z", re.DOTALL)
_MAY_LEAVE = re.compile(r"\b(break|exit|return|trap|errexit)\b|(?<!\S)-\w*e\w*\b|(?<![&>])&(?![&>])")


def repeats_forever(pid: int) -> bool:
    """Returns whether the shell's script ends in an endless loop, and starts nothing in the background."""
    script = _COMMENT.sub("", _read_shell_script(pid))
    return bool(_ENDLESS_LOOP.search(_MERE_WAIT.sub("", script))) and not _MAY_LEAVE.search(script)


def has_moved_on(pid: int, since: int) -> bool:
    """Returns whether a shell won't restart a process that has ended.

    That is so if its script has no loop, and it is still busy with a command from before `since` (ticks): the process
    then ran in the background.
    """
    with contextlib.suppress(Unreachable):
        children = [processes.identity(child) for child in processes.children(pid)]
        living = [child for child in children if processes.status(child) != "gone"]
        if living and all(child["started"] < since for child in children):
            script = _read_shell_script(pid)
            return bool(script) and not _MAY_REPEAT.search(_MERE_WAIT.sub("", _COMMENT.sub("", script)))
    return False


def _read_shell_script(pid: int) -> str:
    """The commands of a shell; "" for another program, and where they can't be read."""
    with contextlib.suppress(OSError, psutil.Error):
        process = psutil.Process(pid)
        program, *words = process.cmdline() or [""]
        if not SHELL.fullmatch(Path(program).name):
            return ""
        if any(re.fullmatch(r"-[a-z]*c[a-z]*", word) for word in words):
            return "\n".join(words)
        names = {Path(word).name for word in words}
        for file in process.open_files():  # a shell keeps its script open, wherever it has gone since
            if Path(file.path).name in names and file.mode == "r":
                with open(file.path, errors="replace") as script:
                    return script.read(MAX_LENGTH)
    return ""
