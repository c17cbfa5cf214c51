"""Times `make demo` and `make up` in new clones, from the command until a signed-in user has the Overview."""

import os
import re
import signal
import subprocess
import tempfile
import time
from pathlib import Path
from statistics import median

import httpx

from chaosboard import ports
from engine import ROOT
from tests.support.dashboard.board import clear
from tests.support.harness.deadline import until

BOUND = 1.2
TIMEOUT = 900  # seconds
SETTINGS = ("CHAOSBOARD_STATE", "DATABASE_URL", "REDIS_URL")  # a new user has none of these


def compare(rounds: int) -> int:
    """Alternates the order, so that a rising or falling load favors neither command."""
    times: dict[str, list[float]] = {"demo": [], "up": []}
    for number in range(rounds):
        for goal in sorted(times, reverse=bool(number % 2)):
            with tempfile.TemporaryDirectory(prefix="chaosboard-first-") as folder:
                times[goal].append(_measure(goal, Path(folder)))
            print(f"  make {goal}: {times[goal][-1]:.1f} s, load {os.getloadavg()[0]:.1f}", flush=True)
    demo, up = median(times["demo"]), median(times["up"])
    print(f"make demo: ours {demo:.1f} s, peer make up {up:.1f} s, ratio {demo / up:.2f}, bound {BOUND}")
    return int(demo > BOUND * up)


def _measure(goal: str, folder: Path) -> float:
    clone, output, port = folder / "clone", folder / "output", ports.choose(1)[0]
    folder.chmod(0o711)  # under root, PostgreSQL runs as another user
    subprocess.run(["git", "clone", "--quiet", ROOT, clone], check=True)
    environ = {name: value for name, value in os.environ.items() if name not in SETTINGS}
    environ["XDG_CACHE_HOME"] = str(folder / "cache")
    began = time.monotonic()
    with output.open("w") as file:
        command = ["make", goal, f"PORT={port}"]
        make = subprocess.Popen(
            command, cwd=clone, env=environ, stdout=file, stderr=file, start_new_session=True
        )
    try:
        until(lambda: "Press Ctrl-C" in output.read_text() or make.poll() is not None, TIMEOUT)
        password = re.search(r"Sign in: admin / (\S+)", output.read_text())
        assert password, output.read_text()
        _sign_in(port, password[1])
        return time.monotonic() - began
    finally:
        if make.poll() is None:
            os.killpg(make.pid, signal.SIGINT)
        make.wait(TIMEOUT)
        clear(clone / "var")


def _sign_in(port: int, password: str) -> None:
    with httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, timeout=TIMEOUT) as client:
        token = re.findall(r'name="csrfmiddlewaretoken" value="(\w+)"', client.get("/login/").text)[0]
        client.post("/login/", data={"username": "admin", "password": password, "csrfmiddlewaretoken": token})
        client.get("/").raise_for_status()
