"""Control groups: of this machine where they are there, whichever version; texts and a fake tree besides."""

import contextlib
import os
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Iterator
from pathlib import Path

import psutil
import pytest

from engine import ROOT, undo
from engine.drivers.process import Process
from engine.errors import Refused
from engine.faults.throttle import Throttle
from engine.host.control_groups import cgroups, hierarchies
from engine.host.control_groups.hierarchies import Mount
from engine.host.processes import identity, status
from engine.target import Node
from engine.target.capabilities import Limit
from tests.support.harness.deadline import until
from tests.support.runs.wardens import end_warden

MIB = 2**20
HYBRID = """\
31 23 0:28 / /sys/fs/cgroup ro,relatime - tmpfs tmpfs ro,mode=755
32 31 0:29 / /sys/fs/cgroup/unified rw,relatime shared:9 - cgroup2 cgroup2 rw,nsdelegate
33 31 0:30 / /sys/fs/cgroup/cpu,cpuacct rw,relatime shared:10 - cgroup cgroup rw,cpu,cpuacct
34 31 0:31 / /sys/fs/cgroup/systemd rw,relatime - cgroup cgroup rw,xattr,name=systemd
35 31 0:32 /docker/4f /mnt/my\\040groups rw,relatime - cgroup cgroup rw,memory
"""
# A process that does as it is told, a line at a time: takes memory, forks, keeps a processor busy.
OBEDIENT = """
import os, sys, time
held = []
for line in sys.stdin:
    what, _, much = line.strip().partition(" ")
    if what == "take":
        held.append(os.urandom(int(much) * 2**20))
    if what == "fork":
        pid = os.fork()
        if pid == 0:
            time.sleep(600)
        print(pid, flush=True)
    if what == "burn":
        while True:
            pass
    print("done", flush=True)
"""


