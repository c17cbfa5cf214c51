"""A client that calls each URL of its input and prints the status: alone, and under `exec --trust` with a fault."""

import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from engine import ROOT
from engine.target import Node, Target
from tests.support.faults.injections import injected

ERROR = "error"
CURL = ["sh", "-c", 'while read url; do curl -s -o /dev/null -w "%{http_code}\\n" "$@" $url; done', "curl"]


class Outcomes(NamedTuple):
    before: list[str]  # of the URLs, without a fault
    named: str  # of the named host, during the fault
    during: list[str]  # of the URLs that are not the named host's
    warnings: list[str]


def plain_environ() -> dict[str, str]:
    """Without the roots and proxies that this machine may set."""
    kept = {name: value for name, value in os.environ.items() if name in ("PATH", "HOME", "LANG", "TMPDIR")}
    return {**kept, "PYTHONPATH": str(ROOT), "AWS_EC2_METADATA_DISABLED": "true"}


def alone(command: Sequence[str], environ: Mapping[str, str], folder: Path, urls: Sequence[str]) -> list[str]:
    lines = "".join(f"{url}\n" for url in urls)
    done = subprocess.run(command, input=lines, env=environ, cwd=folder, capture_output=True, text=True)
    return list(map(_status, done.stdout.splitlines()))


def trusting(
    command: Sequence[str],
    environ: Mapping[str, str],
    folder: Path,
    urls: Sequence[str],
    named: str,
    state: Path,
) -> Outcomes:
    """The fault answers each call to the URL `named` with 429."""
    to = named.split("/")[2]
    wrapped = [sys.executable, "-m", "engine", "exec", "--trust", to, "--", *command]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True, "bufsize": 1}
    with (
        tempfile.TemporaryFile("w+") as errors,
        subprocess.Popen(wrapped, env=environ, cwd=folder, stderr=errors, **pipes) as process,
    ):

        def call(url: str) -> str:
            print(url, file=process.stdin)
            return _status(process.stdout.readline())

        before = list(map(call, urls))
        target = Target("api", (Node("api1", "", control="process", control_params={"pid": process.pid}),))
        fault = injected(state, target, "api1", "http-abort", to=to, status=429)
        try:
            during = [call(url) for url in urls if url != named]
            outcome = call(named)
        finally:
            fault.roll_back()
        errors.seek(0)
        return Outcomes(
            before, outcome, during, re.findall(r"^warning: --trust: (.*)", errors.read(), re.MULTILINE)
        )


def _status(line: str) -> str:
    return line[:3] if re.match(r"[1-5]\d\d\b", line) else ERROR
