"""The address of a Kubernetes Service leads to its pods and their whole cluster."""

import shlex
import sys
from pathlib import Path

import pytest
import yaml

from engine import inspection
from engine.__main__ import main
from engine.clients.application import access_to
from engine.errors import BadInput
from engine.inspection.members import from_outside, to_pods
from engine.inspection.ports.protocols import run_in_thread
from engine.target import urls
from tests.support.databases.logins import started
from tests.support.kubernetes.fixtures import server, state
from tests.support.kubernetes.stores import PASSWORD, Stores, owner, stores
from tests.support.kubernetes.workloads import env, live

__all__ = ["live", "server", "state", "stores"]
pytestmark = pytest.mark.systems
MEMBER = {"cluster": "db", "part": "member"}
LISTEN = "import socket, sys, time; s = socket.create_server(('127.0.0.1', int(sys.argv[1]))); time.sleep(60)"


def of_operator(stores: Stores) -> list[str]:
    """Adds a primary and a replica, beside a Job and another cluster. Returns the addresses of the members."""
    ips = [
        stores.pod(f"db-{i}", owner("Store", "db"), MEMBER | {"role": role, "version": "7"})
        for i, role in enumerate(("primary", "replica"), 1)
    ]
    stores.pod("db-3-join", owner("Job", "db-3-join", "batch/v1"), {"cluster": "db"})
    stores.pod("other-1", owner("Store", "other"), MEMBER | {"cluster": "other", "role": "primary"})
    stores.service("db-rw", {"cluster": "db", "role": "primary"}, "127.2.0.1")
    stores.service("db-all", {"cluster": "db"}, "127.2.0.2")
    stores.service("db-pods", {"cluster": "db"}, "None")
    return ips


def pods_of(found: inspection.Discovered) -> dict[str, object]:
    pods = found.service.selector["kubernetes"]
    return {key: pods[key] for key in ("workload", "labels") if key in pods}


def test_each_address_leads_to_all_pods_and_only_the_leaders_service_is_the_entry(stores: Stores) -> None:
    stores.start(*(ips := of_operator(stores)))
    to_leader = ("db-rw", "db-rw.shop", "db-rw.shop.svc.cluster.local", "127.2.0.1")
    for host in (*to_leader, "db-all.shop.svc", "db-pods.shop", "db-2.shop", "db-2.db-pods.shop.svc", ips[1]):
        (found,) = inspection.read(stores.url(host))
        assert (found.service.name, found.roles) == ("db", {"db-1": "primary", "db-2": "replica"}), host
        assert pods_of(found) == {"labels": MEMBER}
        assert found.service.entry == (f"127.2.0.1:{stores.port}" if host in to_leader else ""), host
    assert inspection.read(stores.url("db-all"))[0].service.connection.url_hosts == []


def test_discovery_lists_the_pods_of_any_controller_by_labels_that_outlast_a_failover(stores: Stores) -> None:
    of_operator(stores)
    found = stores.live.found()
    assert {name: (pods_of(one), one.service.entry) for name, one in found.items()} == {
        "db": ({"labels": MEMBER}, f"127.2.0.1:{stores.port}"),
        "other": ({"labels": MEMBER | {"cluster": "other"}}, ""),
    }


def test_stateful_sets_are_one_cluster_only_if_one_names_the_other(stores: Stores) -> None:
    def add(release: str, part: str, **container: object) -> str:
        labels = {"app.kubernetes.io/instance": release, "part": part}
        stores.service(f"{release}-{part}", labels, f"127.2.{len(release)}.{len(part)}")
        of = stores.stateful_set(f"{release}-{part}", 1, labels)
        return stores.pod(f"{release}-{part}-0", of, labels, **container)

    stores.start(add("kv", "primary"), add("kv", "read", **env(PRIMARY_HOST="kv-primary")))
    add("app", "cache")
    add("app", "sessions")
    assert set(stores.live.found()) == {"kv", "app-cache", "app-sessions"}
    (found,) = inspection.read(stores.url("kv-primary.shop"))
    assert found.roles == {"kv-primary-0": "primary", "kv-read-0": "replica"}
    assert pods_of(found) == {"labels": {"app.kubernetes.io/instance": "kv"}}
    assert found.service.entry == f"127.2.2.7:{stores.port}"


def test_a_pooler_is_the_entry_address_and_no_node(stores: Stores) -> None:
    primary, replica = of_operator(stores)
    pooler = stores.pod("proxy-1", owner("Proxy", "proxy"), {"app": "proxy"}, image="haproxy")
    stores.service("proxy", {"app": "proxy"}, "127.2.0.9")
    stores.start(f"{primary} {pooler}", replica)
    (found,) = inspection.read(stores.url("proxy.shop"))
    assert (list(found.roles), found.service.entry) == (["db-1", "db-2"], f"127.2.0.9:{stores.port}")


def test_servers_behind_a_service_without_a_selector_name_their_pods(stores: Stores, monkeypatch) -> None:
    primary, replica = of_operator(stores)
    stores.service("by-hand", {}, front := "127.2.0.8")
    stores.start(f"{primary} {front}", replica)
    monkeypatch.setattr(to_pods, "without_domain", lambda host: "by-hand.shop")  # as if it had that name
    found = inspection.discover_at(stores.url(front))
    assert (list(found.main.roles), found.problems) == (["db-1", "db-2"], {})


