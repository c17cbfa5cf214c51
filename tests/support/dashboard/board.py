"""A complete board, started with its command on a free port and with its own state directory."""

import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any

import httpx

from chaosboard import ports, processes
from engine import ROOT
from engine.inspection.sources.processes import PORTS
from tests.support.harness.deadline import DEADLINE, until

SUPERVISOR = "chaosboard.supervisor"


class Command:
    """`python -m chaosboard.supervisor` with what it has printed so far."""

    def __init__(
        self, state: Path, port: int, *more: str, root: Path = ROOT, module: str = SUPERVISOR
    ) -> None:
        environ = {k: v for k, v in os.environ.items() if not k.startswith(("DJANGO_", "CHAOSBOARD_"))}
        environ |= {"CHAOSBOARD_STATE": str(state), "REDIS_URL": "", PORTS: os.environ.get(PORTS, "")}
        self.output = state.with_name(f"{state.name}-{port}-{len(list(state.parent.iterdir()))}.txt")
        with self.output.open("wb") as output:
            self.process = subprocess.Popen(
                [sys.executable, "-m", module, "--port", str(port), *more],
                cwd=root,
                env=environ,
                stdout=output,
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )

    def printed(self) -> str:
        return self.output.read_text()

    def wait_for(self, words: str, timeout: float = 240) -> None:
        until(lambda: words in self.printed() or self.process.poll() is not None, timeout)
        assert words in self.printed(), self.printed()

    def end(self) -> str:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(DEADLINE)
        return self.printed()


def clear(state: Path) -> None:
    """Ends all processes of a board, also after a failed test."""
    supervisor = state / "supervisor.pid"
    with suppress(FileNotFoundError, ProcessLookupError):
        os.kill(int(supervisor.read_text()), signal.SIGKILL)
    processes.stop(processes.find_processes(state))


@cache
def tables() -> Path:
    """An SQLite database with empty tables, made once for all tests."""
    migrations = [ROOT / "requirements.txt", *sorted(ROOT.glob("apps/*/migrations/0*.py"))]
    known = "".join(f"{path.relative_to(ROOT)} {path.stat().st_mtime_ns}" for path in migrations)
    known += str(Path.home())  # one user cannot read the file of another
    file = Path(tempfile.gettempdir(), f"chaosboard-tables-{sha256(known.encode()).hexdigest()[:16]}.sqlite3")
    with file.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # one worker makes it, and the others wait
        if file.exists():
            return file
        with tempfile.TemporaryDirectory(prefix="chaosboard-tables-") as state:
            environ = {
                k: v for k, v in os.environ.items() if k not in ("DATABASE_URL", "DJANGO_SETTINGS_MODULE")
            }
            command = [sys.executable, "manage.py", "migrate", "--skip-checks", "--verbosity=0"]
            subprocess.run(command, cwd=ROOT, env={**environ, "CHAOSBOARD_STATE": state}, check=True)
            os.replace(Path(state, "db.sqlite3"), file)
    return file


class Board:
    """A running board with a client that is signed in as administrator."""

    def __init__(self, state: Path, *more: str, root: Path = ROOT, module: str = SUPERVISOR) -> None:
        if not state.exists() and "DATABASE_URL" not in os.environ:
            state.mkdir(mode=0o700)
            shutil.copy(tables(), state / "db.sqlite3")
        self.state = state
        self.port = ports.choose(1)[0]
        self.command = Command(state, self.port, *more, root=root, module=module)
        self.command.wait_for("Press Ctrl-C to roll back all faults and stop")
        match = re.search(r"Sign in: admin / (\S+)", self.command.printed())
        assert match, self.command.printed()
        self.url = f"http://127.0.0.1:{self.port}"
        self.password = match[1]
        self.client = httpx.Client(
            base_url=self.url, trust_env=False, verify=False, timeout=DEADLINE, follow_redirects=True
        )
        self.client.get("/login/")
        self.post("/login/", {"username": "admin", "password": self.password})

    def post(self, path: str, data: dict[str, Any]) -> httpx.Response:
        """Posts a form like a browser."""
        token = {"csrfmiddlewaretoken": self.client.cookies["chaosboard_csrf"]}
        return self.client.post(path, data={**token, **data}, headers={"Referer": self.url})

    def api(self, method: str, path: str, data: Any = None) -> Any:
        headers = {"X-CSRFToken": self.client.cookies["chaosboard_csrf"], "Referer": self.url}
        answer = self.client.request(method, f"/api/v1/{path}", json=data, headers=headers)
        assert answer.is_success, f"{path}: {answer.status_code} {answer.text}"
        return answer.json()

    def workers(self) -> list[Any]:
        return [p for p in processes.find_processes(self.state) if processes.part(p) == "worker-runs"]
