from pathlib import Path

from engine.host import ports
from engine.lab.places import loopback
from engine.lab.site import Site


def test_a_port_at_an_offset_is_kept_from_other_labs_too(tmp_path: Path) -> None:
    rows = Site(tmp_path, loopback(3)).ports_with(4000, 4222, 6222)
    assert [ports.claim(client + 4000) for client, _ in rows] == [False] * 3