def test_clients_ask_sentinel_sidecars_through_their_service(stores: Stores) -> None:
    of = stores.stateful_set("cache", 2, {"app": "cache"})
    stores.start(*(stores.pod(f"cache-{i}", of, {"app": "cache"}) for i in range(2)), sentinels=True)
    stores.service("cache", {"app": "cache"}, "127.2.0.3")
    assert stores.live.found()["cache"].service.entry == ""
    of_sentinels = f"redis+sentinel://:{PASSWORD}@cache.shop:{stores.sentinel_port}/orders"
    for url in (stores.url("cache.shop"), of_sentinels):
        sentinels, servers = (one.service for one in inspection.read(url))
        assert (servers.name, servers.entry, servers.depends_on) == ("cache", "", ("cache-sentinel",))
        assert [node.port for node in sentinels.nodes] == [stores.sentinel_port] * 2
        route = run_in_thread(access_to(servers, [sentinels], live=False)).route
        assert (route.addresses, bool(route.sentinels)) == ((f"127.2.0.3:{stores.sentinel_port}",), True)


def test_a_name_of_several_namespaces_is_refused(stores: Stores) -> None:
    of_operator(stores)
    stores.pod("db-1", owner("Store", "db"), MEMBER, namespace="staging")
    stores.service("db-rw", MEMBER, "127.2.1.1", "staging")
    with pytest.raises(BadInput, match="db-rw exists in the namespaces shop and staging"):
        inspection.read(stores.url("db-rw"))


def test_other_urls_work_without_the_cluster(stores: Stores, tmp_path: Path) -> None:
    stores.start("127.0.0.1")
    stores.start("127.3.0.1")
    assert inspection.discover_at(stores.url("127.0.0.1")).main.answers
    assert not stores.live.server.asked("GET", "pods")
    stores.live.server.kubeconfig(tmp_path / "config", url="http://127.0.0.1:1")
    found = inspection.discover_at(stores.url("127.3.0.1"))
    assert (found.main.answers, found.problems) == (True, {})


def test_init_writes_the_selector_with_the_image_and_refuses_an_unknown_context(
    stores: Stores, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stores.start(*of_operator(stores))
    command = ["init", stores.url("db-rw.shop"), "-o", str(tmp_path / "app.yaml"), "--image", "own:1"]
    assert main([*command, "--context", "gone"]) == 3
    assert "context “gone” is missing" in capsys.readouterr().err
    config = yaml.safe_load((tmp_path / "config").read_text())
    (tmp_path / "config").write_text(yaml.safe_dump(config | {"current-context": "gone"}))
    assert main([*command, "--context", "tests"]) == 0
    (written,) = yaml.safe_load((tmp_path / "app.yaml").read_text())["targets"]
    pods = written["selector"]["kubernetes"]
    assert (pods["labels"], pods["image"], pods["context"]) == (MEMBER, "own:1", "tests")


def test_pods_out_of_reach_give_the_commands_for_the_cluster(
    stores: Stores, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def unanswered(host: str, port: int) -> None:
        raise TimeoutError

    of_operator(stores)
    command = ["assess", stores.url("db-rw.shop"), "--allow-data-loss"]
    assert main(command) == 3
    assert "No server answers" in capsys.readouterr().err  # a refusal comes from the pod itself
    monkeypatch.setattr(from_outside, "open_connection", unanswered)
    assert main(command) == 3
    why, install, assess = capsys.readouterr().err.splitlines()
    assert "Can't reach the pods of db in the namespace shop" in why
    assert {"helm", "namespaces={shop}"} <= set(shlex.split(install))
    url = f"redis://:PASSWORD@db-rw.shop.svc:{stores.port}"
    assert assess.endswith(
        f"chaosboard-0 -c web -- python manage.py assess {url} --ask-password --allow-data-loss"
    )


def test_a_forwarded_port_gives_the_command_for_the_installed_pod(
    stores: Stores, capsys: pytest.CaptureFixture[str]
) -> None:
    labels = {"app.kubernetes.io/name": "chaosboard", "app.kubernetes.io/part-of": "chaosboard"}
    stores.cluster.add_pod("ops-chaosboard-0", "tools", labels=labels)
    words = ["port-forward", "-n", "shop", "svc/db-rw", f"{stores.port}:6379"]
    with started([sys.executable, "-c", LISTEN, str(stores.port), *words], stores.port):
        assert main(["assess", stores.url("localhost")]) == 3
    why, assess = capsys.readouterr().err.splitlines()
    assert "is a forwarded port" in why
    assert assess.strip() == (
        "kubectl --context tests -n tools exec -it ops-chaosboard-0 -c web -- "
        "python manage.py assess redis://:PASSWORD@db-rw.shop.svc:6379 --ask-password"
    )


def test_the_secrets_of_a_printed_url_are_asked_for() -> None:
    url = urls.with_placeholders(
        "redis+sentinel://:one@localhost:1/orders?sentinel_password=two", ["s.shop:2"]
    )
    assert "one" not in url
    assert "two" not in url
    read = urls.read(urls.fill_placeholders(url, lambda name: f"{name} @/#%41"))
    expected = urls.read(
        "redis+sentinel://:password%20%40%2F%23%2541@s.shop:2/orders?sentinel_password=sentinel_password%20%40%2F%23%2541"
    )
    assert read == expected


def test_the_error_of_a_selector_is_shown(
    stores: Stores, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    pods = {"workload": "statefulset/typo", "namespace": "shop", "port": 1}
    document = {
        "target": "db",
        "targets": [{"name": "db", "kind": "redis", "selector": {"kubernetes": pods}}],
    }
    (file := tmp_path / "app.yaml").write_text(yaml.safe_dump(document))
    main(["assess", str(file), "--dry-run"])
    assert "There is no statefulset typo in namespace shop" in capsys.readouterr().err
