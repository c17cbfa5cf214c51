"""A Docker engine of the tests' own: with its own processes, network, mounts and control groups.

It is started in namespaces of its own, so nothing of it is left when it is killed, and no network of
this host is touched. Its pids are those of its namespace: `proc` finds them. There is no registry: the
one image is made of busybox and Valkey.
"""

import io
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import docker
import psutil
import pytest

from engine.host.namespaces import enter_network
from engine.lab.programs import VALKEY
from tests.support.harness.deadline import until

IMAGE = "chaos-busybox:local"
PATH = f"{os.environ.get('PATH', '')}:/usr/sbin:/sbin"
NEEDED = ("dockerd", "containerd", "runc", "unshare", "nsenter", "busybox")
GROUPS = Path("/sys/fs/cgroup")
V2 = (GROUPS / "cgroup.controllers").exists()
# $1 is a folder, hidden under file systems in memory; only the socket's is the host's
SCRIPT = """
mount -t tmpfs none /run && mount -t tmpfs none "$1/own" && busybox ip link set lo up &&
while dockerd --data-root "$1/own/data" --exec-root "$1/own/exec" --pidfile "$1/own/pid" \
  --host "unix://$1/socket" --host unix:///run/docker.sock --iptables="$3" --storage-driver overlay2 \
  --exec-opt native.cgroupdriver=cgroupfs --cgroup-parent "/$2"; do :; done
"""

FETCH = """
import socket, sys
with socket.create_connection((sys.argv[1], 80), timeout=1) as web:
    web.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
    print(web.makefile().read().splitlines()[-1], end="")
"""


def missing() -> str:
    """Why no engine can be started here; "" where one can."""
    if os.name != "posix" or os.geteuid() != 0:
        return "a Docker engine of our own needs root"
    lacking = [program for program in NEEDED if not shutil.which(program, path=PATH)]
    return f"missing: {', '.join(lacking)}; install docker.io and busybox-static" if lacking else ""


@contextmanager
def running(*, firewall: bool = False) -> "Iterator[DockerEngine]":
    """An engine for a while; skips the test where none can be started, which with CI=true is a failure."""
    if why := missing():
        assert os.environ.get("CI") != "true", why
        pytest.skip(why)
    engine = DockerEngine(firewall=firewall)
    try:
        yield engine
    finally:
        engine.end()


@pytest.fixture(scope="module")
def docker_engine() -> "Iterator[DockerEngine]":
    with running() as engine:
        yield engine