class Obedient:
    def __init__(self) -> None:
        self.child = subprocess.Popen(
            [sys.executable, "-c", OBEDIENT], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        self.pid = self.child.pid
        self.driver = Process(pid=self.pid)
        self.node = Node("one", "127.0.0.1:1", control="process", control_params={"pid": self.pid})

    def tell(self, line: str) -> None:
        self.child.stdin.write(f"{line}\n")
        self.child.stdin.flush()

    def hear(self) -> str:
        return self.child.stdout.readline().strip()

    def end(self) -> None:
        if self.child.poll() is None:
            for process in psutil.Process(self.pid).children(recursive=True):
                with contextlib.suppress(psutil.NoSuchProcess):  # it ends with the one before
                    process.kill()
        self.child.kill()
        self.child.communicate()


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    return tmp_path


@pytest.fixture
def mark() -> Iterator[str]:
    if why := cgroups.why_not_available():
        assert os.environ.get("CI") != "true", why
        pytest.skip(why)
    mark = uuid.uuid4().hex
    yield mark
    assert cgroups.remaining_groups(mark) == []


@pytest.fixture
def process(mark: str) -> Iterator[Obedient]:
    """A process in groups of its own, which the tests make, and not in those of whoever runs the tests."""
    process = Obedient()
    made = {hierarchies.parent_for_new_group(group) / f"test-{mark}" for group in homes(os.getpid()).values()}
    for group in made:
        group.mkdir()
        (group / "cgroup.procs").write_text(str(process.pid))
    yield process
    process.end()
    for group in made:
        until(lambda group=group: removed(group))


def removed(group: Path) -> bool:
    try:
        group.rmdir()
    except OSError:
        return not group.exists()
    return True


def homes(pid: int) -> dict[str, Path | None]:
    return {controller: hierarchies.group_directory(pid, controller) for controller in cgroups.CONTROLLERS}


# What the kernel's files say


def test_the_hierarchies_of_a_mixed_host_are_read() -> None:
    mounts = hierarchies.parse_mounts(HYBRID)
    assert [(m.at, m.root, m.version) for m in mounts] == [
        ("/sys/fs/cgroup/unified", "/", 2),
        ("/sys/fs/cgroup/cpu,cpuacct", "/", 1),
        ("/sys/fs/cgroup/systemd", "/", 1),
        ("/mnt/my groups", "/docker/4f", 1),
    ]
    assert [{"cpu", "memory"} & m.controllers for m in mounts] == [set(), {"cpu"}, set(), {"memory"}]


@pytest.mark.parametrize(
    ("text", "groups"),
    [
        ("0::/system.slice/etcd.service\n", {"": "/system.slice/etcd.service"}),
        (
            "4:cpu,cpuacct:/a:b\n3:memory:/\n1:name=systemd:/x\n0::/x\n",
            {"cpu": "/a:b", "cpuacct": "/a:b", "memory": "/", "name=systemd": "/x", "": "/x"},
        ),
        ("", {}),
    ],
)
def test_the_groups_of_a_process_are_read_in_both_versions(text: str, groups: dict[str, str]) -> None:
    assert hierarchies.parse_group_paths(text) == groups


def test_a_group_is_found_where_only_a_part_of_its_hierarchy_is_mounted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    part = Mount(str(tmp_path), "/docker/4f", 1, frozenset({"rw", "memory"}))
    (tmp_path / "sub").mkdir()
    monkeypatch.setattr(hierarchies, "mounted_hierarchies", lambda: [part])
    for path, group in [("/docker/4f/sub", tmp_path / "sub"), ("/docker", None), ("/../other", None)]:
        monkeypatch.setattr(hierarchies, "parse_group_paths", lambda text, path=path: {"memory": path})
        assert hierarchies.group_directory(1, "memory") == group


# A fake directory tree: no kernel behind it


def fake_v2(at: Path, **files: str) -> Path:
    for group in (at, at / "slice", at / "slice" / "it.service"):
        group.mkdir(exist_ok=True)
        (group / "cgroup.controllers").write_text("cpu memory pids\n")
        (group / "cgroup.subtree_control").write_text("memory\n" if group == at else "\n")
        if group != at:
            (group / "cgroup.type").write_text("domain\n")
    for name, text in files.items():
        (at / "slice" / "it.service" / name.replace("_", ".")).write_text(text)
    return at / "slice" / "it.service"


def test_on_a_fake_tree_of_v2_our_group_is_beside_the_leaf_and_below_the_top(tmp_path: Path) -> None:
    leaf = fake_v2(tmp_path)
    assert hierarchies.parent_for_new_group(leaf) == leaf.parent
    assert hierarchies.parent_for_new_group(tmp_path) == tmp_path
    (tmp_path / "cgroup.type").write_text("domain\n")  # as the top of a container's view
    with pytest.raises(Refused, match="topmost visible group"):
        hierarchies.parent_for_new_group(tmp_path)


def test_on_a_fake_tree_of_v2_it_is_seen_where_a_controller_is_not_handed_down(tmp_path: Path) -> None:
    leaf = fake_v2(tmp_path)
    (leaf.parent / "cgroup.controllers").write_text("memory\n")
    assert hierarchies.groups_without_controller(leaf.parent, "cpu") == [str(tmp_path), str(leaf.parent)]
    assert hierarchies.groups_without_controller(leaf.parent, "memory") == [str(leaf.parent)]
    assert hierarchies.groups_without_controller(tmp_path, "memory") == []


def test_on_a_fake_tree_of_v2_limits_are_written_and_stricter_ones_stay(tmp_path: Path) -> None:
    leaf = fake_v2(tmp_path, cpu_max="max 100000\n", memory_max="max\n")
    cgroups._set_limit(leaf, "cpu", 0.25)
    cgroups._set_limit(leaf, "memory", 7 * MIB)
    assert (leaf / "cpu.max").read_text() == "25000 100000"
    assert (leaf / "memory.max").read_text() == str(7 * MIB)
    cgroups._set_limit(leaf, "cpu", 1.0)
    cgroups._set_limit(leaf, "memory", 9 * MIB)
    assert (leaf / "cpu.max").read_text() == "25000 100000"
    assert (leaf / "memory.max").read_text() == str(7 * MIB)


def test_on_a_fake_tree_of_v2_a_controller_that_somebody_uses_by_now_stays(tmp_path: Path) -> None:
    leaf = fake_v2(tmp_path, cpu_max="max 100000\n", cpu_weight="100\n")
    cgroups.disable_controller("cpu", [str(leaf.parent)])
    assert (leaf.parent / "cgroup.subtree_control").read_text() == "-cpu"
    (leaf.parent / "cgroup.subtree_control").write_text("cpu")
    (leaf / "cpu.max").write_text("50000 100000\n")
    cgroups.disable_controller("cpu", [str(leaf.parent)])
    assert (leaf.parent / "cgroup.subtree_control").read_text() == "cpu"


# The real groups of this machine


@pytest.mark.systems
def test_a_throttled_process_gets_little_computing_time_and_all_of_it_again(
    process: Obedient, mark: str
) -> None:
    before = homes(process.pid)
    process.tell("burn")
    captured = process.driver.capture_limits(process.node)

    process.driver.limit(captured, mark, 0.1, None)

    [group] = cgroups.remaining_groups(mark)
    until(lambda: throttled(Path(group)) > 5)
    began, used = time.monotonic(), burnt(process.pid)
    until(lambda: burnt(process.pid) - used > 0.05)
    assert (burnt(process.pid) - used) / (time.monotonic() - began) < 0.6  # asked for: 0.1
    assert "is still there" in process.driver.unlimited(captured, mark).text
    for _ in range(2):
        process.driver.unlimit(captured, mark)
        assert process.driver.unlimited(captured, mark).gone is True
    assert homes(process.pid) == before


def throttled(group: Path) -> int:
    """The number of periods in which the group had used up its processor time."""
    text = dict(line.split() for line in (group / "cpu.stat").read_text().splitlines())
    return int(text["nr_throttled"])


def burnt(pid: int) -> float:
    return sum(psutil.Process(pid).cpu_times()[:2])


@pytest.mark.systems
def test_a_process_that_needs_more_memory_than_it_may_have_is_ended_by_the_kernel(
    process: Obedient, mark: str
) -> None:
    process.tell("take 8")
    assert process.hear() == "done"
    captured = process.driver.capture_limits(process.node)
    process.driver.limit(captured, mark, None, psutil.Process(process.pid).memory_info().rss + 64 * MIB)

    process.tell("take 16")
    assert process.hear() == "done"
    process.tell("take 256")
    assert process.hear() == ""
    assert process.child.wait(30) == -signal.SIGKILL

    process.driver.unlimit(captured, mark)
    assert process.driver.unlimited(captured, mark).gone is True


@pytest.mark.systems
def test_a_limit_below_what_is_held_already_is_refused(process: Obedient, mark: str) -> None:
    process.tell("take 32")
    assert process.hear() == "done"
    with pytest.raises(Refused, match="already uses more memory"):
        process.driver.limit(process.driver.capture_limits(process.node), mark, None, 16 * MIB)


@pytest.mark.systems
def test_what_is_forked_meanwhile_comes_back_too(process: Obedient, mark: str) -> None:
    before = homes(process.pid)
    process.tell("fork")
    elder, _ = int(process.hear()), process.hear()
    captured = process.driver.capture_limits(process.node)
    process.driver.limit(captured, mark, 0.5, 2**34)
    process.tell("fork")
    younger, _ = int(process.hear()), process.hear()
    assert len(cgroups.remaining_groups(mark)) == len(
        {hierarchies.parent_for_new_group(g) for g in before.values() if g}
    )
    for pid in (process.pid, elder, younger):
        assert all(group.name == f"chaosboard-{mark}" for group in homes(pid).values() if group)

    process.driver.unlimit(captured, mark)

    assert homes(process.pid) == homes(elder) == homes(younger) == before


@pytest.mark.systems
def test_only_what_carries_the_mark_is_removed(process: Obedient, mark: str) -> None:
    captured = process.driver.capture_limits(process.node)
    process.driver.limit(captured, mark, 0.5, None)
    process.driver.unlimit(captured, uuid.uuid4().hex)
    assert cgroups.remaining_groups(mark)
    process.driver.unlimit(captured, mark)


@pytest.mark.systems
def test_healing_a_throttle_in_another_process_needs_only_the_record(
    process: Obedient, mark: str, state: Path
) -> None:
    before = homes(process.pid)
    record = undo.inject(
        state, undo.prepare(state, "r", "f0", "throttle", Throttle(cpu=0.2), process.node, 60)
    )
    assert homes(process.pid) != before
    command = [sys.executable, "-m", "engine", "heal", "--all", "--state", str(state)]
    output = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert "is in its own control groups again" in output
    assert homes(process.pid) == before
    assert cgroups.remaining_groups(record.id) == []


@pytest.mark.systems
def test_the_warden_takes_the_limits_away_when_who_set_them_is_killed(
    process: Obedient, mark: str, state: Path
) -> None:
    before = homes(process.pid)
    script = f"""
import time
from pathlib import Path
from engine import undo
from engine.undo import warden
from engine.faults.throttle import Throttle
from engine.target import Node
state = Path({str(state)!r})
node = Node("one", "127.0.0.1:1", control="process", control_params={{"pid": {process.pid}}})
warden.ensure(state)
fault = Throttle(cpu=0.2, memory=2**34)
record = undo.inject(state, undo.prepare(state, "r", "f0", "throttle", fault, node, 600))
print(record.id, flush=True)
while True:
    undo.renew(state, record)
    time.sleep(0.2)
"""
    injector = subprocess.Popen([sys.executable, "-c", script], stdout=subprocess.PIPE, text=True, cwd=ROOT)
    id = injector.stdout.readline().strip()
    assert cgroups.remaining_groups(id)
    injector.kill()
    injector.communicate()

    until(lambda: undo.records(state) == [], undo.LEASE + 30)

    assert cgroups.remaining_groups(id) == []
    assert homes(process.pid) == before
    assert status(identity(process.pid)) != "gone"
    end_warden(state)


@pytest.mark.systems
def test_in_a_real_hierarchy_of_v2_processes_move_beside_their_leaf_and_come_back(
    mark: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """With any controller that v2 has here: where v1 holds cpu and memory, only others are left to v2."""
    top = next(
        (Path(m.at) for m in hierarchies.mounted_hierarchies() if m.version == 2 and m.root == "/"), None
    )
    free = sorted({"hugetlb", "misc", "rdma", "memory"} & set(hierarchies.controllers_of(top) if top else []))
    if not top or not free:
        pytest.skip("no hierarchy of v2 is mounted here with a controller that is free")
    monkeypatch.setattr(cgroups, "CONTROLLERS", (free[0],))
    branch = top / f"test-{mark}"
    (branch / "leaf").mkdir(parents=True)
    handed_down = (top / "cgroup.subtree_control").read_text()
    process = Obedient()
    (branch / "leaf" / "cgroup.procs").write_text(str(process.pid))
    try:
        captured = cgroups.capture([process.pid])
        made = cgroups._create_group(captured, free[0], mark)
        cgroups._move_all_into(made, lambda: {process.pid})
        assert made == branch / f"chaosboard-{mark}"
        assert hierarchies.group_directory(process.pid, free[0]) == made
        assert free[0] in hierarchies.controllers_of(made)
        cgroups.remove_limits(captured, mark)
        assert hierarchies.group_directory(process.pid, free[0]) == branch / "leaf"
        assert (top / "cgroup.subtree_control").read_text() == handed_down
        assert (branch / "cgroup.subtree_control").read_text().split() == []
    finally:
        process.end()
        until(lambda: removed(branch / "leaf"))
        until(lambda: removed(branch))


# Why not


@pytest.mark.systems
def test_a_read_only_mount_and_a_missing_right_are_told_in_words(mark: str) -> None:
    base = hierarchies.parent_for_new_group(next(group for group in homes(os.getpid()).values() if group))
    at = next(m.at for m in hierarchies.mounted_hierarchies() if str(base).startswith(m.at))
    output = asked(["unshare", "-m", "sh", "-c", f'mount -o remount,bind,ro {at} && exec "$@"', "sh"], "")
    assert "mounted read-only" in output
    assert "need root" in asked([], "os.setresuid(65534, 65534, 65534)")


@pytest.mark.systems
def test_without_control_groups_the_reason_names_no_process() -> None:
    hidden = ["unshare", "-m", "sh", "-c", 'umount -l /sys/fs/cgroup && exec "$@"', "sh"]
    why = asked(hidden, "")
    assert why.startswith("Can't limit CPU or memory")
    assert "pid" not in why


def asked(before: list[str], first: str) -> str:
    code = f"import os; from engine.target.capabilities import Limit; from engine.drivers.process import Process; {first}"
    command = [*before, sys.executable, "-c", f"{code}\nprint(Process(pid=1).why_not_offered(Limit))"]
    return subprocess.run(command, capture_output=True, text=True, check=True, cwd=ROOT).stdout


@pytest.mark.systems
def test_the_process_driver_offers_it_where_groups_can_be_made(mark: str) -> None:
    assert Process(pid=1).why_not_offered(Limit) == ""
