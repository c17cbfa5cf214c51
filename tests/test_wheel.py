"""The wheel, without extras, as a user without root has it."""

import re
import signal
import socket
import subprocess
import tempfile
import zipfile
from collections.abc import Iterator
from pathlib import Path

import httpx
import psutil
import pytest

from chaosboard import ports
from engine import ROOT, VERSION, undo
from engine.host.processes import holder
from tests.support.dashboard.board import clear
from tests.support.harness.deadline import until
from tests.support.harness.unprivileged_user import another_user
from tests.support.hosts.installed import Installed

pytestmark = pytest.mark.systems

SHIPPED = ("apps", "chaosboard", "engine", "templates", "static", "examples")
KILL = (ROOT / "examples" / "kill.yaml").read_text()
LIMITS = {
    "every: 100ms": "every: 200ms\n    timeout: 6s",
    ', p99: "<= 500ms"': "",
    "timeout: 20s": "timeout: 90s",
    'recover_within: 5s, availability: ">= 50%"': "recover_within: 90s",
}


@pytest.fixture(scope="module")
def installed() -> Iterator[Installed]:
    with tempfile.TemporaryDirectory(prefix="wheel-") as folder:  # other users can't reach tmp_path
        Path(folder).chmod(0o755)
        made = Installed(Path(folder))
        yield made
        clear(made.state)
        assert not made.written_beside_the_code()


def patient(text: str) -> str:
    """The example with limits that a busy machine keeps too."""
    for shipped, own in LIMITS.items():
        assert shipped in text
        text = text.replace(shipped, own)
    return text


def answers(port: int) -> bool:
    with socket.socket() as client:
        return client.connect_ex(("127.0.0.1", port)) == 0


def test_the_wheel_has_all_files_and_no_common_name_at_its_top(installed: Installed) -> None:
    names = zipfile.ZipFile(installed.wheel).namelist()
    tops = {name.partition("/")[0] for name in names}
    assert tops == {
        "apps",
        "chaosboard",
        "engine",
        "chaosboard_launcher.py",
        f"chaosboard-{VERSION}.dist-info",
    }
    paths = (path for folder in SHIPPED for path in (ROOT / folder).rglob("*") if path.is_file())
    files = {str(path.relative_to(ROOT)) for path in paths if "__pycache__" not in path.parts}
    lacking = files - {name.removeprefix("chaosboard/files/") for name in names}
    assert lacking == {"static/vendor/fetch.sh"}
    for absent in ("sphinx", "kubernetes", "grpc", "asyncmy"):
        assert not list(installed.venv.glob(f"lib/*/site-packages/{absent}"))


def test_the_demo_reaches_its_verdicts_and_the_command_shares_its_state(
    installed: Installed, tmp_path: Path
) -> None:
    port, other = ports.choose(2)
    output = tmp_path / "demo.txt"
    demo = installed.start("demo", "--port", str(port), output=output)

    def wait_for(words: str) -> None:
        until(lambda: words in output.read_text() or demo.poll() is not None, 400)
        assert words in output.read_text(), output.read_text()

    try:
        wait_for("demo: running")
        with httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, timeout=60) as client:
            sheet = re.search(r'rel="stylesheet" href="(.*?)"', client.get("/login/").text)
            assert sheet
            assert client.get(sheet[1]).content == (ROOT / sheet[1].lstrip("/")).read_bytes()
            assert "Read the report" in client.get("/docs/new-experiment/").text
            assert client.get("/docs/_images/run.png").content.startswith(b"\x89PNG")

        # The demo mostly waits, so the engine's commands run meanwhile.
        assert installed.run("--version") == f"chaosboard {VERSION}\n"
        assert {"up", "demo", "manage", "run", "heal"} <= set(installed.run("--help").split())
        assert "kubernetes" in installed.run("list")
        assert "kill one" in installed.run("run", "examples/kill.yaml", "--dry-run")  # the wheel's own copy
        (installed.project / "grpc.yaml").write_text(KILL.replace("http: {path: /}", "grpc: {}"))
        assert f"{installed.venv}/bin/python" in installed.run("run", "grpc.yaml", status=3)
        (installed.project / "examples").mkdir()
        (installed.project / "examples" / "kill.yaml").write_text(patient(KILL).replace("8081", str(other)))
        assert "PASSED" in installed.run("run", "examples/kill.yaml")

        wait_for("shop demo: running its tests")
        wait_for("the setting is restored")
        verdicts = re.findall(
            r"^(\w+) demo: [A-Z]+ \(\w+\): (?!Run error).*/report/$", output.read_text(), re.M
        )
        assert sorted(verdicts) == ["etcd", "valkey", "valkey"], output.read_text()
        assert "valkey demo: FAILED" in output.read_text().partition("down-after-milliseconds")[2]
        assert "Resume with: chaosboard resume" in installed.run("halt", "--reason", "a test")
        wait_for("Demo finished")  # the halt has stopped the assessment
        asked = "from apps.runs.services import halted; print(halted())"
        assert "a test" in installed.run("manage", "shell", "-c", asked)
        installed.run("resume")
    finally:
        demo.send_signal(signal.SIGINT)
        status = demo.wait(120)
    assert status == 0, output.read_text()
    assert (installed.state / "db.sqlite3").exists()


def test_a_killed_run_is_rolled_back_with_paths_relative_to_the_project(
    installed: Installed, tmp_path: Path
) -> None:
    (port,) = ports.choose(1)
    pid_file, output = installed.project / "web.pid", tmp_path / "run.txt"
    command = [installed.venv / "bin" / "python", "-m", "http.server", str(port), "-b", "127.0.0.1"]
    environ = {"LANG": "C.UTF-8"}
    server = subprocess.Popen([*another_user(), *command], cwd="/", env=environ, stderr=subprocess.DEVNULL)
    try:
        until(lambda: answers(port))
        environ = psutil.Process(server.pid).environ()
        pid_file.write_text(f"{server.pid}\n")
        pid_file.chmod(0o666)
        (installed.project / "token").write_text("secret")
        text = re.sub(r"command: \[.*\]", "pid_file: web.pid", patient(KILL)).replace("8081", str(port))
        text = text.replace("kind: http", "kind: http\n    connection: {token: 'file:token'}")
        text = text.replace("baseline: 3s", "baseline: 1s").replace("for: 2s", "for: 10m")
        (installed.project / "long.yaml").write_text(text)
        run = installed.start("run", "long.yaml", output=output)
        until(lambda: server.poll() is not None or run.poll() is not None)
        run.kill()
        assert run.wait() == -signal.SIGKILL, output.read_text()

        until(lambda: not undo.records(installed.state))  # before that, the warden would restart it once more
        until(lambda: answers(port))
        assert psutil.Process(int(pid_file.read_text())).environ() == environ
    finally:
        server.kill()
        if restarted := holder(port):
            psutil.Process(restarted).kill()