class DockerEngine:
    """With `firewall`, the engine keeps its networks apart by iptables, as it does by default."""

    def __init__(self, *, firewall: bool = False) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="cbd"))  # short: a socket's path has 107 characters
        (self.folder / "own").mkdir()
        self.group = f"chaosboard-test-{os.getpid()}"
        self.url = f"unix://{self.folder}/socket"
        self.log = open(self.folder / "log", "wb")  # noqa: SIM115 - as long as the engine
        self.process = subprocess.Popen(
            ["unshare", "--fork", "--kill-child", "--pid", "--mount-proc", "--net", "--mount", "--",
             "sh", "-c", SCRIPT, "sh", str(self.folder), self.group, str(firewall).lower()],
            stdout=self.log, stderr=self.log, env={**os.environ, "PATH": PATH},
        )  # fmt: skip
        try:
            until(self._answers)
            self.client = docker.DockerClient(base_url=self.url, timeout=30)
            self.api = self.client.api
            self.make_image("chaos-busybox", 6379)
        except BaseException:
            self.end()
            raise

    def make_image(
        self, name: str, port: int, programs: Sequence[str] = (), files: Mapping[str, str] | None = None
    ) -> None:
        """An image `name:local` that exposes `port`; `programs` of this host and `files` are added to its own."""
        content = root_file_system(programs, files or {})
        self.api.import_image_from_data(content, repository=name, tag="local", changes=[f"EXPOSE {port}"])

    def _answers(self) -> bool:
        assert self.process.poll() is None, (self.folder / "log").read_text()
        try:
            client = docker.DockerClient(base_url=self.url, timeout=5)
            client.close()
            return True
        except docker.errors.DockerException:
            return False

    @property
    def pid(self) -> int:
        """The pid of dockerd on this host."""
        family = psutil.Process(self.process.pid).children(recursive=True)
        return next(process.pid for process in family if process.name() == "dockerd")

    def restart(self) -> None:
        """Ends the engine in good order, with its containers, and waits until the next one answers."""
        old = psutil.Process(self.pid)
        old.terminate()
        until(lambda: not old.is_running())
        until(self._answers)

    def run(self, name: str = "", command: str = "sleep 600", **how: Any) -> Any:
        """A container whose first process runs `command` and ends in good order at SIGTERM."""
        script = f"trap 'exit 0' TERM; {command} & wait"
        how = {"network_mode": "none", **how} if "network" not in how else how
        container = self.client.containers.run(
            IMAGE, ["sh", "-c", script], name=name or None, detach=True, stop_signal="TERM", **how
        )
        until(lambda: self._has_begun(container.attrs["State"]["Pid"]))
        return container

    def _has_begun(self, pid: int) -> bool:
        """Whether the first process of a container has set its trap and started its command, or has ended."""
        try:
            return bool((self.proc(pid) / "task" / str(pid) / "children").read_text())
        except OSError:
            return True

    def output(self, container: Any, *command: str) -> str:
        """What a program prints in the container.

        `exec_run` loses the output that arrives together with the headers, as on a busy machine (docker/docker-py#3332).
        """
        id = self.api.exec_create(container.id, command)["Id"]
        answer = self.api.post(f"{self.api.base_url}/exec/{id}/start", json={"Detach": False})
        answer.raise_for_status()
        frames, printed = io.BytesIO(answer.content), b""
        while header := frames.read(8):  # the stream in four bytes, and the length in four
            printed += frames.read(int.from_bytes(header[4:]))
        return printed.decode()

    def clear(self) -> None:
        for container in self.client.containers.list(all=True):
            container.remove(force=True)
        self.client.networks.prune()

    # What the kernel says

    def proc(self, pid: int) -> Path:
        """The folder of a process of this engine in /proc."""
        return Path(f"/proc/{self.pid}/root/proc/{pid}")

    def inner(self, pid: int) -> int:
        """The pid on this host of a process of this engine."""
        space = os.stat(f"/proc/{self.pid}/ns/pid").st_ino
        for process in psutil.Process(self.process.pid).children(recursive=True):
            try:
                status = Path(f"/proc/{process.pid}/status").read_text()
            except (FileNotFoundError, ProcessLookupError):  # it has just ended
                continue
            spaces = re.search(r"^NSpid:(.*)$", status, re.MULTILINE)
            if spaces and str(pid) in spaces[1].split()[1:2]:
                return process.pid
        raise LookupError(f"no process {pid} in the namespace {space}")

    def frozen(self, id: str) -> bool:
        if V2:
            return "frozen 1" in (GROUPS / self.group / id / "cgroup.events").read_text()
        return (GROUPS / "freezer" / self.group / id / "freezer.state").read_text().strip() == "FROZEN"

    def limits(self, id: str) -> tuple[float | None, int | None]:
        """Processors and bytes; None for no limit."""
        if V2:
            group = GROUPS / self.group / id
            quota, period = (group / "cpu.max").read_text().split()
            memory = (group / "memory.max").read_text().strip()
        else:
            cpu = GROUPS / "cpu" / self.group / id
            quota, period = ((cpu / f"cpu.cfs_{kind}_us").read_text().strip() for kind in ("quota", "period"))
            memory = (GROUPS / "memory" / self.group / id / "memory.limit_in_bytes").read_text().strip()
        none = ("max", "-1", str(2**63 - 4096))
        return None if quota in none else int(quota) / int(period), None if memory in none else int(memory)

    def disk_limits(self, id: str) -> str:
        """What the kernel says of the limits on reading and writing disks."""
        group = GROUPS / self.group / id if V2 else GROUPS / "blkio" / self.group / id
        return "".join(
            file.read_text() for file in sorted(group.glob("io.max" if V2 else "*.throttle.*_device"))
        )

    def members(self, id: str) -> list[str]:
        """The processes in the control group that limits the memory of a container."""
        group = GROUPS / self.group / id if V2 else GROUPS / "memory" / self.group / id
        return (group / "cgroup.procs").read_text().split()

    def interfaces(self, pid: int) -> set[str]:
        """Of the network namespace of a process, but its loopback."""
        lines = (self.proc(pid) / "net" / "dev").read_text().splitlines()[2:]
        return {line.split(":")[0].strip() for line in lines} - {"lo"}

    @contextmanager
    def joined(self) -> Iterator[None]:
        """While this lasts, this thread, and all that it starts, is on the host of the engine's networks."""
        with open("/proc/thread-self/ns/net") as home:
            enter_network(f"/proc/{self.pid}/ns/net")
            try:
                yield
            finally:
                enter_network(f"/proc/self/fd/{home.fileno()}")

    def fetch(self, host: str) -> str:
        """What the web server at an address of the engine's networks answers; "" where there is no answer."""
        command = ["nsenter", f"--net=/proc/{self.pid}/ns/net", sys.executable, "-S", "-c", FETCH, host]
        return subprocess.run(command, capture_output=True, text=True).stdout

    def end(self) -> None:
        self.process.kill()  # and the kernel ends all in its namespace
        self.process.wait()
        self.log.close()
        for group in [*sorted(GROUPS.glob(f"*/{self.group}")), GROUPS / self.group]:
            until(lambda group=group: remove_group(group))
        shutil.rmtree(self.folder)


def remove_group(group: Path) -> bool:
    """A control group can be removed only when its last process is gone."""
    try:
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)
    except OSError:
        return not group.exists()
    return True


def root_file_system(programs: Sequence[str], files: Mapping[str, str]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as tar:
        busybox = os.path.realpath(shutil.which("busybox", path=PATH) or "")
        tar.add(busybox, "bin/busybox")
        valkey = os.path.realpath(VALKEY.get())
        tar.add(valkey, "bin/valkey")
        for program in programs:
            tar.add(program, f"bin/{os.path.basename(program)}")
        for library in {
            library for program in (busybox, valkey, *programs) for library in libraries(program)
        }:
            tar.add(os.path.realpath(library), library.lstrip("/"))
        for name in ("sh", "sleep", "httpd", "wget"):
            link = tarfile.TarInfo(f"bin/{name}")
            link.type, link.linkname = tarfile.SYMTYPE, "busybox"
            tar.addfile(link)
        for path, text in {"www/index.html": "ok", **files}.items():
            file = tarfile.TarInfo(path)
            file.size, file.mode = len(text), 0o755
            tar.addfile(file, io.BytesIO(text.encode()))
    return buffer.getvalue()


def libraries(program: str) -> list[str]:
    """What a program needs where it is not a static one."""
    printed = subprocess.run(["ldd", program], capture_output=True, text=True).stdout
    return re.findall(r"(/\S+) \(0x", printed)
