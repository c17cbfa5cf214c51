"""Fetching programs with the real apt, from a source of the test's own."""

import fcntl
import os
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from chaosboard.demo.systems import Demo
from chaosboard.supervisor import preparation
from engine.lab import programs
from engine.lab.fetching import _together, apt, conda, fetch, unpacked
from engine.lab.programs import Program
from tests.support.harness.deadline import until
from tests.support.harness.root import needs_root
from tests.support.hosts.apt_source import Source

pytestmark = pytest.mark.systems

TOY = Program("Toy", ("toy-server",), "toy-server")


@pytest.fixture
def source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Source]:
    """As with Redis, the server is a link into another package, and that one is installed."""
    source = Source(tmp_path / "apt")
    source.add("toy-server", {"usr/bin/toy-server": Path("/usr/bin/toy-check")}, "toy-tools, libnew, libold")
    script = '#!/bin/sh\necho "${0##*/}" "$@"; cat "$LD_LIBRARY_PATH/libnew.so.1"'
    source.add("toy-tools", {"usr/bin/toy-check": script}, installed=True)
    source.add("libnew", {"usr/lib/any-linux-gnu/libnew.so.1": "new"})
    source.add("libold", {}, installed=True)
    monkeypatch.setenv("APT_CONFIG", str(source.folder / "apt.conf"))
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path / "my state"))
    monkeypatch.delenv("CHAOSBOARD_FETCH", raising=False)
    monkeypatch.delenv("LD_LIBRARY_PATH", raising=False)
    monkeypatch.setattr(unpacked, "RELOCATABLE", {"toy-server", *unpacked.RELOCATABLE})
    monkeypatch.setattr(apt, "POLICY_FILE", tmp_path / "policy-rc.d")
    monkeypatch.setattr(apt, "LOCK_POLL_INTERVAL", 0.05)
    monkeypatch.setattr(conda, "manager", lambda: None)
    monkeypatch.setattr(os, "geteuid", lambda: 4711)
    yield source
    source.close()


def left() -> list[str]:
    return sorted(str(path.relative_to(programs.folder())) for path in programs.folder().rglob("*"))


def test_a_user_gets_a_program_with_what_the_machine_lacks(source: Source, tmp_path: Path) -> None:
    said: list[str] = []
    assert fetch([TOY], programs.folder(), said.append) == {}
    tree = programs.folder() / "packages" / "toy-server"
    assert said == [f"Fetching the package toy-server with apt into {tree} (once)"]
    assert source.archives() == {"toy-server", "toy-tools", "libnew"}
    assert subprocess.check_output([TOY.get(), "a b"], text=True) == "toy-server a b\nnew"
    assert not (source.folder / "hook-ran").exists()
    assert not list((source.folder / "state/lists").glob("*Packages*"))
    moved = programs.folder().rename(tmp_path / "moved")
    assert subprocess.check_output([moved / "bin" / "toy-server"], text=True) == "toy-server\nnew"


def test_an_interrupted_fetch_leaves_nothing(source: Source) -> None:
    source.flowing.clear()
    stop = threading.Event()
    with ThreadPoolExecutor() as pool:
        errors = pool.submit(fetch, [TOY], programs.folder(), print, stop)
        try:
            until(source.archives)
        finally:
            stop.set()
    assert "interrupted" in errors.result()[TOY]
    assert left() == ["bin", "lock", "packages"]


def test_what_a_killed_fetch_left_is_replaced(source: Source) -> None:
    for name in ("partial/apt/lists", "packages/toy-server/half"):
        (programs.folder() / name).mkdir(parents=True)
    assert not TOY.find()
    assert fetch([TOY], programs.folder(), print) == {}
    assert not [name for name in left() if "partial" in name or "half" in name]


def test_of_two_fetches_at_once_one_downloads(source: Source) -> None:
    source.flowing.clear()
    said: list[str] = []
    with ThreadPoolExecutor() as pool:
        both = [pool.submit(fetch, [TOY], programs.folder(), said.append) for _ in range(2)]
        try:
            until(lambda: len(said) == 2)
        finally:
            source.flowing.set()
    assert [errors.result() for errors in both] == [{}, {}]
    assert sorted(line.split()[0] for line in said) == ["Fetching", "Waiting"]


