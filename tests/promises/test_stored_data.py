"""Stored data opens whole: today's code takes over what each release wrote, with its active faults."""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import httpx
import psutil
import psycopg
import pytest
from pytest_django import DjangoDbBlocker

from engine import ROOT
from engine.host import ports
from tests.promises import new_board, old_board
from tests.promises.releases import RELEASES, environment, python
from tests.support.dashboard.board import tables
from tests.support.dashboard.schema import schema_of
from tests.support.databases import postgres, valkey
from tests.support.harness.deadline import until

pytestmark = pytest.mark.systems


def answers(port: int) -> bool:
    with suppress(httpx.TransportError):
        return httpx.head(f"http://127.0.0.1:{port}/", timeout=5, trust_env=False).is_success
    return False


def using(folder: Path) -> list[psutil.Process]:
    """All that the test and either board started: each has the folder in its environment."""
    processes = psutil.process_iter(["environ", "cmdline"])
    return [p for p in processes if any(str(folder) in text for text in (p.info["environ"] or {}).values())]


def end(folder: Path) -> None:
    """All are frozen first, the warden before the others, so that none sees another die and rolls back."""
    while processes := sorted(using(folder), key=lambda p: "warden" not in " ".join(p.info["cmdline"] or ())):
        for signal in (psutil.Process.suspend, psutil.Process.kill):
            for process in processes:
                with suppress(psutil.NoSuchProcess):
                    signal(process)


def web_server(stack: ExitStack, folder: Path, port: int) -> psutil.Popen:
    command = [sys.executable, "-m", "http.server", str(port), "--bind", "127.0.0.1"]
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    server = psutil.Popen(
        command, cwd=folder, env={"HOME": str(folder / "pair")}, start_new_session=True, **quiet
    )
    stack.callback(server.wait)
    stack.callback(end, folder / "pair")
    until(lambda: answers(port))
    return server


