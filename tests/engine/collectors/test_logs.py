"""The logs of real processes and files."""

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from itertools import product
from pathlib import Path

import psutil
import pytest

from engine import credentials, state
from engine.collectors import logs
from engine.collectors.shared.log_patterns import MAX_LINE, MAX_PATTERNS
from engine.drivers.logs import outputs
from engine.errors import BadInput
from engine.run.watchers.node_watch import NodeWatch
from engine.target import Node, Target
from tests.support.harness.deadline import until
from tests.support.runs.logs import collecting, postmortem, service

APP = """
import os, socket, sys
server = socket.create_server(("127.0.0.1", 0))
files = [open(name, "a", buffering=1) for name in sys.argv[1:]]
print(server.getsockname()[1])
for line in sys.stdin:
    exec(line)
    print("done")
"""


class App(subprocess.Popen):
    def do(self, code: str) -> None:
        print(code, file=self.stdin, flush=True)
        assert self.stdout.readline() == "done\n" or self.wait()

    def service(self, name: str = "web", logs: object = None) -> Target:
        return service(name, logs, process={"pid": self.pid})


Start = Callable[..., App]


@pytest.fixture
def log(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "state"))
    (tmp_path / "web.log").write_text("ERROR of an earlier run\n")
    return tmp_path / "web.log"


@pytest.fixture
def start(log: Path) -> Iterator[Start]:
    apps = []

    def start(*files: str, piped: bool = False) -> App:
        with log.open("a") as errors:
            pipe, command = subprocess.PIPE, [sys.executable, "-Suc", APP, *files]
            how = {"cwd": log.parent, "env": {"DB_PASSWORD": "plum7tree"}, "text": True}
            apps.append(app := App(command, stdin=pipe, stdout=pipe, stderr=pipe if piped else errors, **how))
        app.port = int(app.stdout.readline())
        return app

    yield start
    for app in apps:
        app.communicate()


def launched(log: Path, *command: object) -> App:
    """Waits for its first line. This process closes the log, or it would count as another writer."""
    with log.open("a") as errors:
        app = App(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True)
    app.stdout.readline()
    return app


def append(file: Path, *lines: str, encoding: str = "utf-8") -> None:
    with file.open("a", encoding=encoding) as opened:
        opened.writelines(f"{line}\n" for line in lines)


def noise(level: str, count: int) -> list[str]:
    words = ["".join(letters) for letters in product("ghijklmnopqrstuvwxyz", repeat=3)]
    return [f"{level} {word} met {word}" for word in words[:count]]


@pytest.mark.parametrize("is_deleted", [False, True])
def test_the_last_words_of_a_process_are_read_and_masked(start: Start, log: Path, is_deleted: bool) -> None:
    app = start()
    if is_deleted:
        log.unlink()
    with collecting(app.service()) as collected:
        collected.inject()
        app.do("raise OSError('db rejects ' + os.environ['DB_PASSWORD'])")
        (row,) = collected.rows()
    assert (row["fault"], row["new"], row["level"], row["root"]) == ("f0", True, "error", str(log.parent))
    assert row["text"].startswith("Traceback")
    assert "OSError: db rejects" in row["text"]
    assert "plum" not in json.dumps(collected.entries)


def test_only_what_the_baseline_lacks_is_new(log: Path) -> None:
    with collecting(service(logs=str(log))) as collected:
        append(log, "order 1 took 3 ms")
        collected.inject()
        append(log, "order 22 took 4.5 ms", "order 23 took 5 ms", "ERROR of an earlier run")
        collected.inject()
        append(log, "ERROR of an earlier run")
        assert [(row["fault"], row["text"], row["count"], row["new"]) for row in collected.rows()] == [
            ("", "order 1 took 3 ms", 1, False),
            ("f0", "order 22 took 4.5 ms", 2, False),
            ("f0", "ERROR of an earlier run", 1, True),
            ("f1", "ERROR of an earlier run", 1, True),
        ]


def test_open_log_files_are_read_but_no_data_files(start: Start, log: Path) -> None:
    (log.parent / "tc.log").write_bytes(bytes(range(256)))
    app = start("error.log", "appendonly.aof", "000003.log", "wal.log", "orders.jsonl", "tc.log")
    with collecting(app.service()) as collected:
        app.do("for file in files: print(file.name, file=file)")
        assert collected.counts() == {"error.log": 1}


def test_stderr_is_read_even_if_its_file_is_named_like_a_data_file(start: Start, log: Path) -> None:
    app = start()
    log.rename(log.with_name("20270105120000.log"))
    with collecting(app.service()) as collected:
        app.do("print('hello', file=sys.stderr)")
        assert collected.counts() == {"hello": 1}


