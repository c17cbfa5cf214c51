"""The systemd driver against a real systemd that runs as pid 1 of namespaces of the test's own."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psutil
import pytest

from chaosboard import ports
from engine import ROOT, drivers, undo
from engine.drivers.local import systemctl
from engine.drivers.systemd import Systemd
from engine.host.footprints import Footprint
from engine.inspection.sources.processes import PORTS
from engine.target import Node, capabilities
from tests.support.harness.deadline import until
from tests.support.hosts.remote_end import FarEnd
from tests.support.hosts.systemd_host import MODES, Booted

pytestmark = pytest.mark.systems
ONE = pytest.mark.parametrize("host", MODES[:1], indirect=True)
EACH = pytest.mark.parametrize("host", MODES, indirect=True)  # of the two kinds of control groups


@pytest.fixture(scope="module")
def host(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Booted]:
    booted = Booted(tmp_path_factory.mktemp("booted"), request.param)
    yield booted
    booted.stop()


@pytest.fixture(scope="module")
def shared_far(host: Booted, tmp_path_factory: pytest.TempPathFactory) -> Iterator[FarEnd]:
    command = host.inside(sys.executable, "-m", "engine.undo.remote", "--state")
    remote_end = FarEnd(tmp_path_factory.mktemp("far"), command)
    yield remote_end
    remote_end.close()


@pytest.fixture
def far(host: Booted, shared_far: FarEnd) -> Iterator[FarEnd]:
    """The engine on that host, where the units web, always and stubborn run."""
    host.systemctl("start", "dbus", "web", "always", "late", "stubborn", "ssh")
    yield shared_far
    shared_far.restore()


def node(unit: str) -> dict[str, Any]:
    return {"name": "one", "address": "127.0.0.1:1", "kind": "", "driver": {"systemd": {"unit": unit}}}


def processes_of(host: Booted, unit: str) -> list[psutil.Process]:
    """As this machine sees them."""
    wanted = {"web": {"sleep 1000", "sleep 1001"}, "always": {"sleep 1002"}, "late": {"sleep 1006"}}[unit]
    below = psutil.Process(host.init).children(recursive=True)
    return [p for p in below if _line(p) in wanted]


def _line(process: psutil.Process) -> str:
    try:
        return " ".join(process.cmdline()).removeprefix("/bin/")
    except psutil.Error:
        return ""  # it ended, and waits for its parent


STARTS_EXITED = """
import subprocess, sys
from pathlib import Path
from engine.run.preparation import exited_nodes as _exited_nodes
from engine.target import Target
from engine.undo.restarts import exited_nodes
web = Target.from_dict({"name": "web", "nodes": [{"name": "one", "driver": {"systemd": {"unit": "web"}}}]})
exited_nodes.remember(Path(sys.argv[1]), web)
subprocess.run(["systemctl", "stop", "web"], check=True)
print(*_exited_nodes.start_exited(Path(sys.argv[1]), web, lambda: None))
"""


@ONE
def test_a_remembered_unit_that_has_stopped_is_started(host: Booted, tmp_path: Path) -> None:
    host.systemctl("start", "dbus", "web")
    command = host.inside(sys.executable, "-c", STARTS_EXITED, str(tmp_path))
    note = subprocess.check_output(command, text=True, env={**os.environ, "PYTHONPATH": str(ROOT)})
    assert (note.startswith("one had exited"), host.shown("web", "ActiveState")) == (True, "active")


@ONE
@pytest.mark.parametrize("fault", ["kill", "stop", "restart"])
def test_a_unit_is_taken_down_and_brought_back(far: FarEnd, host: Booted, fault: str) -> None:
    before = host.shown("web", "MainPID")
    assert far.prepare("a1", fault, node("web")) == {}
    assert far.ask("inject", id="a1") == {}
    down = {"kill": "failed", "stop": "inactive", "restart": "active"}[fault]
    until(lambda: host.shown("web", "ActiveState") == down)
    for _ in range(2):
        assert far.ask("heal", id="a1") == {"gone": True, "text": "web.service is active"}
    assert host.shown("web", "ActiveState") == "active"
    assert host.shown("web", "MainPID") != before
    assert len(processes_of(host, "web")) == 2


@EACH
def test_a_unit_is_frozen_with_all_its_processes_and_goes_on(far: FarEnd, host: Booted) -> None:
    assert far.prepare("a1", "pause", node("web")) == {}
    assert far.ask("inject", id="a1") == {}
    if host.mode == "v2":
        assert host.shown("web", "FreezerState") == "frozen"
    else:
        states = {p.status() for p in processes_of(host, "web")}
        assert states == {psutil.STATUS_STOPPED}
    assert far.ask("heal", id="a1") == {"gone": True, "text": "web.service is active and not paused"}
    assert host.shown("web", "FreezerState") == "running"
    assert psutil.STATUS_STOPPED not in {p.status() for p in processes_of(host, "web")}


@EACH
def test_it_heals_when_everything_that_started_it_is_killed(far: FarEnd, host: Booted) -> None:
    far.prepare("a1", "pause", node("web"), 600)
    far.ask("inject", id="a1")
    far.process.kill()
    [record] = undo.records(far.state)
    undo.renew(far.state, record)  # for the last time, and for less than from another host
    until(lambda: undo.records(far.state) == [], undo.LEASE + 30)
    assert host.shown("web", "FreezerState") == "running"
    assert {p.status() for p in processes_of(host, "web")} == {psutil.STATUS_SLEEPING}


@ONE
def test_a_unit_that_restarts_itself_is_found_running(far: FarEnd, host: Booted) -> None:
    before = host.shown("always", "MainPID")
    far.prepare("a1", "kill", node("always.service"))
    far.ask("inject", id="a1")
    until(lambda: host.shown("always", "MainPID") not in ("0", before))
    assert far.ask("heal", id="a1")["gone"] is True


@ONE
def test_a_unit_that_does_not_stop_is_killed_after_its_grace(far: FarEnd, host: Booted) -> None:
    far.prepare("a1", "stop", node("stubborn"), grace="100ms")
    far.ask("inject", id="a1")
    assert host.shown("stubborn", "ActiveState") == "failed"
    assert far.ask("heal", id="a1")["gone"] is True
    assert host.shown("stubborn", "ActiveState") == "active"


@ONE
def test_what_must_not_be_hurt_is_refused_in_words(far: FarEnd, host: Booted) -> None:
    def why(unit: str, **more: Any) -> str:
        return str(far.ask("refusal", node={**node(unit), **more})["why"])

    assert why("web") == ""
    assert why("no-such-unit") == "There is no unit no-such-unit on this host."
    assert "masked.service is masked" in why("masked")
    assert why("idle") == "idle.service is inactive, not active. Start it first."
    assert why("ssh") == "ssh.service keeps this host reachable."
    assert "Select a service unit" in why("basic.target")
    assert "which is not this host" in why("web", address="192.0.2.1:80")
    assert far.ask("victim", node=node("web"))["what"].startswith("web.service, pid ")
    refused = far.prepare("a1", "kill", node("idle"))
    assert (refused["kind"], undo.records(far.state)) == ("Refused", [])


@ONE
def test_a_unit_that_runs_chaosboard_is_refused(far: FarEnd, host: Booted, tmp_path: Path) -> None:
    """The engine itself as a unit, asked about the unit in which it runs."""
    script = f"""
