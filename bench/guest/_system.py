"""What the kernel and systemd show of a target, read without chaosboard."""

import contextlib
import re
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.guest._targets import NAME, Target, shell

GROUPS = Path("/sys/fs/cgroup")
LIMITS = ("cpu.max", "memory.max", "pids.max", "io.max")
# The modules that other kernels lack, by their published configurations
KERNELS = {
    "debian": (),
    "no-queue": ("nft_queue", "xt_NFQUEUE"),
    "linuxkit": ("nft_numgen", "nft_socket"),
    "wsl2": ("nft_fwd_netdev",),
}


def group(pid: int) -> Path:
    return GROUPS / Path(f"/proc/{pid}/cgroup").read_text().strip().removeprefix("0::/")


def limits(pid: int) -> dict[str, list[str]]:
    """By file, the limits of the process's group and of the groups above it."""
    folders = [folder for folder in (group(pid), *group(pid).parents) if GROUPS in folder.parents]
    texts = {name: [_text(folder / name) for folder in folders] for name in LIMITS}
    return {name: sorted({text for text in found if re.match(r"\d", text)}) for name, found in texts.items()}


def _text(file: Path) -> str:
    return file.read_text().strip() if file.exists() else ""


def state(target: Target) -> dict[str, object]:
    """All that a rollback must put back."""
    pid = target.pid
    if not pid:
        return {"process": "none"}
    network = (
        "nft list tables | grep chaosboard; tc qdisc | cut -d' ' -f2 | sort -u; ip -o link show type ifb"
    )
    place = group(pid).relative_to(GROUPS)
    manager = "" if target.owner == "root" else "--user"
    unit = next(part for part in reversed(place.parts) if part.endswith((".scope", ".service")))
    shown = "-p ActiveState -p MemoryMax -p TasksMax -p CPUQuotaPerSecUSec"
    return {
        "group": str(place),
        "limits": limits(pid),
        "unit": sorted(shell(f"systemctl {manager} show {shown} {unit}", target.owner, check=False).split()),
        "files": re.findall(r"Max open files +(\d+)", Path(f"/proc/{pid}/limits").read_text()),
        "mounts": sorted(line.split()[4] for line in Path(f"/proc/{pid}/mountinfo").open() if _is_ours(line)),
        "network": shell(f'{network}; nsenter -n -t {pid} sh -c "{network}"', check=False),
        "left": shell(
            f"ls -d /run/systemd/system.control/{NAME}* /run/user/*/systemd/user.control/{NAME}*; "
            f"find {GROUPS} -maxdepth 5 -type d -name 'chaosboard-*' ! -name '{NAME}*'; ls -A {target.data}",
            check=False,
        ),
    }


def _is_ours(mount: str) -> bool:
    return "chaosboard" in mount or "resolv.conf" in mount


@contextlib.contextmanager
def without(modules: Sequence[str]) -> Iterator[None]:
    """Unloads these modules, and keeps the kernel from loading them again."""
    file = Path("/run/modprobe.d", f"{NAME}.conf")
    file.parent.mkdir(exist_ok=True)
    file.write_text("".join(f"install {module} /bin/false\n" for module in modules))
    try:
        for module in modules:
            shell(f"test ! -e /sys/module/{module} || rmmod {module}")
        yield
    finally:
        file.unlink()
