"""What each fault must do while it is active. A check returns its figure, or raises AssertionError."""

import os
import time
from collections.abc import Callable
from pathlib import Path

from bench.guest import _system
from bench.guest._client import DATAGRAMS, comes_true, get, median_above, round_trips, typical
from bench.guest._server import BIG, BYSTANDER, WORKER
from bench.guest._targets import RECORDS, Target, shell

Check = Callable[[Target, bytes], str]  # takes the target, and what it answered before the fault
UNTOUCHED = 0.002  # seconds
TOLERANCE = 0.05


def _near(seen: float, wanted: float, tolerance: float) -> None:
    assert abs(seen - wanted) <= tolerance, f"measured {seen:.4g} instead of {wanted:g}"


def _others(target: Target) -> str:
    """Neither the target's own calls nor the bystander may notice a fault between the target and its clients."""
    bystander = typical(BYSTANDER).total
    assert bystander < UNTOUCHED, f"the bystander took {bystander * 1e3:.1f} ms"
    script = (  # in the target's network, since a request to the target may not get through
        "from bench.guest._client import typical; from bench.guest._server import BYSTANDER;"
        "answer = typical(BYSTANDER); print(answer.total if answer.status else 9)"
    )
    own = float(shell(f"cd {Path(__file__).parents[2]}; nsenter -n -t {target.pid} python3 -Sc '{script}'"))
    assert own < UNTOUCHED, f"its own call took {own * 1e3:.1f} ms"
    return f"own call {own * 1e3:.1f} ms, bystander {bystander * 1e3:.1f} ms"


def delayed(seconds: float) -> Check:
    def check(target: Target, life: bytes) -> str:
        answer = typical(target.address)
        assert answer.connect < 5 * UNTOUCHED, f"the handshake took {answer.connect * 1e3:.0f} ms"
        _near(answer.total, seconds, TOLERANCE * seconds)
        return f"{answer.total * 1e3:.1f} ms, {_others(target)}"

    return check


def returned(share: float) -> Check:
    """Of the datagrams, which the fault may hit on both ways. The tolerance is four standard deviations."""

    def check(target: Target, life: bytes) -> str:
        seen = len(round_trips(target.address)) / DATAGRAMS
        _near(seen, share, 0.13 if share else 0)
        return f"{seen:.0%} came back, {_others(target)}"

    return check


def reordered(target: Target, life: bytes) -> str:
    times = round_trips(target.address)
    share, delay = sum(each > 0.04 for each in times) / DATAGRAMS, median_above(times, 0.04)
    _near(share, 0.36, 0.1)
    _near(delay, 0.05, 0.005)
    return f"{share:.0%} came {delay * 1e3:.1f} ms late, {_others(target)}"


def narrowed(target: Target, life: bytes) -> str:
    answer = get(target.address, "big")
    assert len(answer.body) == BIG, answer.body[:40]
    _near(answer.total, 1.5, 0.15)
    return f"{answer.total:.2f} s, {_others(target)}"


def corrupted(target: Target, life: bytes) -> str:
    """The client must read the flipped bits: a checksum that drops the packet would make it a loss."""
    bodies = [get(target.address, "big", 1).body for _ in range(12)]
    changed = sum(len(body) == BIG and body != b"x" * BIG for body in bodies)
    assert changed, "no answer was changed"
    return f"{changed} of 12 answers changed, {_others(target)}"


def silent(target: Target, life: bytes) -> str:
    answer = get(target.address, timeout=0.5)
    assert not answer.status, "it answers"
    assert get(BYSTANDER).status == 200, "the bystander does not answer"
    return answer.body.decode()


def out_of_files(target: Target, life: bytes) -> str:
    get(target.address, timeout=0.5)  # a waiting accept() has its descriptor already
    return silent(target, life)


def restarted(target: Target, life: bytes) -> str:
    assert comes_true(lambda: get(target.address, timeout=0.5).body != life, 15), "the old process answers"
    return "the old process is gone"


def without_worker(target: Target, life: bytes) -> str:
    assert not shell(f"pgrep -P {target.pid} -xf '{WORKER}'", check=False), "the worker runs"
    assert get(target.address).body == life, "the main process has ended too"
    return "the worker is gone"


def answers(path: str, *wanted: bytes, least: float = 0.0) -> Check:
    """A request gets one of the `wanted` bodies, or else the status; the server's work takes at `least` seconds."""

    def check(target: Target, life: bytes) -> str:
        comes_true(lambda: target.pid and get(target.address, timeout=0.5).body != b"ConnectionRefusedError")
        answer = get(target.address, path, 10)
        assert not wanted or answer.body in wanted or b"%d" % answer.status in wanted, answer.body[:60]
        assert answer.work >= least, f"took {answer.work:.3f} s"
        assert get(BYSTANDER).status == 200, "the bystander does not answer"
        return f"{answer.status} {answer.body[:30].decode()}, {answer.work * 1e3:.0f} ms"

    return check


def limited(file: str, text: str) -> Check:
    """The target stays in its unit, scope or container."""

    def check(target: Target, life: bytes) -> str:
        pid = target.pid
        assert any(text in each for each in _system.limits(pid)[file]), _system.limits(pid)
        assert target.kind == "container" or _system.group(pid).stem == target.id, _system.group(pid)
        return f"{file} {text}"

    return check


def _actors() -> list[Path]:
    """The folders in /proc of the processes that chaosboard has started for a fault."""
    pids = shell("grep -ls CHAOSBOARD_MARK= /proc/[0-9]*/environ", check=False).split()
    return [Path(file).parent for file in pids]


def loaded(file: str, field: int, least: int) -> Check:
    """A figure in a file of /proc grows beyond `least` for the processes of the fault, in the group of a container."""

    def check(target: Target, life: bytes) -> str:
        def figure() -> int:
            group = _system.group(target.pid)
            actors = [a for a in _actors() if not target.engine or group.name in (a / "cgroup").read_text()]
            return sum(int((actor / file).read_text().split()[field]) for actor in actors)

        assert comes_true(lambda: figure() >= least, 10), f"{file} shows {figure()}"
        return f"{file}: {figure()}"

    return check


def free_space(target: Target) -> int:
    disk = os.statvfs(target.data)
    return disk.f_bavail * disk.f_frsize


def filled(target: Target, life: bytes) -> str:
    files = [*target.data.iterdir(), *(file for actor in _actors() for file in (actor / "fd").iterdir())]
    taken = max(file.stat().st_blocks * 512 for file in files if file.is_file())
    assert taken >= 64 << 20, f"the largest file takes {taken} bytes"
    return f"a file takes {taken >> 20} MiB"


def damaged(target: Target, life: bytes) -> str:
    assert comes_true(lambda: get(target.address, "read").status == 200)
    assert get(target.address, "read").body != RECORDS, "it reads its file as it was"
    return "it reads a changed file"


def ahead(target: Target, life: bytes) -> str:
    def skew() -> float:
        answer = get(target.address, "time")
        return float(answer.body) - time.time() if answer.status else 0.0

    assert comes_true(lambda: abs(skew() - 3600) < 5, 10), f"its clock is {skew():.0f} s ahead"
    return "3600 s ahead"