from engine.drivers.systemd import Systemd
from engine.target import Node
from pathlib import Path
Path({str(tmp_path / "why")!r}).write_text(Systemd(unit="board").why_not_inject(Node("one", "127.0.0.1:1")))
"""
    (tmp_path / "board.py").write_text(script)
    unit = (
        f"[Service]\nWorkingDirectory={ROOT}\nEnvironment=PYTHONPATH={ROOT}\nType=exec\n"
        f"ExecStart={sys.executable} {tmp_path / 'board.py'}\n"
    )
    write = host.inside("sh", "-c", "cat > /etc/systemd/system/board.service && systemctl daemon-reload")
    subprocess.run(write, input=unit, text=True, check=True)
    host.systemctl("start", "board")
    until(lambda: (tmp_path / "why").exists() and (tmp_path / "why").read_text())
    assert "chaosboard depends on it" in (tmp_path / "why").read_text()


LIMITING = """
import json, sys
from pathlib import Path
from engine.drivers.systemd import Systemd
from engine.errors import Refused
from engine.target import Node
driver, node = Systemd(unit="web"), Node("one", "127.0.0.1:1")
def kernel():
    found = []
    for place, name in (("cpu", "cpu.cfs_quota_us"), ("memory", "memory.limit_in_bytes")):
        file = Path("/sys/fs/cgroup", place, "system.slice/web.service", name)
        value = file.read_text().split()[0] if file.exists() else "max"
        found.append("max" if len(value) > 16 else value)  # v1 says no limit by a huge number
    return found
