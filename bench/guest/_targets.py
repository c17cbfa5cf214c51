"""The units, processes and containers that get the faults. Each has limits, which must outlast every fault."""

import contextlib
import os
import pwd
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from bench.guest._client import Address, comes_true, get
from bench.guest._image import USER
from bench.guest._server import BYSTANDER

NAME = "chaosboard-bench"  # of units, containers and images
FOLDER = Path("/var/tmp", NAME)
SERVER = f"/usr/bin/python3 -IS {FOLDER}/server.py"
RECORDS = b"r" * 4096
LIMITS = "-p MemoryMax=200M -p TasksMax=50 -p CPUQuota=80%"
CONTAINER = (
    f"--restart always --memory 200m --pids-limit 50 --cpus 0.8 --dns {BYSTANDER[0]} --stop-signal INT "
    f"-v /usr:/usr:ro -v {FOLDER}/server.py:{FOLDER}/server.py:ro"
)


@dataclass(frozen=True)
class Target:
    name: str
    kind: str  # unit, process or container
    port: int
    owner: str = "root"  # who runs it
    injector: str = "root"  # who runs chaosboard
    engine: str = ""  # of a container: docker or podman
    driver: dict[str, object] = field(default_factory=dict)

    @property
    def id(self) -> str:
        return f"{NAME}-{self.port}"

    @property
    def address(self) -> Address:
        return "127.0.0.1", self.port

    @property
    def data(self) -> Path:
        return FOLDER / str(self.port)

    @property
    def pid(self) -> int:
        """0 while it does not run."""
        found = subprocess.run(
            ["pgrep", "-of", f"^[^ ]*python3 .*server.py {self.port} "], capture_output=True
        )
        return int(found.stdout or 0)


def targets() -> list[Target]:
    if subprocess.run(["id", USER], capture_output=True).returncode:
        shell(f"useradd --create-home {USER}")
    rootless = f"unix:///run/user/{pwd.getpwnam(USER).pw_uid}/podman/podman.sock"

    def unit(port: int, **more: object) -> dict[str, object]:
        return {"systemd": {"unit": f"{NAME}-{port}.service", **more}}

    def container(port: int, **more: object) -> dict[str, object]:
        return {"docker": {"container": f"{NAME}-{port}", **more}}

    podman = container(8074, base_url="unix:///run/podman/podman.sock")
    return [
        Target("unit", "unit", 8071, driver=unit(8071)),
        Target("unit-process", "unit", 8071, driver={"process": {"port": 8071}}),
        Target("process", "process", 8072, driver={"process": {"port": 8072}}),
        Target("docker", "container", 8073, engine="docker", driver=container(8073)),
        Target("podman", "container", 8074, engine="podman", driver=podman),
        Target("rootless", "container", 8075, USER, "root", "podman", container(8075, base_url=rootless)),
        Target("user-unit", "unit", 8076, USER, USER, driver=unit(8076, user_manager=True)),
        Target("user-process", "process", 8077, USER, USER, driver={"process": {"port": 8077}}),
        Target("user-podman", "container", 8075, USER, USER, "podman", container(8075)),
    ]


def environment(user: str) -> dict[str, str]:
    account = pwd.getpwnam(user)
    return {
        "HOME": account.pw_dir,
        "PATH": "/usr/sbin:/usr/bin",
        "LANG": "C.UTF-8",
        "XDG_RUNTIME_DIR": f"/run/user/{account.pw_uid}",
        "CHAOSBOARD_STATE": f"{FOLDER}/state-{user}",
        "CHAOSBOARD_DISCOVERY_PORTS": "8071-8099",
    }


def shell(script: str, user: str = "root", *, check: bool = True) -> str:
    account = pwd.getpwnam(user)
    done = subprocess.run(
        ["sh", "-ec" if check else "-c", script],
        cwd="/",
        env=environment(user),
        user=account.pw_uid,
        group=account.pw_gid,
        extra_groups=[],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
    )
    if check and done.returncode:
        raise RuntimeError(f"{script.strip()} failed: {done.stderr.strip()[-500:]}")
    return done.stdout.strip()