def test_a_pipe_keeps_its_lines(start: Start) -> None:
    app = start(piped=True)
    with collecting(app.service()) as collected:
        app.do("print('hello', file=sys.stderr)")
        assert "web1 writes its output to a pipe" in collected.rows()[0]["missing"]
    assert app.stderr.readline() == "hello\n"


@pytest.mark.parametrize(("host", "counts"), [("127.0.0.1", {"hello": 1}), ("127.0.0.2", {})])
def test_a_node_without_a_driver_is_found_by_its_address(
    start: Start, log: Path, host: str, counts: dict
) -> None:
    web = Target.from_dict({"name": "web", "nodes": [{"address": f"{host}:{start().port}"}]})
    with collecting(web) as collected:
        append(log, "hello")
        assert collected.counts() == counts


def test_chaosboards_own_database_is_not_read(start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    app = start()
    monkeypatch.setenv("DATABASE_URL", f"postgres://127.0.0.1:{app.port}")
    with collecting(app.service()) as collected:
        assert "chaosboard depends on it" in collected.rows()[0]["missing"]


def test_rotation_and_truncation_lose_and_repeat_nothing(start: Start, log: Path) -> None:
    with collecting(start().service()) as collected:
        append(log, "before")
        append(log.rename(f"{log}.1"), "late")
        append(log, "rotated")
        collected.poll()
        log.write_text("truncated and longer\n")
        assert collected.counts() == {"before": 1, "late": 1, "rotated": 1, "truncated and longer": 1}
        assert not [file for file in psutil.Process().open_files() if file.path.startswith(str(log))]


@pytest.mark.parametrize("is_watched", [True, False])
def test_a_file_of_two_services_is_blamed_on_neither(start: Start, log: Path, is_watched: bool) -> None:
    web, rates = start(), start("rates.db")
    with collecting(web.service(), *[rates.service("rates")] * is_watched) as collected:
        append(log, "ERROR of rates")
        assert [f"also writes to {log}" in row["missing"] for row in collected.rows()] == [True] * (
            1 + is_watched
        )


def test_a_message_in_a_shared_file_belongs_to_the_service_whose_pid_it_names(
    start: Start, log: Path
) -> None:
    web, rates = start(), start("rates.db")
    with collecting(web.service(), rates.service("rates")) as collected:
        append(log, f"10:00 ({web.pid}) ERROR of web", f"ERROR pid={rates.pid} of rates", "ERROR of either")
        collected.rows()
    texts = [(each["service"], each["data"]["text"]) for each in collected.entries if "text" in each["data"]]
    assert sorted((name, text.split()[-1]) for name, text in texts) == [("rates", "rates"), ("web", "web")]


def test_a_child_that_a_server_has_just_started_may_share_its_log(start: Start) -> None:
    server = start()
    server.do("import subprocess; child = subprocess.Popen(['cat'], stdin=subprocess.PIPE)")
    (child,) = psutil.Process(server.pid).children()
    assert outputs.find_unrelated_writers([(child.pid, f"/proc/{child.pid}/fd/2")], [server.pid]) == {}


@pytest.mark.systems
def test_each_traceback_in_a_shared_file_belongs_to_the_service_of_its_language(
    start: Start, log: Path
) -> None:
    script = "require('net').createServer().listen(0); console.log('up'); process.stdin.on('data', () => { "
    script += "console.error(new Error('of the proxy')); console.log('done') }).on('end', process.exit)"
    hub = start()
    with (
        launched(log, "node", "-e", script) as proxy,
        collecting(hub.service("hub"), proxy.service("proxy")) as collected,
    ):
        append(log, "ERROR of either")
        hub.do("import threading; job = threading.Thread(target=lambda: 1 / 0); job.start(); job.join()")
        proxy.do("")
        collected.rows()
    texts = {each["service"]: each["data"]["text"] for each in collected.entries if "text" in each["data"]}
    assert sum("text" in each["data"] for each in collected.entries) == 2
    assert texts["hub"].startswith("Traceback")
    assert texts["hub"].endswith("ZeroDivisionError: division by zero")
    assert texts["proxy"].startswith("Error: of the proxy\n")


@pytest.mark.slow
def test_a_traceback_records_the_framework_that_the_command_starts(log: Path) -> None:
    launcher = log.with_name("rq")
    launcher.write_text("import sys\nprint(flush=True)\nsys.stdin.read()\nfrom rq.cli import main\n")
    with launched(log, sys.executable, launcher) as worker, collecting(worker.service()) as collected:
        append(log, "Traceback (most recent call last):", '  File "a.py", line 1, in f', "OSError: reset")
        assert [row["command"] for row in collected.rows()] == ["rq"]


def test_a_file_of_two_nodes_counts_once(start: Start, log: Path) -> None:
    nodes = [{"driver": {"process": {"pid": start(name).pid}}} for name in "ab"]
    with collecting(Target.from_dict({"name": "web", "nodes": nodes})) as collected:
        append(log, "hello")
        assert [row["count"] for row in collected.rows()] == [1]


def test_a_glob_finds_new_files_but_no_copy_pipe_or_key(log: Path) -> None:
    state.root().mkdir(exist_ok=True)
    with collecting(service(logs=f"{log.parent}/*.log*")) as collected:
        os.mkfifo(log.with_name("pipe.log"))
        log.with_name("key.log").symlink_to(state.root() / "seal.key")
        for name in ("key.log", "web.log.1", "new.log"):
            append(log.with_name(name), name)
        assert collected.counts() == {"new.log": 1}


@pytest.mark.parametrize("encoding", ["utf-8-sig", "cp1252"])
def test_encodings_colors_and_long_lines(log: Path, encoding: str) -> None:
    log.write_text("earlier\n", encoding=encoding)
    with collecting(service(logs=str(log))) as collected:
        append(log, "x " * 100_000, "\x1b[31mZürich: 5 €\x1b[0m\r", encoding=encoding)
        long, short = collected.counts()
    assert (len(long), short) == (MAX_LINE, "Zürich: 5 €")


@pytest.mark.slow
@pytest.mark.parametrize("limit", ["patterns", "time", "busy host", "room"])
def test_an_error_survives_a_flood(log: Path, monkeypatch: pytest.MonkeyPatch, limit: str) -> None:
    with collecting(service(logs=str(log))) as collected:
        collected.inject()
        if limit == "time":
            monkeypatch.setattr(logs, "SKIM_AFTER", 0)
        if limit == "busy host":
            monkeypatch.setattr(logs, "LATE_AFTER", 0)
            monkeypatch.setattr(logs, "FLOOD", 0)
        if limit == "room":
            collected.nodes[0].room = lambda: logs.RESERVE_OF_ERRORS
        append(log, *noise("INFO", 3000), "ERROR db is gone", *noise("INFO", 3000))
        *rows, last = collected.rows()
    assert "ERROR db is gone" in [row["text"] for row in rows]
    assert len(rows) <= MAX_PATTERNS + 1
    assert (rows[0]["text"] == "INFO ggg met ggg") == (limit == "patterns")
    assert last["dropped"] + sum(row["count"] for row in rows) == 6001


def test_a_line_that_the_baseline_dropped_is_not_new(log: Path) -> None:
    with collecting(service(logs=str(log))) as collected:
        append(log, *(lines := noise("ERROR", MAX_PATTERNS + 1)))
        collected.inject()
        append(log, lines[-1])
        assert [row["new"] for row in collected.rows() if row.get("fault")] == [False]


def test_the_credentials_of_a_run_are_in_no_recording(log: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SHOP", "quince")
    web = Target.from_dict({**service(logs=str(log)).to_dict(), "connection": {"password": "rhubarb"}})
    journey = {"headers": {"A": "Bearer {env:SHOP}", "B": credentials.seal("Bearer medlar")}}
    watch, recording = (
        NodeWatch([web], log.parent, documents=[journey]),
        log.with_name("collected-logs.jsonl"),
    )
    watch.start()
    until(recording.exists)
    append(
        log,
        "tried rhubarb, quince and medlar",
        "-----BEGIN PRIVATE KEY-----",
        "damson",
        "-----END PRIVATE KEY-----",
    )
    watch.close()
    until(lambda: "END PRIVATE" in recording.read_text())
    assert "tried" in (text := recording.read_text())
    assert not [word for word in ("rhubarb", "quince", "medlar", "damson") if word in text]


def test_a_service_turns_its_logs_off(start: Start, log: Path) -> None:
    with collecting(start().service(logs=False)) as collected:
        append(log, "hello")
        assert ["turned off" in row["missing"] for row in collected.rows()] == [True]


@pytest.mark.parametrize("value", [3, {"a": 1}, [1], ["a\0"], ["/var/**/a"], list("abcdefghijklmnopqrstu")])
def test_a_wrong_value_of_logs_is_refused(value: object) -> None:
    with pytest.raises(BadInput, match=r"target\.logs"):
        service(logs=value)


@pytest.mark.parametrize(("end", "encoding"), [("\r\n", "utf-8"), ("\r", "cp1252")])
def test_the_end_of_a_long_log_is_read_afterwards(tmp_path: Path, end: str, encoding: str) -> None:
    lines = [f"café order {i}" for i in range(9000)]
    (path := tmp_path / "shop.log").write_bytes(end.join(lines).encode(encoding))
    with postmortem(Target("shop", (Node("n1", "127.0.0.1:1"),), logs=(str(path),))) as watch:
        assert watch.last_lines()[0]["text"].split("\n") == lines[-20:]
