"""One history is judged: by a process of its own, so that what it takes in time and memory ends with it."""

import json
import re
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

from apps.histories.models import History
from engine.formats.json_object import Json
from engine.history.nemesis import windows
from engine.host.actor import prefer_for_oom_kill
from engine.state import write as write_json

ROOT = Path(__file__).resolve().parents[2]
BAD_INPUT = 3
READ_SPEED = 1_000_000  # bytes a second, at least; the time to read comes on top of the limit
OVERHEAD = 20.0  # seconds before and after the checker runs
MAX_FINDINGS = 200  # that are kept in the table; the file has all
ERROR_START = re.compile(r"^error: (--[\w.-]+: )?")  # with the option of the command, which no page has
Heard = Callable[[str], bool]


class Unreadable(Exception):
    """The history is not one, in words that name the line."""


def judge(history: History, heard: Heard) -> Json:
    """What `engine check --json --story` says; raises Unreadable. `heard` is told what is being done.

    It is called at least once a second, and False from it ends the judging.
    """
    history.directory.mkdir(parents=True, exist_ok=True)
    out = history.directory / "result.json"
    allowed = history.limit + history.size / READ_SPEED + OVERHEAD
    with out.open("wb") as stdout:
        child = subprocess.Popen(
            _command(history),
            cwd=ROOT,
            stdin=subprocess.DEVNULL,
            stdout=stdout,
            stderr=subprocess.PIPE,
            text=True,
        )
        prefer_for_oom_kill(child.pid)  # a small archive can hold a huge history
        words = _listen(child)
        try:
            ended = _follow(child, words, heard, time.monotonic() + allowed)
        finally:
            child.kill()
            child.wait()
    if child.returncode == BAD_INPUT:
        errors = [ERROR_START.sub("", line) for line in words if ERROR_START.match(line)]
        raise Unreadable("\n".join(errors) or "it could not be read")
    return _answer(history, out, ended, child.returncode, words, allowed)


def _command(history: History) -> list[str]:
    given = [sys.executable, "-m", "engine", "check", str(history.file), "--spec", history.spec or "auto"]
    given += ["--checker", history.checker] if history.checker else []
    given += ["--level", history.level] if history.level else []
    given += [f"--initial={history.initial}"] if history.initial else []
    return [*given, "--timeout", str(history.limit), "--json", "--story", "--progress"]


def _listen(child: "subprocess.Popen[str]") -> list[str]:
    """The lines that it says, as they come."""
    words: list[str] = []
    assert child.stderr
    threading.Thread(target=lambda: words.extend(iter(child.stderr.readline, "")), daemon=True).start()  # type: ignore[union-attr]  # it was asked for a pipe
    return words


def _follow(child: "subprocess.Popen[str]", words: list[str], heard: Heard, deadline: float) -> bool:
    """Whether it came to its end by itself."""
    while True:
        progress = next(
            (line.strip() for line in reversed(words) if not line.startswith("error: ")), "starting"
        )
        wanted = heard(progress)
        try:
            child.wait(min(max(deadline - time.monotonic(), 0.0), 1.0))
        except subprocess.TimeoutExpired:
            if wanted and time.monotonic() < deadline:
                continue
            return False
        return True


def _answer(history: History, out: Path, ended: bool, status: int, words: list[str], allowed: float) -> Json:
    if not ended:
        return _undecided(history, f"not decided within {allowed:.0f} s; a longer limit may decide it")
    try:
        answer = json.loads(out.read_bytes())
    except ValueError:
        why = (
            "possibly because it ran out of memory"
            if status < 0
            else f"saying: {words[-1].strip() if words else 'nothing'}"
        )
        return _undecided(history, f"the analysis ended with {status} before a verdict, {why}")
    kept = {**answer, "findings": answer["findings"][:MAX_FINDINGS], "found": len(answer["findings"])}
    return kept | {"windows": windows(history.file), "zero": answer.get("zero", 0)}


def _undecided(history: History, headline: str) -> Json:
    answer = {
        "verdict": "unknown",
        "spec": history.spec,
        "headline": headline,
        "findings": [],
        "stories": [],
        "found": 0,
        "windows": [],
        "zero": 0,
        "operations": None,
        "duration": None,
        "seconds": None,
    }
    write_json(history.directory / "result.json", answer)
    return answer