@contextlib.contextmanager
def bystander() -> Iterator[None]:
    """What all targets call and ask for names, and the files that they share."""
    shutil.rmtree(FOLDER, ignore_errors=True)
    FOLDER.mkdir()
    FOLDER.chmod(0o777)
    shutil.copy(Path(__file__).with_name("_server.py"), FOLDER / "server.py")
    (FOLDER / "resolv.conf").write_text(f"nameserver {BYSTANDER[0]}\n")
    try:
        shell(f"""
            ip address replace {BYSTANDER[0]}/32 dev lo
            systemd-run -q --unit {NAME}-bystander {SERVER} {BYSTANDER[1]} {FOLDER}
            systemd-run -q --unit {NAME}-names {SERVER} 53
            loginctl enable-linger {USER}
            cd {FOLDER}; mkdir -p image/usr image/tmp image/etc
            for name in bin lib lib64 sbin; do ln -s usr/$name image/$name; done
            tar -C image -cf image.tar .
        """)
        comes_true(Path(environment(USER)["XDG_RUNTIME_DIR"], "bus").exists)
        yield
    finally:
        script = f"""
            systemctl stop {NAME}-bystander {NAME}-names
            ip address del {BYSTANDER[0]}/32 dev lo
            pkill -f 'engine.undo.warde[n] --state {FOLDER}'
        """
        shell(script, check=False)


@contextlib.contextmanager
def running(chosen: Sequence[Target]) -> Iterator[None]:
    servers = {target.port: target for target in chosen}.values()
    try:
        for target in servers:
            start(target)
        yield
    finally:
        for target in servers:
            remove(target)


def start(target: Target) -> None:
    shell(f"mkdir -p {target.data}", target.owner)
    (target.data / "records").write_bytes(RECORDS)
    shutil.chown(target.data / "records", target.owner)
    command, manager = f"{SERVER} {target.port} {target.data}", "" if target.owner == "root" else "--user"
    if target.kind == "unit":
        names = f"BindReadOnlyPaths={FOLDER}/resolv.conf:/etc/resolv.conf" if not manager else ""
        settings = [f"ExecStart={command}", "Restart=always", names, *LIMITS.split()[1::2]]
        _unit_file(target).write_text(
            "\n".join(["[Unit]", "StartLimitIntervalSec=0", "[Service]", *settings, ""])
        )
        script = f"systemctl {manager} daemon-reload; systemctl {manager} start {target.id}"
    elif target.kind == "process":
        script = f"setsid -f systemd-run {manager} -q --scope --unit {target.id} {LIMITS} {command} >/dev/null 2>&1"
    else:
        ports = f"-p 127.0.0.1:{target.port}:{target.port} -p 127.0.0.1:{target.port}:{target.port}/udp"
        script = f"""
            systemctl {manager} start {target.engine}.socket
            {target.engine} import {FOLDER}/image.tar {NAME}
            {target.engine} run -d --name {target.id} {CONTAINER} {ports} -v {target.data}:{target.data} {NAME} {command}
        """
    if target.owner != "root" and target.kind == "process":  # only the user's own manager may move it
        script = f"systemd-run --user -q --wait -p KillMode=process sh -c '{script}'"
    shell(script, target.owner)
    if not comes_true(lambda: get(target.address).status):
        raise RuntimeError(f"{target.name} did not start.")


def remove(target: Target) -> None:
    manager = "" if target.owner == "root" else "--user"
    if target.kind == "container":
        shell(
            f"{target.engine} kill {target.id}; {target.engine} rm -f {target.id}", target.owner, check=False
        )
    elif target.kind == "unit":
        shell(f"systemctl {manager} stop {target.id}", target.owner, check=False)
        _unit_file(target).unlink(missing_ok=True)
    if pid := target.pid:
        os.kill(pid, 9)
    comes_true(lambda: not target.pid)
    shell(f"systemctl {manager} reset-failed '{target.id}.*'", target.owner, check=False)


def _unit_file(target: Target) -> Path:
    folder = "/run/systemd/system" if target.owner == "root" else "/run/systemd/user"
    Path(folder).mkdir(exist_ok=True)
    return Path(folder, f"{target.id}.service")
