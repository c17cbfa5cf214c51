"""The prober and the load generator as the runner starts them: children directed by their standard input."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from engine import ROOT

STOP_TIMEOUT = 40.0  # seconds


class Child:
    def __init__(self, module: str, spec: dict[str, Any]) -> None:
        self.process = subprocess.Popen(
            [sys.executable, "-m", module],
            cwd=ROOT,
            text=True,
            env=dict(os.environ),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )
        self.say(json.dumps(spec))

    def say(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()

    def hear(self) -> str:
        assert self.process.stdout
        return self.process.stdout.readline().strip()

    def stop(self) -> None:
        self.say("stop")
        assert self.hear() == "done"
        assert self.process.wait(STOP_TIMEOUT) == 0

    def abandon(self) -> int:
        """As if its parent had died; gives its exit status."""
        assert self.process.stdin
        self.process.stdin.close()
        return self.process.wait(STOP_TIMEOUT)

    def end(self) -> None:
        self.process.kill()
        self.process.wait()
        for pipe in (self.process.stdin, self.process.stdout, self.process.stderr):
            with suppress(BrokenPipeError):
                pipe.close()  # type: ignore[union-attr]  # all three are pipes

    def errors(self) -> str:
        assert self.process.stderr
        return self.process.stderr.read()


@contextmanager
def child(module: str, spec: dict[str, Any]) -> Iterator[Child]:
    """A child that is ready; it is killed at the end."""
    process = Child(module, spec)
    try:
        said = process.hear()
        assert said == "ready", f"{said!r} {process.errors()}"
        yield process
    finally:
        process.end()


def target(kind: str, *addresses: str, **node: Any) -> dict[str, Any]:
    nodes = [{"name": f"n{i}", "address": address, **node} for i, address in enumerate(addresses, 1)]
    return {"name": "it", "kind": kind, "nodes": nodes}
