"""Sets that nftables 1.1 wrote crash libnftables 1.0.6. The warden outlives them, and no fault begins beside them."""

import struct
import subprocess
import sys

import pytest

from engine import ROOT
from engine.host.network import netlink, networks, nft
from tests.support.network.networks import entering


def write_newer_set() -> None:
    """A table `mesh` with a set whose key is described as version 1.1 does it: by a constant expression."""
    head, batch = struct.pack("!BBH", 1, 0, 0), struct.pack("!BBH", 0, 0, 10)
    key = bytes([0, 4]) + struct.pack("=I", 4) + bytes([1, 0])
    values = {1: b"mesh\0", 2: b"ports\0", 4: struct.pack("!I", 13), 5: struct.pack("!I", 2), 10: bytes(4)}
    values[13] = bytes([3, len(key)]) + key
    new_set = head + b"".join(netlink.attribute(kind, value) for kind, value in values.items())
    nft.order("add table inet mesh")
    with netlink.connect(12) as kernel:
        request = netlink.message(10 << 8 | 9, netlink.ACK | 0x400, new_set)
        netlink.ask(kernel, netlink.message(16, 0, batch) + request + netlink.message(17, 0, batch))


def inside(space, code: str) -> subprocess.CompletedProcess[str]:
    script = f"from engine import state\nfrom engine.host.network import nft; from engine.host.network import sweeping\n{code}"
    command = entering(space.path, sys.executable, "-c", script)
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=120)


@pytest.fixture
def space(net, tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    space = net.spaces[0]
    networks.inside(space.path, lambda: nft.make("left", {"inet": nft.lease(0.001)}))
    networks.inside(space.path, write_newer_set)
    yield space
    networks.inside(space.path, lambda: nft.nft_tables.delete("inet", "mesh"))


def test_own_rules_are_swept_beside_them(space):
    sweep = (
        "sweeping.MIN_IDLE = 0; sweeper = sweeping.Sweeper(state.state_id(state.root()), lambda mark: False)"
    )
    swept = inside(space, f"{sweep}\nwhile nft.marks(): print(*sweeper.sweep(), end='')")
    assert (swept.returncode, swept.stdout) == (0, "left"), swept.stderr


def test_new_rules_are_refused_where_the_library_would_crash(space):
    crashes = inside(space, "nft.order('list tables')").returncode < 0
    made = inside(space, "nft.make('new', {'inet': nft.lease(1)}); nft.drop('new')")
    assert made.returncode == (1 if crashes else 0)
    assert ("can't read the rules that a newer nftables wrote: mesh." in made.stderr) == crashes
    networks.inside(space.path, lambda: nft.drop("left"))


def test_a_trial_that_never_ends_refuses_nothing(space):
    """The sleep stands for libnftables while other faults change the rules faster than it reads them. It is cut off."""
    endless = "nft._TRIAL, nft._TRIAL_TIMEOUT = 'import time; time.sleep(600)', 0.1"
    checked = inside(space, f"{endless}\nnft.refuse_unreadable()")
    assert checked.returncode == 0, checked.stderr
    networks.inside(space.path, lambda: nft.drop("left"))


def test_a_table_that_another_fault_makes_meanwhile_is_not_foreign(net, tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    listed, place = nft.nft_tables.with_sets, net.spaces[0].path

    def with_a_new_table():
        nft.order(nft._table_definition("inet", "sibling", nft.lease(1)))
        return listed()

    monkeypatch.setattr(nft.nft_tables, "with_sets", with_a_new_table)
    monkeypatch.setattr(nft, "_does_library_crash", lambda *_: True)
    try:
        assert networks.inside(place, nft._unreadable_tables) == set()
    finally:
        networks.inside(place, lambda: nft.drop("sibling"))