said = []
def say(*what): said.append(what)
captured = json.loads(json.dumps(driver.capture_limits(node)))
say(driver.unlimited(captured, "m").gone, *kernel())
driver.limit(captured, "m", 0.2, 50 * 2**20)
found = driver.unlimited(captured, "m")
say(found.gone, *kernel())
try:
    driver.capture_limits(node)
except Refused as error:
    say(str(error))
for _ in range(2):
    driver.unlimit(captured, "m")
    say(driver.unlimited(captured, "m").gone, *kernel())
print(json.dumps(said))
"""


@ONE
def test_limits_take_hold_in_the_kernel_and_are_taken_back(far: FarEnd, host: Booted) -> None:
    script = LIMITING
    if host.mode == "v2":
        script = script.replace('"cpu", "cpu.cfs_quota_us"', '".", "cpu.max"')
        script = script.replace('"memory", "memory.limit_in_bytes"', '".", "memory.max"')
    result = subprocess.run(
        host.inside(sys.executable, "-c", script), cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True
    )
    before, hurt, refused, healed, again = json.loads(result.stdout)
    assert before == [True, "150000", "max"]  # its unit file says CPUQuota=150%
    assert hurt == [False, "20000", str(50 * 2**20)]
    assert "set at run time" in refused[0]
    assert healed == again == before
    assert host.shown("web", "DropInPaths") == ""
    assert host.shown("web", "NeedDaemonReload") == "no"


def test_a_host_without_systemd_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    driver = Systemd(unit="web")
    if Path("/run/systemd/system").is_dir():
        monkeypatch.setenv("PATH", "/nowhere")
    assert "systemd" in driver.why_not_inject(Node("one", "127.0.0.1:1"))
    here = Node("one", "127.0.0.1:1", control="systemd", control_params={"unit": "web"})
    assert "systemd" in drivers.why_not_supported(
        here, capabilities.Kill
    ) or "systemctl" in drivers.why_not_supported(here, capabilities.Kill)


@pytest.mark.parametrize(
    ("shown", "written"),
    [
        ("infinity", ""),
        ("", ""),
        ("200ms", "20%"),
        ("1s 500ms", "150%"),
        ("2s", "200%"),
        ("2.500ms", "0.25%"),
    ],
)
def test_a_quota_is_written_as_it_was_shown(shown: str, written: str) -> None:
    assert systemctl.to_cpu_quota(shown) == written


@ONE
def test_a_unit_that_restarts_always_is_kept_down_only_where_asked(far: FarEnd, host: Booted) -> None:
    before = host.shown("always", "MainPID")
    far.prepare("a1", "kill", node("always"))
    assert far.ask("inject", id="a1") == {}
    until(lambda: host.shown("always", "MainPID") not in ("0", before))
    assert far.ask("heal", id="a1")["gone"] is True
    assert len(processes_of(host, "always")) == 1

    far.prepare("a2", "kill", node("always"), keep_down=True)
    assert far.ask("inject", id="a2") == {}
    until(lambda: host.shown("always", "ActiveState") in ("inactive", "failed"))
    assert processes_of(host, "always") == []
    assert far.ask("heal", id="a2")["gone"] is True
    assert len(processes_of(host, "always")) == 1


PAUSED = """
import subprocess
import sys
from pathlib import Path
from tests.support.faults.windows import performed
end = lambda: subprocess.run(["systemctl", "kill", "--signal=KILL", "always"])
print(performed(Path(sys.argv[1]), {"systemd": {"unit": "always"}}, {"pause": {}}, "60s", active=end).untested)
"""


@ONE
def test_a_pause_that_systemd_ends_by_a_restart_was_not_tested(host: Booted, tmp_path: Path) -> None:
    host.systemctl("start", "always")
    command = host.inside(sys.executable, "-c", PAUSED, str(tmp_path))
    environ = {**os.environ, "CHAOSBOARD_STATE": str(tmp_path), "PYTHONPATH": str(ROOT)}
    printed = subprocess.run(
        command, env=environ, capture_output=True, text=True, check=True, cwd=ROOT
    ).stdout
    assert "ended after" in printed


@ONE
def test_a_unit_that_restarts_itself_much_later_is_started_when_the_fault_ends(
    far: FarEnd, host: Booted
) -> None:
    far.prepare("a1", "kill", node("late"))
    assert far.ask("inject", id="a1") == {}
    assert processes_of(host, "late") == []
    assert far.ask("heal", id="a1")["gone"] is True
    assert len(processes_of(host, "late")) == 1


@ONE
@pytest.mark.parametrize(
    ("unit", "line"), [("web", "sleep 1001"), ("always", "sleep 1002"), ("late", "sleep 1006")]
)
def test_a_process_of_a_unit_is_started_again_by_systemd(
    far: FarEnd, host: Booted, unit: str, line: str
) -> None:
    before = host.shown(unit, "MainPID")
    driver = {"process": {"pid": int(before)}}
    for id in ("a1", "a2"):
        assert far.prepare(id, "kill", {**node(unit), "driver": driver}) == {}
        assert far.ask("inject", id=id) == {}
        assert far.ask("heal", id=id)["gone"] is True
        assert host.shown(unit, "ActiveState") == "active"
        assert host.shown(unit, "MainPID") != before
        assert [_line(process) for process in processes_of(host, unit)].count(line) == 1
        before = host.shown(unit, "MainPID")


@ONE
def test_a_server_is_discovered_with_its_unit(far: FarEnd, host: Booted, tmp_path: Path) -> None:
    port = str(ports.choose(1)[0])
    serve = [sys.executable, "-m", "http.server", port, "--bind", "127.0.0.1"]
    subprocess.run(host.inside("systemd-run", "--unit=shelf", *serve), check=True)

    def driver() -> object:
        command = host.inside(
            sys.executable, "-m", "engine", "discover", "--json", "--state", str(tmp_path / "state")
        )
        printed = subprocess.run(
            command, env={**os.environ, PORTS: port}, capture_output=True, check=True
        ).stdout
        services = json.loads(printed)["services"]
        return services and services[0]["service"]["nodes"][0]["driver"]

    until(driver)
    assert driver() == {"systemd": {"unit": "shelf.service"}}
    host.systemctl("stop", "shelf")


# Units that are found

FIND = """
import json, sys
from engine import drivers
from engine.target import Target
print(json.dumps(drivers.find(Target.from_dict(json.loads(sys.argv[1]))).to_dict()))
"""


def found(host: Booted, service: dict[str, Any]) -> dict[str, Any]:
    """The service with its nodes, as the engine on that host finds them."""
    command = host.inside(sys.executable, "-c", FIND, json.dumps(service))
    done = subprocess.run(command, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    result: dict[str, Any] = json.loads(done.stdout)
    return result


@ONE
def test_units_are_found_by_a_pattern_and_followed(far: FarEnd, host: Booted) -> None:
    first, second = (f"worker@{port}" for port in sorted(ports.choose(2)))
    host.systemctl("start", first)
    service = {"name": "workers", "selector": {"systemd": {"unit": "worker@*.service"}}}
    until(lambda: listening(found(host, service)) == {first: True})
    host.systemctl("start", second)
    until(lambda: listening(found(host, service)) == {first: True, second: True})
    service = found(host, service)
    (one, _) = service["nodes"]
    assert one["address"] == f"127.0.0.2:{first.removeprefix('worker@')}"
    assert far.prepare("found", "kill", one) == {}
    assert far.ask("heal", id="found")["gone"]
    host.systemctl("stop", first)
    assert listening(found(host, service)) == {first: False, second: True}
    host.systemctl("stop", second)


@ONE
def test_a_found_unit_that_listens_nowhere_can_be_killed(far: FarEnd, host: Booted) -> None:
    host.systemctl("start", "queue@6", "queue@7")
    service = found(host, {"name": "queue", "selector": {"systemd": {"unit": "queue@*"}}})
    assert listening(service) == {"queue@6": False, "queue@7": False}
    assert far.prepare("queue", "kill", service["nodes"][1]) == {}
    assert far.ask("inject", id="queue") == {}
    until(lambda: host.shown("queue@7", "ActiveState") == "failed")
    assert far.ask("heal", id="queue")["gone"]
    host.systemctl("stop", "queue@6", "queue@7")


def listening(service: dict[str, Any]) -> dict[str, bool]:
    """Whether each node has an address."""
    return {
        node["name"]: bool(node["address"]) and ".invalid:" not in node["address"]
        for node in service["nodes"]
    }


READS_JOURNAL = """
import sys
from tests.support.runs.logs import collecting, postmortem, service
for driver in ({"systemd": {"unit": "loud"}}, {"process": {"pid": int(sys.argv[1])}}):
    with collecting(service(**driver)) as logs:
        logs.wait_for("Error: …\\n    at rate (/app.js:1:2)")
        print(logs.rows()[0]["source"])
    with postmortem(service(**driver)) as watch:
        assert "Error: …" in watch.last_lines()[0]["text"]