def test_offline_the_start_names_the_cause_and_the_remedies(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    source.close()
    monkeypatch.setattr(programs, "VALKEY", TOY)
    monkeypatch.delenv("REDIS_URL", raising=False)
    expected = "Can't get Toy: apt can't reach its sources .* install the package toy-server.* set REDIS_URL"
    with pytest.raises(preparation.CannotStart, match=expected):
        preparation.fetch_programs(print, threading.Event())
    assert left() == ["bin", "lock", "packages"]


def test_only_the_first_start_fetches(source: Source, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(programs, "VALKEY", TOY)
    monkeypatch.setattr(programs, "PANGO", Program("Pango", ("no-pango",), "libpangoft2-1.0-0"))
    monkeypatch.delenv("REDIS_URL", raising=False)
    said: list[str] = []
    preparation.fetch_programs(said.append, threading.Event())
    assert TOY.find()
    assert "pango" not in " ".join(said).lower()  # the first PDF fetches it
    source.asked.clear()
    preparation.fetch_programs(pytest.fail, threading.Event())
    assert not source.asked


def test_apt_is_not_asked_for_what_only_conda_has(source: Source) -> None:
    program = Program("Toy", ("toy-server",), "", "toy")
    expected = "Can't get Toy: this machine has no conda. To use it, install toy from conda-forge."
    assert fetch([program], programs.folder(), pytest.fail) == {program: expected}
    assert not source.asked


def test_fetching_can_be_switched_off(source: Source, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_FETCH", "off")
    assert "CHAOSBOARD_FETCH is off" in fetch([TOY], programs.folder(), pytest.fail)[TOY]
    assert not source.asked


def test_the_demo_starts_what_it_can_get_and_names_the_rest(
    source: Source, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    find = Program.find
    monkeypatch.setattr(Program, "find", lambda self: None)
    monkeypatch.setattr("chaosboard.demo.systems.PORTS", {"etcd": (), "valkey": (), "shop": ()})
    said: list[str] = []
    demo = Demo(tmp_path, tmp_path, "", said.append)
    # The board fetches its Redis between the two.
    monkeypatch.setattr(Program, "find", lambda self: find(self) if self is programs.VALKEY else None)
    demo.start_systems()
    try:
        until(lambda: demo.check() or demo.systems_started())
    finally:
        demo.stop_systems()
    text = "\n".join(said)
    assert "valkey demo     up: " in text
    assert "etcd demo: Can't get etcd: apt-get says `Unable to locate package etcd-server`" in text
    assert "shop demo: Can't get HAProxy" in text
    assert "Can't get PostgreSQL" in text


@pytest.fixture(params=["state/lists/lock", "state/lock-frontend", "cache/archives/lock"])
def held(request: pytest.FixtureRequest, source: Source, monkeypatch: pytest.MonkeyPatch) -> Iterator[object]:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    with (source.folder / request.param).open("w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        yield lock


@needs_root
def test_root_waits_for_each_lock_of_apt(source: Source, held) -> None:
    said: list[str] = []

    def say(line: str) -> None:
        said.append(line)
        if line.startswith("Waiting"):
            held.close()

    assert fetch([TOY], programs.folder(), say) == {}
    assert said[1].startswith(f"Waiting up to 300 s for process {os.getpid()} ")
    assert said[1].endswith(f"to release {held.name}")
    assert "--unpack" in (source.folder / "dpkg.log").read_text()
    assert not apt.POLICY_FILE.exists()


@needs_root
def test_root_does_not_wait_for_ever(source: Source, held, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(apt, "LOCK_TIMEOUT", 0.1)
    assert "still holds apt's lock" in fetch([TOY], programs.folder(), print)[TOY]


@needs_root
def test_root_installs_packages_together_or_none_of_them(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    source.add("other", {})
    said: list[str] = []
    _together.install(["toy-server", "other"], programs.folder(), pytest.fail, threading.Event())
    assert not source.asked, "other users can't install"

    monkeypatch.setattr(os, "geteuid", lambda: 0)
    _together.install(["toy-server", "absent"], programs.folder(), said.append, threading.Event())
    assert "`Unable to locate package absent`. Trying one at a time." in said[-1]
    assert not source.archives()

    _together.install(["toy-server", "other"], programs.folder(), said.append, threading.Event())
    assert source.archives() == {"toy-server", "libnew", "other"}
    assert (source.folder / "dpkg.log").read_text().count("--unpack") == 1


@needs_root
def test_root_leaves_no_unit_enabled_and_restarts_nothing(
    source: Source, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """dpkg's stand-in enables a unit with Debian's own helper, below another root."""
    units = tmp_path / "lib/systemd/system"
    units.mkdir(parents=True)
    for name in ("toy", "own"):
        (units / f"{name}.service").write_text("[Install]\nWantedBy=multi-user.target\n")
    enable = f"DPKG_ROOT={tmp_path} DPKG_MAINTSCRIPT_PACKAGE=toy deb-systemd-helper enable"
    subprocess.run(["sh", "-c", f"{enable} own.service"], check=True)
    configure = f'{enable} toy.service && echo "$NEEDRESTART_SUSPEND" > "$0.suspend"'
    (source.folder / "dpkg").write_text(f'#!/bin/sh\ncase "$*" in *--configure*) {configure};; esac\n')
    for name in ("UNIT_LINKS", "ENABLED_BY_PACKAGES"):
        monkeypatch.setattr(apt, name, tmp_path / getattr(apt, name).relative_to("/"))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    assert fetch([TOY], programs.folder(), print) == {}
    assert os.listdir(apt.UNIT_LINKS / "multi-user.target.wants") == ["own.service"]
    assert (source.folder / "dpkg.suspend").read_text() == "1\n"


def test_a_source_that_hangs_ends_the_fetch_with_its_remedy(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_FETCH_TIMEOUT", "1s")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        line = f"deb [trusted=yes] http://127.0.0.1:{silent.getsockname()[1]}/ ./\n"
        (source.folder / "sources.list").write_text(line)
        error = fetch([TOY], programs.folder(), print)[TOY]
    assert "apt-get was stopped, because it did not end within 1s. Check the network, or raise" in error
    assert left() == ["bin", "lock", "packages"]
