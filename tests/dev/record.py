"""python -m tests.dev.record: assesses the shop of the tutorial, and packs the runs into assessment.tar.xz."""

import io
import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path

from chaosboard import ports, processes
from engine import ROOT

ONLY = ["calls", "slow", "errors", "down", "node-killed"]
PORTS = ("8091", "8092", "8093")


def assess(folder):
    """Returns the state directory."""
    free = dict(zip(PORTS, ports.choose(len(PORTS)), strict=True))
    for file in (ROOT / "examples" / "tutorial").glob("*.*"):
        text = re.sub("|".join(PORTS), lambda port: str(free[port[0]]), file.read_text())
        (folder / file.name).write_text(text)
    state = folder / "state"
    command = [sys.executable, "-m", "engine", "assess", "shop.yaml", *(f"--only={name}" for name in ONLY)]
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    environ = {**os.environ, "PATH": path, "PYTHONPATH": str(ROOT), "CHAOSBOARD_STATE": str(state)}
    subprocess.run(command, cwd=folder, env=environ)
    processes.stop(processes.find_processes(state))
    return state


def contents(state):
    (stored,) = (state / "assessments").iterdir()
    tries = [json.loads(path.read_text()) for path in sorted(stored.glob("try-*.json"), key=os.path.getmtime)]
    steps = {one["run"]: one["step"] for one in tries}
    plan = json.loads((stored / "plan.json").read_text())
    yield "assessment.json", json.dumps({"only": ONLY, "plan": plan, "steps": steps}).encode()
    for run in steps:
        for file in sorted((state / "runs" / run).iterdir()):
            if file.name != "result.json":
                yield f"{run}/{file.name}", file.read_bytes()


def main():
    with tempfile.TemporaryDirectory() as folder:
        files = dict(contents(assess(Path(folder))))
    with tarfile.open(Path(__file__).with_name("assessment.tar.xz"), "w:xz") as archive:
        for name, content in files.items():
            for path, neutral in {
                folder: "/srv/shop",
                str(ROOT): "/srv/chaosboard",
                sys.base_prefix: "/usr",
            }.items():
                content = content.replace(path.encode(), neutral.encode())
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))


if __name__ == "__main__":
    main()