def differences(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """What `old` has and `new` lacks, or has with another value."""
    if isinstance(old, dict) and isinstance(new, dict):
        for key, value in old.items():
            yield from (
                differences(value, new[key], f"{path}.{key}") if key in new else [f"{path}.{key} is gone"]
            )
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for pair in zip(old, new, strict=True):
            yield from differences(*pair, f"{path}[]")
    elif old != new:
        yield f"{path} was {old!r}, is {new!r}"


def other_forms(old: Any, new: Any, path: str = "") -> Iterator[str]:
    """The fields of `old` that `new` lacks, or has with another type. Their values may differ between two runs."""
    if isinstance(old, dict) and isinstance(new, dict):
        if new.keys() >= {"can", "cannot"}:  # a fault that a node supports now needs no reason any more
            new = {**new, "cannot": dict.fromkeys(new["can"], "") | new["cannot"]}
        for key, value in old.items():
            yield from (
                other_forms(value, new[key], f"{path}.{key}") if key in new else [f"{path}.{key} is gone"]
            )
    elif isinstance(old, list) and isinstance(new, list):
        for item in old if new else ():
            yield from min((list(other_forms(item, other, f"{path}[]")) for other in new), key=len)
    elif None not in (old, new) and type(old) is not type(new) and {type(old), type(new)} != {int, float}:
        yield f"{path} was {old!r}, is {new!r}"


def changed_answers(released: Any, today: Any) -> list[str]:
    """Where today's code answers the same requests and calls with less, or with other defaults."""
    found = [*other_forms(released["heard"], today["heard"])]
    found += differences(*(side["heard"]["POST /experiments"]["document"] for side in (released, today)))
    for name, old in released["calls"].items():
        new = today["calls"][name]
        found += [f"{name} returns no dictionary"] * (old["is_dict"] and not new["is_dict"])
        found += (differences if name == "Experiment" else other_forms)(old["value"], new["value"], name)
    return sorted(set(found))


@pytest.fixture(scope="module")
def answers_of_today(tmp_path_factory: pytest.TempPathFactory) -> Any:
    folder = tmp_path_factory.mktemp("today")
    with ExitStack() as stack:
        cache = valkey.Server()
        stack.callback(cache.kill)
        cache.start()
        pair = ports.choose(2)
        for port in pair:
            web_server(stack, folder, port)
        stack.callback(end, folder / "state")
        database = f"sqlite:///{shutil.copy(tables(), folder)}"
        environ = environment(ROOT, folder / "state", ONLY_ANSWERS="yes", DATABASE_URL=database)
        python(ROOT, environ, old_board.__file__, folder / "answers.json", *map(str, (cache.port, *pair)))
    return json.loads((folder / "answers.json").read_text())


def verdicts(result: Any) -> dict[str, str]:
    return {check["name"]: check["verdict"] for check in result["checks"]}


@pytest.fixture(scope="module")
def new_postgres(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    """The address of a database that today's code has created. Its server takes those of the releases too."""
    with postgres.empty_database() as url:
        environ = environment(ROOT, tmp_path_factory.mktemp("state"), DATABASE_URL=url)
        assert python(ROOT, environ, "-m", "chaosboard.manage", "migrate").startswith("Created the tables of")
        yield url


def beside(url: str, name: str) -> str:
    """The address of an empty database on the same server."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name} ENCODING 'UTF8' TEMPLATE template0")
    return f"{url.rpartition('/')[0]}/{name}"


@pytest.mark.parametrize("database", ["sqlite", "postgresql"])
def test_the_state_of_a_release_opens_and_its_faults_roll_back(
    release: Path,
    database: str,
    new_postgres: str,
    answers_of_today: Any,
    tmp_path: Path,
    django_db_blocker: DjangoDbBlocker,
) -> None:
    state, file, log = tmp_path / "state", tmp_path / "answers.json", tmp_path / "release.log"
    if database == "postgresql":
        new, url = new_postgres, beside(new_postgres, f"of_{release.name.replace('.', '_')}")
        settings = {"DATABASE_URL": url}
    else:
        new, url = (f"sqlite:///{path}" for path in (shutil.copy(tables(), tmp_path), state / "db.sqlite3"))
        settings = {}
    with ExitStack() as stack:
        cache = valkey.Server()
        stack.callback(cache.kill)
        cache.start()
        pair = ports.choose(2)
        paused, killed = (web_server(stack, tmp_path, port) for port in pair)

        command = [sys.executable, "-P", old_board.__file__, file, *map(str, (cache.port, *pair))]
        output = stack.enter_context(log.open("w"))
        board = subprocess.Popen(
            command, cwd=release, env=environment(release, state, **settings), stderr=output
        )
        stack.callback(board.wait)
        stack.callback(end, state)

        def active() -> bool:
            assert board.poll() is None, log.read_text()
            events = state / "runs" / "2" / "events.jsonl"
            return events.exists() and events.read_text().replace(" ", "").count('"state":"active"') == 2

        until(active, 240)
        end(state)
        assert (paused.status(), killed.wait(30)) == (psutil.STATUS_STOPPED, -9)

        found = json.loads(python(ROOT, environment(ROOT, state, **settings), new_board.__file__, file))
        assert paused.status() != psutil.STATUS_STOPPED
        until(lambda: all(map(answers, pair)))

    with django_db_blocker.unblock():  # tables that are created at once are those that each step leads to
        assert schema_of(url) == schema_of(new)

    assert changed_answers(json.loads(file.read_text()), answers_of_today) == []
    written = json.loads(file.read_text())["api"]
    assert found["database"] == database
    assert [line.partition(":")[0] for line in found["warnings"]] == ["No run can start on blog"]
    assert sorted(set(differences(written, found["api"]))) == []
    assert {page: status for page, status in found["statuses"].items() if status != 200} == {}
    assert sorted(fault["node"] for fault in found["active"]["hurt"]) == ["n0", "n1"]
    assert sorted((fault["name"], fault["state"]) for fault in found["interrupted"]["faults"]) == [
        ("kill", "clean"),
        ("pause", "clean"),
    ]
    first = found["api"]["/runs/1/result"]
    assert first["impact"] == found["again"]["run"]["impact"] != ""
    assert found["estimated"]["impact"] in ("unaffected", "slower")  # three checks meet the short pause
    assert not first["users"]["estimated"]
    # Since 0.3.0 the database has the figures of users, so that they need no files.
    assert found["estimated"]["users"]["estimated"] == (release.name in RELEASES[: RELEASES.index("0.3.0")])
    # The files of the run and of the history give the same results again.
    before, again = written["/runs/1/result"], found["again"]["run"]
    assert before["operations"]["acknowledged"] > 0
    assert list(differences(before["operations"], again["operations"])) == []
    assert verdicts(again) == verdicts(before)
    assert "linearizable" in verdicts(again)
    assert [node["node"] for node in again["load"]["nodes"]] == ["n0"]
    assert found["again"]["history"]["verdict"] == written["/histories/1"]["verdict"] == "violated"
