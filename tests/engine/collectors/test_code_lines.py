"""The lines of code that a logged traceback gets, and PHP-FPM's slow log."""

import json
import os
import shutil
import socket
import struct
import subprocess
import tempfile
from glob import glob
from pathlib import Path

import pytest

from engine.drivers.logs import slow_log
from engine.formats import stack_traces
from engine.host.code.sources import Sources
from tests.engine.collectors.test_logs import Start, append
from tests.engine.collectors.test_logs import log as log
from tests.engine.collectors.test_logs import start as start
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.runs.logs import collecting, service

SOURCE = "def price():\n    login('plum7tree')\n    api_key = 'fig4leaf9'\n    raise OSError\n"
KEY = "-----BEGIN PRIVATE KEY-----\n" + "cGx1bQ==\n" * 9 + "-----END PRIVATE KEY-----\n"


def blame(file: object, line: int) -> str:
    return f'Traceback (most recent call last):\n  File "{file}", line {line}, in price\nOSError'


def test_a_traceback_gets_its_masked_lines_also_after_the_exit(start: Start, log: Path) -> None:
    (log.parent / "prices.py").write_text(SOURCE)
    app = start()
    with collecting(app.service()) as collected:
        collected.inject()
        app.do("import prices; prices.login = len; prices.price()")
        (row,) = collected.rows()
    texts = ["def price():", "    login('…')", "    api_key = '…'", "    raise OSError"]
    assert row["code"] == [{"line": number, "text": text} for number, text in enumerate(texts, 1)]


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["notes.txt", "link.py", "pipe.py", "edited.py", "key.py", "short.py", "state/a.py"]
)
def test_a_log_cannot_make_chaosboard_show_any_file(start: Start, log: Path, name: str) -> None:
    folder = log.parent
    (folder / "state").mkdir(exist_ok=True)
    for each in ("notes.txt", "edited.py", "state/a.py"):
        (folder / each).write_text("cGx1bQ\n" * 9)
    (folder / "key.py").write_text(KEY)
    (folder / "short.py").touch()
    (folder / "link.py").symlink_to("notes.txt")
    os.mkfifo(folder / "pipe.py")
    os.utime(folder / "edited.py", (2**32, 2**32))
    with collecting(start().service()) as collected:
        collected.inject()
        append(log, blame(folder / name, 5))
        (row,) = collected.rows()
    assert name in row["text"]
    assert "cGx1" not in json.dumps(row)


@needs_root
def test_only_files_that_the_process_may_read_are_read() -> None:
    with tempfile.TemporaryDirectory() as name:
        (folder := Path(name)).chmod(0o755)
        (folder / "closed").mkdir(0o700)
        for file, mode in (("open.py", 0o644), ("private.py", 0o600), ("closed/open.py", 0o644)):
            (folder / file).write_text("price")
            (folder / file).chmod(mode)
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE, cwd=folder, user=65534, group=65534) as process:
            until(lambda: Path(f"/proc/{process.pid}/cmdline").read_text())
            lines = map(Sources(process.pid).lines, ("open.py", "private.py", "closed/open.py"))
            assert list(lines) == [["price"], [], []]


def test_a_slow_log_at_the_standard_output_is_not_that_of_chaosboard(tmp_path: Path) -> None:
    with (tmp_path / "own.log").open("w") as own:
        (tmp_path / "fpm.conf").write_text(f"[www]\nslowlog = /proc/self/fd/{own.fileno()}")
        title = f"php-fpm: master process ({tmp_path}/fpm.conf)"
        with subprocess.Popen([title], executable="cat", stdin=subprocess.PIPE) as master:
            until(lambda: Path(f"/proc/{master.pid}/cmdline").read_text())
            assert slow_log.find_slow_logs(master.pid) == []


def request(script: Path) -> bytes:
    """In FastCGI: its beginning, the parameters, and no body."""
    pairs = ((b"SCRIPT_FILENAME", bytes(script)), (b"REQUEST_METHOD", b"GET"))
    parameters = b"".join(struct.pack(">BI", len(k), len(v) | 2**31) + k + v for k, v in pairs)
    records = ((1, struct.pack(">H6x", 1)), (4, parameters), (4, b""), (5, b""))
    return b"".join(struct.pack(">BBHH2x", 1, kind, 1, len(body)) + body for kind, body in records)


@needs_root
def test_the_slow_log_of_php_fpm_is_found_and_gives_the_line(log: Path) -> None:
    folder = log.parent
    (folder / "vendor").mkdir()
    (folder / "vendor/client.php").write_text("<?php\nfunction get() { sleep(600); }")
    (folder / "index.php").write_text("<?php\nrequire 'vendor/client.php';\nget();")
    (folder / "fpm.conf").write_text(f"[global]\nerror_log = {log}\ninclude = {folder}/*.pool")
    with tempfile.TemporaryDirectory() as short, socket.socket(socket.AF_UNIX) as user:
        (folder / "www.pool").write_text(
            f"[www]\nlisten = {short}/s\npm = static\npm.max_children = 1\n"
            f";slowlog = /old\nslowlog = {folder}/$pool.slow\nrequest_slowlog_timeout = 1s"
        )
        program = shutil.which("php-fpm") or max(glob("/usr/sbin/php-fpm*"), default="php-fpm")
        with subprocess.Popen([program, "-n", "-R", "-F", "-y", folder / "fpm.conf"], cwd=folder) as master:
            try:
                until(lambda: "ready to handle" in log.read_text())
                user.connect(f"{short}/s")
                with collecting(service(process={"pid": master.pid})) as collected:
                    collected.inject()
                    user.sendall(request(folder / "index.php"))
                    collected.wait_for("script_filename")
                    (row,) = [row for row in collected.rows() if "code" in row]
            finally:
                master.terminate()
    trace = stack_traces.read(row["text"], row["root"])
    assert trace
    assert (trace.location, trace.call, trace.is_wait) == ("index.php:3", "get", True)
    assert row["code"][-1] == {"line": 3, "text": "get();"}