"""


@ONE
def test_the_journal_is_read_for_a_unit_and_for_its_process(host: Booted, tmp_path: Path) -> None:
    host.systemctl("start", "dbus", "systemd-journald")
    host.systemctl("start", "loud")
    try:
        command = host.inside(sys.executable, "-c", READS_JOURNAL, host.shown("loud", "MainPID"))
        environ = {**os.environ, "PYTHONPATH": str(ROOT), "CHAOSBOARD_STATE": str(tmp_path)}
        assert subprocess.check_output(command, text=True, env=environ) == "journal of loud.service\n" * 2
    finally:
        host.systemctl("stop", "loud", "systemd-journald")


@ONE
@pytest.mark.parametrize(("unit", "sources"), [("always", 1), ("late", 2)])
def test_the_kernel_and_systemd_report_the_exit_of_a_unit(
    host: Booted, far: FarEnd, unit: str, sources: int
) -> None:
    def poll() -> dict[str, Any]:
        return far.ask("exits", id=f"run-{unit}", node=node(unit))["watch"]

    pid, exits = poll()["life"][0], []
    host.systemctl("kill", "--signal=USR1", unit)
    if unit == "always":  # systemd reports the exit too, until it has started the unit again
        until(lambda: host.shown(unit, "MainPID") not in ("0", pid))
    until(lambda: exits.extend(poll()["exits"]) or len(exits) >= sources)
    host.systemctl("reset-failed", unit)
    host.systemctl("restart", unit)
    assert [(end["life"], end["signal"]) for end in exits] == [(pid, "SIGUSR1")] * sources


@ONE
def test_a_unit_has_one_footprint_under_each_name_and_with_its_processes(host, far):
    def footprint(node):
        return Footprint.from_dict(far.ask("footprint", node=node)["footprint"])

    by_pid = node("") | {"driver": {"process": {"pid": int(host.shown("web", "MainPID"))}}}
    assert footprint(node("web")).overlaps(footprint(by_pid))
    assert footprint(node("idle")).overlaps(footprint(node("idle.service")))
    assert not footprint(node("web")).overlaps(footprint(node("always")))


@ONE
def test_the_settings_of_the_next_start_leave_out_a_variable_that_is_unset_again(host: Booted) -> None:
    code = "from engine.drivers.server_settings import start_settings; print(start_settings.of_unit(False, 'always'))"
    for verb in ("set-environment", "unset-environment"):
        host.systemctl(verb, "_WSREP_NEW_CLUSTER=--wsrep-new-cluster")
        settings = subprocess.check_output(
            host.inside("env", f"PYTHONPATH={ROOT}", sys.executable, "-c", code), text=True
        )
        assert "1002" in settings
        assert ("--wsrep-new-cluster" in settings) == (verb == "set-environment")


@EACH
def test_a_unit_has_its_memory_and_a_new_life_after_a_restart(far: FarEnd, host: Booted) -> None:
    before = far.ask("resources", node=node("web"))["counters"]
    assert 0 < before["memory"] < 2**25
    assert before["cpu_time"] is not None
    host.systemctl("restart", "web")
    assert far.ask("resources", node=node("web"))["counters"]["life"] != before["life"]
    host.systemctl("stop", "web")
    assert far.ask("resources", node=node("web"))["counters"] is None
