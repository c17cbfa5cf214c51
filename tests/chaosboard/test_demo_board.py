"""The demo on the board: registered once however often it starts, and honest about what cannot run."""

from pathlib import Path
from typing import Any

import httpx
import pytest

from apps.dashboard.demo import progress
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.schedules.models import Schedule
from apps.targets.models import Node, Target
from chaosboard.demo import _shop_code, _shop_list, board
from chaosboard.demo.systems import Demo
from engine import ROOT
from engine.errors import Refused
from engine.lab import CannotRun
from engine.lab.cluster import Cluster
from engine.lab.systems.shop import CODE
from engine.stores.etcd.lab import Etcd
from engine.target import Target as Service
from tests.support.rows import factories


def as_the_demo_has_them(system: Cluster) -> list[dict[str, Any]]:
    system.name = f"{system.name.removesuffix(' demo')} demo"
    return system.documents()


@pytest.mark.systems
@pytest.mark.django_db
def test_a_second_demo_uses_what_the_first_registered(
    etcd_cluster: Cluster, valkey_sentinel: Cluster
) -> None:
    for _ in range(2):
        for system in (etcd_cluster, valkey_sentinel):
            board.register(as_the_demo_has_them(system))
            board.experiment_for(system.name)
    assert set(Target.objects.values_list("name", flat=True)) == {
        "etcd demo",
        "valkey demo",
        "valkey demo sentinels",
    }
    assert [e.versions.count() for e in Experiment.objects.all()] == [1, 1]


@pytest.mark.systems
@pytest.mark.django_db
def test_a_service_of_an_earlier_demo_gets_the_addresses_of_this_one(
    etcd_cluster: Cluster, tmp_path: Path
) -> None:
    board.register(as_the_demo_has_them(etcd_cluster))
    other = Cluster(Etcd(), tmp_path, name="etcd demo")
    try:
        other.start()
        board.register(other.documents())
    finally:
        other.stop()
    stored = set(Node.objects.values_list("address", flat=True))
    assert stored == {node.address for node in other.nodes}


def test_what_the_machine_cannot_run_is_said_and_the_demo_goes_on(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines: list[str] = []
    demo = Demo(tmp_path, tmp_path, "http://127.0.0.1:8000", lines.append)

    def cannot(*_args: object) -> None:
        raise CannotRun("etcd demo: there is no etcd for this machine")

    monkeypatch.setattr("engine.lab.fetching.fetch", lambda *_: {})  # also where a server is really missing
    for system in demo.systems:
        monkeypatch.setattr(system, "start", cannot)
    demo.start_systems()
    while not demo.systems_started():
        demo.check()
    assert lines[0].strip() == "etcd demo: there is no etcd for this machine. Continuing without it."
    demo.start_experiments()
    assert lines[-1] == "No demo system can run on this machine. chaosboard is running."
    assert progress.read(tmp_path)[0][:3] == ("etcd demo", "errored", "there is no etcd for this machine.")
    assert demo.has_failed()


@pytest.mark.django_db
def test_the_demo_leaves_a_users_experiment_with_the_same_name_alone() -> None:
    own = factories.experiment(name="Leader failure under load")
    service = factories.target("etcd demo")
    Target.objects.filter(pk=service.pk).update(kind="etcd")
    names = {board.experiment_for("etcd demo").name for _ in range(2)}
    own.refresh_from_db()
    assert (names, own.target.name, own.versions.count()) == ({"Leader failure under load 2"}, "orders", 1)


@pytest.mark.django_db
def test_the_demo_keeps_a_users_schedule_and_never_schedules_a_users_test() -> None:
    shop = factories.target(board.SHOP)
    save_experiment(factories.document(board.SHOP, name="of the demo"), by=board.BY)
    _shop_list.schedule_list(shop)
    assert Schedule.objects.get().cron == "0 6 * * 1"
    Schedule.objects.update(cron="30 9 * * *")
    _shop_list.schedule_list(shop)
    assert Schedule.objects.get().cron == "30 9 * * *"
    Schedule.objects.all().delete()
    save_experiment(factories.document(board.SHOP, name="of a user"), by="ada")
    assert _shop_list.schedule_list(shop) is None


def test_the_tutorial_shows_the_fix_of_the_demo() -> None:
    tutorial = (ROOT / "docs" / "tutorial.md").read_text()
    line = (CODE / _shop_code.FILE).read_text().splitlines(keepends=True).index(_shop_code.WITHOUT_KEY) + 1
    assert f"line {line} of `var/demo/shop/{_shop_code.FOLDER}/{_shop_code.FILE}`" in tutorial
    assert f"-{_shop_code.WITHOUT_KEY}+{_shop_code.WITH_KEY}" in tutorial


@pytest.mark.systems
@pytest.mark.sweep
def test_the_running_shop_charges_a_repeated_order_once_after_the_fix(tmp_path: Path) -> None:
    shop = Cluster(_shop_code.EditableShop(nodes=1, weak=["duplicate-effect"]), tmp_path, name="shop")

    def count_charges(ref: str) -> int:
        url = f"http://{shop.node('api1').address}"
        with httpx.Client(base_url=url, trust_env=False, verify=False, timeout=30) as client:
            login = {"user": "anna", "password": (tmp_path / "customer.password").read_text()}
            client.headers["Authorization"] = f"Bearer {client.post('/login', json=login).json()['token']}"
            for _ in range(2):
                client.post("/orders", json={"item": 1, "ref": ref}).raise_for_status()
            charges = client.get(f"https://{shop.node('payments').address}/charges").json()
        return sum(charge["ref"] == ref for charge in charges)

    try:
        shop.start()
        api = Service.from_dict(shop.document("api"))
        assert count_charges("before") == 2
        assert _shop_code.fix_double_charge(api).is_relative_to(tmp_path)
        assert count_charges("after") == 1
        with pytest.raises(Refused, match="was edited"):
            _shop_code.fix_double_charge(api)
    finally:
        shop.stop()
