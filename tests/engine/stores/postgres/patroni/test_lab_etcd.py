"""The lab of Patroni also starts with an etcd that has only the API v3, as from 3.6 on."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from engine.stores.postgres.patroni import lab


@pytest.mark.parametrize("has_v2", [True, False])
def test_etcd_gets_only_the_flags_that_it_has(
    has_v2: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (etcd := tmp_path / "etcd").write_text(f"#!/bin/sh\necho --data-dir {'--enable-v2' if has_v2 else ''}\n")
    etcd.chmod(0o755)
    monkeypatch.setattr(lab, "ETCD", SimpleNamespace(get=lambda: str(etcd)))
    door = SimpleNamespace(listen="127.0.0.1:1", upstream="127.0.0.1:1")
    site: Any = SimpleNamespace(door=lambda address: door, clear=str, directory=tmp_path)
    place: Any = SimpleNamespace(host="127.0.0.1")
    assert ("--enable-v2=true" in lab._etcd_server(site, place, 1, 2).argv) == has_v2
