"""The engine of another host, as a process of the test."""

import itertools
import json
import subprocess
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from engine import ROOT, undo
from tests.support.harness.deadline import until

HERE = (sys.executable, "-m", "engine.undo.remote", "--state")


class FarEnd:
    """`python -m engine.undo.remote` on the other end of a pipe; `argv` says how it is started."""

    def __init__(self, state: Path, argv: Sequence[str] = HERE, **how: Any) -> None:
        self.state = state
        self._numbers = itertools.count()
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self._start = partial(subprocess.Popen, [*argv, str(state)], cwd=ROOT, **pipes, **how)
        self.process = self._start()

    def restore(self) -> None:
        """For the next test: starts the engine again if it was killed, and rolls back the faults that are left."""
        if self.process.poll() is not None:
            self.close()
            self.process = self._start()
        for record in undo.records(self.state):
            self.ask("heal", id=record.id)
        until(lambda: undo.records(self.state) == [])

    def ask(self, do: str, **more: Any) -> dict[str, Any]:
        n = next(self._numbers)
        assert self.process.stdin
        assert self.process.stdout
        print(json.dumps({"n": n, "do": do, **more}), file=self.process.stdin, flush=True)
        answered: dict[str, Any] = json.loads(self.process.stdout.readline())
        assert answered.pop("n") == n
        return answered

    def prepare(self, id: str, fault: str, node: dict[str, Any], seconds: float = 60, **params: Any) -> Any:
        record = {"id": id, "run": "r", "step": "f0", "fault": fault, "params": params, "seconds": seconds}
        return self.ask("prepare", record=record, node={"kind": "", **node})

    def close(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        self.process.wait(30)
