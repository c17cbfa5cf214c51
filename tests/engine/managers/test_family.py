"""Which manager a kind, a node or an undo record has. The tests of drivers and faults run the real ones."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from engine import ROOT, kinds, managers
from engine.host import managers as starters
from engine.host.processes import identity
from engine.stores.postgres.kind import Postgres
from engine.stores.postgres.patroni.manager import Patroni
from engine.target import Node
from engine.target.connection import Connection


@pytest.mark.parametrize(
    ("kind", "names", "coordinator", "seconds"),
    [
        ("postgres", ["patroni", "cloudnativepg", "election"], "coordinator of Patroni", 55),
        ("redis", ["sentinel", "election"], "Sentinels", 35),
        ("etcd", ["election"], "", 5),
        ("http", ["election"], "", 0),
    ],
)
def test_a_kind_has_its_usual_manager_first(kind, names, coordinator, seconds) -> None:
    assert [managers.REGISTRY.name_of(type(each)) for each in managers.of_kind(kind)] == names
    assert (managers.usual(kind).coordinator, managers.stock_failover(kind).seconds) == (coordinator, seconds)


def test_a_kind_that_extends_another_has_its_managers() -> None:
    assert Patroni.for_kind(type("Timescale", (Postgres,), {})())
    assert not Patroni.for_kind(kinds.facts_of("mysql"))


def test_a_node_has_the_manager_that_it_reports_or_that_its_connection_names() -> None:
    node = Node("n1", "198.51.100.1:5432")
    assert managers.manager_of(node, "") is None
    assert managers.manager_of(node, "Patroni") == Patroni()
    named = Node("n1", node.address, connection=Connection(manager=["http://:8008"]))
    assert managers.manager_of(named, "") == Patroni()


def test_the_record_of_an_earlier_release_still_has_the_rules_of_its_manager(tmp_path: Path) -> None:
    (tmp_path / "patroni.dynamic.json").write_text(json.dumps({"pause": True}))
    fields = {"data": str(tmp_path), "process": identity(1), "replicates": True}
    patroni, stolon = (
        starters.from_captured({"manager": {"failover": {"name": name, **fields}}})
        for name in ("Patroni", "Stolon")
    )
    assert "Patroni is paused" in patroni.why_not_start()
    assert patroni.why_not_keep_down() == stolon.why_not_start() == ""
    assert "second primary" in stolon.why_not_keep_down()
    assert starters.dump(patroni) == {"failover": {"name": "Patroni", **fields}}


def test_a_host_with_only_psutil_can_import_the_family() -> None:
    code = "import sys; old = {*sys.modules}; from engine import managers; managers.every(); print(*{*sys.modules} - old)"
    modules = subprocess.check_output([sys.executable, "-c", code], cwd=ROOT, text=True).split()
    libraries = {module.partition(".")[0] for module in modules if not module.startswith("_")}
    assert libraries - sys.stdlib_module_names == {"engine", "psutil"}
